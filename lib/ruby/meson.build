# mruby with the parts of Ruby that it lacks, for stead-check and stead-apply.
mrbc = find_program('mrbc', native: true)
# The layout of mruby's structures depends on how Debian has built it, and its headers do not say.
mruby_version = cc.get_define('MRUBY_RELEASE_MINOR', prefix: '#include <mruby.h>').to_int()
mruby_args = ['-DMRB_USE_RATIONAL', '-DMRB_USE_COMPLEX'] + (mruby_version >= 3 ? ['-DMRB_USE_BIGINT', '-DMRB_USE_DEBUG_HOOK'] : [])
dep_mruby = declare_dependency(compile_args: mruby_args + '-DMRB_NO_PRESYM',
  dependencies: [cc.find_library('mruby', static: true), cc.find_library('m')])

embed_ruby = [find_program('../../scripts/embed-ruby'), mrbc]
ruby_deps = [dep_json, dep_mruby, dep_pcre2, dep_runner, dep_yaml]
lib_ruby = static_library('ruby_host', 'command.c', 'dialect.c', 'host.c', 'host_core.c', 'host_data.c', 'host_regexp.c',
  'host_system.c', 'syntax.c', include_directories: inc, dependencies: ruby_deps)
dep_ruby = declare_dependency(link_with: lib_ruby, dependencies: ruby_deps)

ruby_core = files('core/regexp.rb', 'core/string.rb', 'core/kernel.rb', 'core/data.rb', 'core/output.rb')
ruby_for_profiles = files('core/syntax.rb', 'core/extras.rb')
ruby_libraries = files('core/date.rb', 'core/shellwords.rb')

fuzz_targets += [['ruby', 'ruby_dialect', files('dialect.c', 'fuzz_dialect.c'), [dep_base, dep_pcre2]]]
fuzz_targets += [['ruby', 'ruby_syntax', files('fuzz_syntax.c', 'syntax.c'), [dep_base, dep_mruby]]]
