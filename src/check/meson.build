# Sources of stead-check; the program itself is made in bin/.
check_sources = files('command.c', 'conf.c', 'fetch.c', 'formats.c', 'host_code.c', 'unpack.c')
dep_xml_headers = dependency('libxml-2.0', include_type: 'system').partial_dependency(compile_args: true)
check_deps = [dep_ruby, dep_toml, dep_xml_headers]

subdir('ruby')
check_bytecode = custom_target('check_bytecode', output: 'bytecode.c', capture: true,
  command: [embed_ruby, check_ruby_at_start, '--on-demand', check_ruby_on_demand])

lib_check = static_library('check_core', check_sources, check_bytecode, include_directories: inc, dependencies: check_deps)
# Only mruby calls host_variables.c, so the linker would not take it from a library.
dep_check = declare_dependency(link_with: lib_check, dependencies: check_deps, sources: files('host_variables.c'),
  link_args: '-Wl,--wrap=mrb_iv_get,--wrap=mrb_iv_set')

check_fleet_sources = files('fleet_changes.c', 'fleet_main.c', 'fleet_store.c')
unit_tests += [['check', 'check_fleet_changes', files('fleet_changes.c', 'test_fleet_changes.c'), dep_json]]
fuzz_targets += [
  ['check', 'check_resources', files('fuzz_resources.c'), dep_check],
  ['check', 'check_unpack', files('fuzz_unpack.c', 'unpack.c'), dep_base],
]
