# The store as upstream's database, both ways: what members send each other, and what etcdutl moves.
lib_etcd_snapshot = static_library('etcd_snapshot',
  'backup.c', 'chain.c', 'image.c', 'install.c', 'members.c', 'snapshot.c', 'upstream_file.c', 'upstream_store.c', 'upstream_write.c', 'users.c', 'v2_rows.c',
  include_directories: inc, dependencies: [dep_bbolt, dep_etcd_cluster, dep_etcd_apply])
dep_etcd_snapshot = declare_dependency(link_with: lib_etcd_snapshot, dependencies: [dep_bbolt, dep_etcd_cluster, dep_etcd_apply])

foreach name : ['install', 'snapshot']
  unit_tests += [['etcd', name, files('test_' + name + '.c'), dep_etcd_snapshot]]
endforeach
executable('bench_snapshot', 'bench_snapshot.c', dependencies: dep_etcd_snapshot, include_directories: inc,
  build_by_default: false)
fuzz_targets += [['etcd', 'snapshot_image', files('fuzz_image.c'), dep_etcd_snapshot]]
