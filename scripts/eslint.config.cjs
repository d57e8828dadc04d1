// tsc knows the browser's names, and finds those that are not defined.
module.exports = [require('@eslint/js').configs.recommended, {rules: {'no-undef': 'off', 'eqeqeq': 'error', 'no-var': 'error', 'prefer-const': ['error', {destructuring: 'all'}]}}];
