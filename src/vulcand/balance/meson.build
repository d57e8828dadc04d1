lib_vulcand_balance = static_library('vulcand_balance', 'balance.c', include_directories: inc, dependencies: dep_vulcand_stats)
dep_vulcand_balance = declare_dependency(link_with: lib_vulcand_balance, dependencies: dep_vulcand_stats)
unit_tests += [['vulcand', 'vulcand_balance', files('test_balance.c'), dep_vulcand_balance]]
