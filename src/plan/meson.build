# Sources of stead-plan; the program itself is made in bin/.
plan_needs = [dep_cli, dep_crypto, dep_vault_client]
lib_plan = static_library('plan', 'diff.c', 'inputs.c', 'paths.c', 'print.c', 'rendering.c', 'renewal.c', 'review.c', 'rules.c',
  'run.c', 'secrets.c', 'session.c', 'summary.c', 'tofu.c', 'tofu_options.c', include_directories: inc, dependencies: plan_needs)
dep_plan = declare_dependency(link_with: lib_plan, dependencies: plan_needs)
unit_tests += [['plan', 'plan_rendering', files('test_rendering.c'), dep_plan]]
foreach name : ['paths', 'summary']
  unit_tests += [['plan', 'plan_' + name, files('test_' + name + '.c'), dep_plan]]
  fuzz_targets += [['plan', 'plan_' + name, files('fuzz_' + name + '.c'), dep_plan]]
endforeach
