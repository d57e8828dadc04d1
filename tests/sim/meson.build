# Whether what clients heard can be true: a program for recorded histories.
lib_linear = static_library('linear', 'linear.c', 'history.c', include_directories: inc, dependencies: dep_base)
dep_linear = declare_dependency(link_with: lib_linear, dependencies: dep_base)
executable('linear', 'linear_main.c', include_directories: inc, dependencies: dep_linear)
rows += [['etcd', 'linear', executable('test_linear', 'test_linear.c', include_directories: inc, dependencies: [dep_linear, dep_cmocka]), [], 'unit']]

# Lives of whole clusters: the server on simulated machines.
sim = executable('sim', 'sim_main.c', 'life.c', 'nodes.c', 'machine_sim.c', 'network_sim.c', 'disk.c', 'clients.c', 'leases.c', 'watchers.c', 'no_io.c', 'operators.c', 'check.c',
  'check_messages.c', 'disk_names.c', 'full_disks.c', 'questions.c', 'streams.c', 'users.c', 'v2_tree.c',
  '../../src/etcd/api/fake_grpc.c', include_directories: inc, c_args: '-DSOURCE_ROOT="' + meson.project_source_root() + '"',
  dependencies: [dep_etcd, dep_linear])
rows += [['etcd', 'sim', sim, ['--seed', '1', '--seeds', '100'], 'unit']]
# A member restarts right after its first snapshot, and its question about the leader's history is lost.
rows += [['etcd', 'sim_lost_question', sim, ['--seed', '978260830'], 'unit']]
# A member whose log has a mark above its commit index gets a snapshot.
rows += [['etcd', 'sim_mark_above_commit', sim, ['--seed', '5902'], 'unit']]
# A member is removed right after it has joined, before it has sent any message.
rows += [['etcd', 'sim_removed_at_once', sim, ['--seed', '1078'], 'unit']]
# A leader compacts its log while it reads old entries for a follower.
rows += [['etcd', 'sim_compacted_during_read', sim, ['--seed', '2071'], 'unit']]
# A lease expires while its leader is paused, and comes back because the leader crashes.
rows += [['etcd', 'sim_lease_comes_back', sim, ['--seed', '673'], 'unit']]
# A member writes its hard state while a snapshot waits for room on its disk.
rows += [['etcd', 'sim_snapshot_waits_for_room', sim, ['--seed', '701190'], 'unit']]
rows += [['etcd', 'sim_replay', sim, ['--seed', '1', '--seeds', '8', '--seconds', '20', '--again'], 'unit']]
if get_option('b_sanitize') == 'none'
  rows += [['etcd', 'sim_fresh', sim, ['--seeds', '1000', '--jobs', '1'], 'fresh']]
  test('sim_mutants_apply', find_program('mutants'), args: '--check', suite: ['etcd', 'unit', 'part-etcd'])
  test('raft_mutants_apply', find_program('../../lib/raft/sim/mutants'), args: '--check', suite: ['raft', 'unit', 'part-etcd'])
endif
