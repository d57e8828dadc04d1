# Sources of stead-check; the program itself is made in bin/.
mrbc = find_program('mrbc', native: true)
# The layout of mruby's structures depends on how Debian has built it, and its headers do not say.
mruby_version = cc.get_define('MRUBY_RELEASE_MINOR', prefix: '#include <mruby.h>').to_int()
mruby_args = ['-DMRB_USE_RATIONAL', '-DMRB_USE_COMPLEX'] + (mruby_version >= 3 ? ['-DMRB_USE_BIGINT', '-DMRB_USE_DEBUG_HOOK'] : [])
dep_mruby = declare_dependency(compile_args: mruby_args + '-DMRB_NO_PRESYM',
  dependencies: [cc.find_library('mruby', static: true), cc.find_library('m')])

check_sources = files('command.c', 'conf.c', 'dialect.c', 'host.c', 'host_code.c', 'host_data.c', 'host_regexp.c',
  'host_system.c', 'targets.c', 'unpack.c')
check_deps = [dep_json, dep_mruby, dep_pcre2, dep_runner, dep_yaml]

subdir('ruby')
check_bytecode = custom_target('check_bytecode', output: 'bytecode.c', capture: true,
  command: [find_program('../../scripts/embed-ruby'), mrbc, check_ruby_at_start, '--on-demand', check_ruby_on_demand])

lib_check = static_library('check_core', check_sources, check_bytecode, include_directories: inc, dependencies: check_deps)
dep_check = declare_dependency(link_with: lib_check, dependencies: check_deps)

check_fleet_sources = files('fleet_changes.c', 'fleet_main.c', 'fleet_store.c')
unit_tests += [['check', 'check_fleet_changes', files('fleet_changes.c', 'test_fleet_changes.c'), dep_json]]
fuzz_targets += [
  ['check', 'check_dialect', files('dialect.c', 'fuzz_dialect.c'), [dep_base, dep_pcre2]],
  ['check', 'check_resources', files('fuzz_resources.c'), dep_check],
  ['check', 'check_unpack', files('fuzz_unpack.c', 'unpack.c'), dep_base],
]
