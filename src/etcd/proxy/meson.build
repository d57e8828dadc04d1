# The commands of etcd that stand before a cluster and keep no data.
lib_etcd_proxy = static_library('etcd_proxy',
  'fanout_feed.c', 'fanout_stream.c', 'gateway_command.c', 'grpc_proxy_command.c', 'namespace.c', 'places.c',
  'proxy.c', 'proxy_command.c', 'proxy_pages.c', 'proxy_relay.c', 'proxy_roster.c', 'proxy_sync.c', 'proxy_watch.c',
  include_directories: inc, dependencies: dep_etcd_discovery)
dep_etcd_proxy = declare_dependency(link_with: lib_etcd_proxy, dependencies: dep_etcd_discovery)
unit_tests += [['etcd', 'fanout', files('test_fanout.c'), dep_etcd_proxy],
               ['etcd', 'namespace', files('test_namespace.c'), dep_etcd_proxy]]
fuzz_targets += [['etcd', 'proxy_fanout', files('fuzz_fanout.c'), dep_etcd_proxy]]
