# CNI plugins: small static programs, built in bin/rkt-plugins.
lib_rkt_plugin = static_library('rkt_plugin', 'interface.c', 'ipam.c', 'leases.c', 'plugin.c', 'pod_end.c', 'range.c',
  include_directories: inc, dependencies: dep_rkt_net)
dep_rkt_plugin = declare_dependency(link_with: lib_rkt_plugin, dependencies: dep_rkt_net)

rkt_plugins = {
  'bridge': files('bridge.c'),
  'flannel': files('flannel.c', 'flannel_policy.c'),
  'host-local': files('host_local.c'),
  'loopback': files('loopback.c'),
  'portmap': files('portmap.c'),
  'ptp': files('ptp.c'),
}

unit_tests += [['rkt', 'rkt_net_range', files('test_range.c'), dep_rkt_plugin]]
fuzz_targets += [['rkt', 'rkt_net_range', files('fuzz_range.c'), dep_rkt_plugin]]
