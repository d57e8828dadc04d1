# How the first members of a cluster meet. Only the program links it: the simulation has no use for a client.
lib_etcd_discovery = static_library('etcd_discovery',
  'discovery.c', 'roll.c', 'service_v2.c', 'service_v3.c',
  include_directories: inc, dependencies: [dep_etcd, dep_etcd_client])
dep_etcd_discovery = declare_dependency(link_with: lib_etcd_discovery, dependencies: [dep_etcd, dep_etcd_client])
unit_tests += [['etcd', 'roll', files('test_roll.c'), dep_etcd_discovery]]
fuzz_targets += [['etcd', 'discovery_roll', files('fuzz_roll.c'), dep_etcd_discovery]]
