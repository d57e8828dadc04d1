lib_etcd_client = static_library('etcd_client', 'client.c', 'client_conn.c', 'client_http.c', 'follow.c', 'follow_view.c', 'keys.c',
  'follow_v2.c', 'v2.c', 'v2_answer.c', 'status.c',
  'key_entry.c', 'key_tree.c', 'kv.c', 'kv_v2.c', 'kv_v3.c', 'cache/prefix_cache.c', 'cache/prefix_copy.c', 'cache/prefix_core.c',
  'cache/prefix_disk.c', 'cache/prefix_file.c', 'cache/prefix_v2.c', 'kv_settings.c', 'quota.c',
  include_directories: inc, dependencies: dep_http_client)
dep_etcd_client = declare_dependency(link_with: lib_etcd_client, dependencies: dep_http_client)
unit_tests += [['etcd-client', 'endpoint', files('test_endpoint.c'), dep_etcd_client]]
unit_tests += [['etcd-client', 'keys', files('test_keys.c'), dep_etcd_client]]
unit_tests += [['etcd-client', 'follow_view', files('test_follow_view.c'), dep_etcd_client]]
unit_tests += [['etcd-client', 'status', files('test_status.c'), dep_etcd_client]]
unit_tests += [['etcd-client', 'key_tree', files('test_key_tree.c'), dep_etcd_client]]
unit_tests += [['etcd-client', 'prefix_core', files('cache/test_prefix_core.c'), dep_etcd_client]]
fuzz_targets += [['etcd-client', 'prefix_core', files('cache/fuzz_prefix_core.c'), dep_etcd_client]]
fuzz_targets += [['etcd-client', 'prefix_file', files('cache/fuzz_prefix_file.c'), dep_etcd_client]]
fuzz_targets += [['etcd-client', 'endpoint', files('fuzz_endpoint.c'), dep_etcd_client]]
fuzz_targets += [['etcd-client', 'v2_answer', files('fuzz_v2_answer.c'), dep_etcd_client]]
