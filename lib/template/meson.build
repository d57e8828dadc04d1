lib_template = static_library('template',
  'builtin.c', 'call.c', 'compare.c', 'eval.c', 'exec.c', 'format.c', 'format_float.c', 'format_number.c',
  'format_printf.c', 'gotime.c', 'gotime_parse.c', 'lex.c', 'number.c', 'parse.c', 'parse_pipe.c', 'parser.c', 'paths.c',
  'redact.c', 'func.c',
  'text.c', 'tree.c', 'value.c',
  include_directories: inc, dependencies: [dep_json, dep_threads])
dep_template = declare_dependency(link_with: lib_template, dependencies: [dep_json, dep_threads])

# Apart: not every program with templates has regular expressions.
lib_template_regex = static_library('template_regex', 'regex.c', include_directories: inc, dependencies: [dep_template, dep_pcre2])
dep_template_regex = declare_dependency(link_with: lib_template_regex, dependencies: [dep_template, dep_pcre2])
lib_template_yaml = static_library('template_yaml', 'yaml_value.c', include_directories: inc, dependencies: [dep_template, dep_yaml])
dep_template_yaml = declare_dependency(link_with: lib_template_yaml, dependencies: [dep_template, dep_yaml])
unit_tests += [
  ['template', 'regex', files('test_regex.c'), dep_template_regex],
  ['template', 'yaml_value', files('test_yaml_value.c'), dep_template_yaml],
  ['template', 'template', files('test_template.c'), dep_template],
  ['template', 'template_paths', files('test_paths.c'), dep_template],
  ['template', 'template_value', files('test_value.c'), dep_template],
]
fuzz_targets += [
  ['template', 'template_regex', files('fuzz_regex.c'), dep_template_regex],
  ['template', 'template', files('fuzz_template.c'), dep_template],
  ['template', 'yaml_value', files('fuzz_yaml_value.c'), dep_template_yaml],
]
