# Sources of etcdctl; the program itself is made in bin/.
cc_m = cc.find_library('m')
lib_etcdctl = static_library('etcdctl_core',
  'kv_request.c', 'perf_stats.c', 'print.c', 'print_fields.c',
  'print_json.c', 'print_simple.c', 'print_table.c', 'txn_parse.c', 'watch_args.c', 'words.c',
  'v2/path.c', 'v2/print.c',
  include_directories: inc, dependencies: [dep_etcd_client, dep_dns_query, cc_m])
dep_etcdctl = declare_dependency(link_with: lib_etcdctl, dependencies: [dep_cli, dep_etcd_client, dep_dns_query, cc_m])
etcdctl_sources = files('advice.c', 'check_load.c', 'cmd_auth.c', 'cmd_check.c', 'cmd_endpoint.c', 'cmd_files.c', 'cmd_kv.c', 'cmd_lease.c',
  'cmd_lock.c', 'cmd_maintenance.c', 'cmd_member.c', 'cmd_mirror.c', 'cmd_misc.c', 'cmd_snapshot.c', 'cmd_txn.c', 'cmd_usage.c', 'cmd_watch.c',
  'commands.c', 'ctl.c', 'discover.c', 'get_stream.c', 'get_v2.c', 'help.c', 'main.c', 'password.c', 'session.c',
  'v2/call.c', 'v2/cmd_auth.c', 'v2/cmd_keys.c', 'v2/cmd_member.c', 'v2/help.c', 'v2/main.c', 'v2/settings.c')
unit_tests += [
  ['etcdctl', 'v2_path', files('v2/test_path.c'), dep_etcdctl],
  ['etcdctl', 'print', files('test_print.c'), dep_etcdctl],
  ['etcdctl', 'txn_parse', files('test_txn_parse.c'), dep_etcdctl],
  ['etcdctl', 'watch_args', files('test_watch_args.c'), dep_etcdctl],
]
fuzz_targets += [['etcdctl', 'txn_parse', files('fuzz_txn_parse.c'), dep_etcdctl]]
