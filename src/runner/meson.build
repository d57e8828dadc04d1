# Sources of stead-runner; the program itself is made in bin/.
lib_runner_ops = static_library('runner_ops',
  'accounts.c', 'chroot.c', 'command.c', 'defer.c', 'defer_script.c', 'facts.c', 'op.c', 'op_accounts.c', 'op_digest.c', 'op_files.c',
  'op_journal.c',
  'op_network.c', 'op_packages.c', 'op_run.c', 'op_service.c', 'op_session.c', 'op_sockets.c', 'op_write.c', 'package_db.c', 'root.c',
  'walk.c',
  custom_target(input: 'fire.sh', output: 'runner_fire_sh.c', capture: true, command: [embed, 'runner_fire_sh', '@INPUT@']),
  include_directories: inc, dependencies: [dep_runner, dep_net])
dep_runner_ops = declare_dependency(link_with: lib_runner_ops, dependencies: [dep_runner, dep_net, cc.find_library('crypto', static: true)])

fuzz_targets += [['runner', 'runner_package_db', files('fuzz_package_db.c'), dep_runner_ops]]
