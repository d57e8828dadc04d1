# The protocol of the runner, and its client. The client takes only SHA-256 from libsodium, which is linked statically so
# that no library has to be loaded for it.
dep_sha2 = dependency('libsodium', static: true)
lib_runner = static_library('runner', 'bootstrap.c', 'channel.c', 'client.c', 'flags.c', 'launch.c', 'message.c', 'roster.c', 'target.c',
  'targets.c',
  custom_target(input: 'bootstrap.sh', output: 'runner_bootstrap_sh.c', capture: true, command: [embed, 'runner_bootstrap_sh', '@INPUT@']),
  include_directories: inc, dependencies: [dep_cli, dep_json, dep_sha2])
dep_runner = declare_dependency(link_with: lib_runner, dependencies: [dep_cli, dep_json, dep_sha2])

fuzz_targets += [['runner', 'runner_message', files('fuzz_message.c'), dep_runner]]
