# Sources of skydns; the program is made in bin/. The first library is pure, and the second has the sockets.
lib_skydns_core = static_library('skydns_core', 'address.c', 'answer.c', 'counters.c', 'dnssec.c', 'dnssec_key.c', 'fields.c',
  'kube_object.c', 'kube_sync.c', 'kube_table.c', 'kube_zone.c', 'lru.c',
  'path_index.c', 'remote.c', 'respond.c', 'service.c', 'settings.c', 'stubs.c', 'tally.c', 'zone.c',
  include_directories: inc, dependencies: [dep_dns, dep_etcd_client, dep_kube])
lib_skydns = static_library('skydns_server', 'configure.c', 'exchange.c', 'forwarder.c', 'handler.c', 'hidden.c', 'kube_client.c',
  'leases.c', 'monitor.c', 'server.c', 'sockets.c', 'tcp.c', 'udp.c', include_directories: inc, dependencies: dep_etcd_client)
dep_skydns = declare_dependency(link_with: [lib_skydns, lib_skydns_core], dependencies: [dep_dns, dep_etcd_client, dep_kube])

unit_tests += [['skydns', 'skydns_respond', files('test_respond.c'), dep_skydns]]
unit_tests += [['skydns', 'skydns_kube_sync', files('test_kube_sync.c'), dep_skydns]]
foreach name : ['key', 'kube_sync', 'respond', 'values']
  fuzz_targets += [['skydns', 'skydns_' + name, files('fuzz_' + name + '.c'), dep_skydns]]
endforeach
