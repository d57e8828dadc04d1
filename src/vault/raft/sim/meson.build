lib_vault_sim = static_library('vault_sim', 'sim.c', 'sim_check.c', 'sim_disk.c', 'sim_network.c', 'sim_node.c', 'sim_operator.c',
  include_directories: inc, dependencies: dep_vault)
dep_vault_sim = declare_dependency(link_with: lib_vault_sim, dependencies: dep_vault)
unit_tests += [['vault', 'vault_raft_sim', files('test_sim.c'), dep_vault_sim]]
executable('vault_sim', 'main.c', include_directories: inc, dependencies: dep_vault_sim)
if get_option('b_sanitize') == 'none'
  test('vault_mutants_apply', find_program('mutants'), args: '--check', suite: ['vault', 'unit', 'part-vault'])
endif
