# Sources of locksmithctl and locksmithd, which are one program; it is made in bin/.
lib_locksmith = static_library('locksmith_core', 'bus.c', 'conf.c', 'coordinator.c', 'daemon.c', 'fleet.c', 'local.c', 'lock.c', 'tickets.c',
  'reboot.c', 'serve.c', 'store_v2.c', 'store_v3.c', 'users.c', 'window.c', include_directories: inc, dependencies: [dep_etcd_client, dep_http_client, dep_systemd])
dep_locksmith = declare_dependency(link_with: lib_locksmith, dependencies: [dep_etcd_client, dep_http_client, dep_systemd])
unit_tests += [
  ['locksmith', 'tickets', files('test_tickets.c'), dep_locksmith],
  ['locksmith', 'window', files('test_window.c'), dep_locksmith],
]
fuzz_targets += [['locksmith', 'tickets', files('fuzz_tickets.c'), dep_locksmith]]
fuzz_targets += [['locksmith', 'locksmith_texts', files('fuzz_texts.c'), dep_locksmith]]
