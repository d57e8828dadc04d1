lib_fleet_sim = static_library('fleet_sim', 'checks.c', 'commands.c', 'jobs.c', 'life.c', 'models.c', 'operator.c', 'restarts.c',
  'rounds.c', 'sim.c', include_directories: inc, dependencies: dep_fleet)
dep_fleet_sim = declare_dependency(link_with: lib_fleet_sim, dependencies: dep_fleet)
unit_tests += [['fleet', 'fleet_sim', files('test_sim.c'), dep_fleet_sim]]
fleet_sim = executable('fleet_sim', 'main.c', include_directories: inc, dependencies: dep_fleet_sim)
if get_option('b_sanitize') == 'none'
  test('fleet_mutants_apply', find_program('mutants'), args: '--check', suite: ['fleet', 'unit', 'part-fleet'])
  test('fleet_sim_large', fleet_sim, args: ['--seed', '1', '--machines', '1000'], timeout: 300, suite: ['fleet', 'unit', 'part-fleet'])
endif
