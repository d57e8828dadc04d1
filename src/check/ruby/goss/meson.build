check_goss_ruby = files('document.rb', 'entry.rb', 'expectations.rb', 'gjson.rb', 'goss.rb', 'semver.rb', 'types.rb')
check_sources += files('../../goss.c', '../../goss_template.c')
check_deps += [dep_sprig]
