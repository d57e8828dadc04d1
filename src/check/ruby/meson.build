# The Ruby of stead-check, in the order in which it is loaded.
subdir('resource')
subdir('goss')
check_ruby = files(
  'core/regexp.rb', 'core/string.rb', 'core/kernel.rb', 'core/data.rb', 'core/set.rb', 'core/date.rb', 'core/version.rb',
  'dsl/stead.rb', 'dsl/host.rb', 'dsl/files.rb', 'dsl/code.rb', 'dsl/resource.rb', 'dsl/matcher.rb', 'dsl/compare.rb',
  'dsl/matchers.rb', 'dsl/example.rb', 'dsl/check.rb', 'dsl/control.rb', 'dsl/control_file.rb', 'dsl/inputs.rb', 'dsl/waiver.rb',
  'dsl/metadata.rb', 'dsl/profile.rb', 'dsl/run.rb',
  'report/outcome.rb', 'report/cli.rb', 'report/machine.rb', 'report/commands.rb', 'report/main.rb')
check_ruby += check_resource_ruby + check_goss_ruby
