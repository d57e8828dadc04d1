# How the first members of a cluster meet. Only the program links it: the simulation has no use for a client.
lib_etcd_discovery = static_library('etcd_discovery',
  '../discovery/discovery.c', '../discovery/roll.c', '../discovery/service_v2.c', '../discovery/service_v3.c',
  include_directories: inc, dependencies: [dep_etcd, dep_client])
dep_etcd_discovery = declare_dependency(link_with: lib_etcd_discovery, dependencies: [dep_etcd, dep_client])
unit_tests += [['etcd', 'roll', files('../discovery/test_roll.c'), dep_etcd_discovery]]
fuzz_targets += [['etcd', 'discovery_roll', files('../discovery/fuzz_roll.c'), dep_etcd_discovery]]

# The commands of etcd that stand before a cluster and keep no data.
lib_etcd_proxy = static_library('etcd_proxy',
  'fanout_feed.c', 'fanout_stream.c', 'gateway_command.c', 'grpc_proxy_command.c', 'namespace.c', 'places.c',
  'proxy.c', 'proxy_command.c', 'proxy_pages.c', 'proxy_relay.c', 'proxy_roster.c', 'proxy_watch.c',
  include_directories: inc, dependencies: dep_etcd_discovery)
dep_etcd_proxy = declare_dependency(link_with: lib_etcd_proxy, dependencies: dep_etcd_discovery)
unit_tests += [['etcd', 'fanout', files('test_fanout.c'), dep_etcd_proxy],
               ['etcd', 'namespace', files('test_namespace.c'), dep_etcd_proxy]]
fuzz_targets += [['etcd', 'proxy_fanout', files('fuzz_fanout.c'), dep_etcd_proxy]]
