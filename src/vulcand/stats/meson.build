lib_vulcand_stats = static_library('vulcand_stats', 'stats.c', include_directories: inc, dependencies: dep_base)
dep_vulcand_stats = declare_dependency(link_with: lib_vulcand_stats, dependencies: dep_base)
unit_tests += [['vulcand', 'vulcand_stats', files('test_stats.c'), dep_vulcand_stats]]
