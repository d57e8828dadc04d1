# The keys, users and roles of the v2 API, in the store. Its pages are in ../api/v2.
lib_etcd_v2 = static_library('etcd_v2',
  'accounts.c', 'accounts_plan.c', 'answer.c', 'change.c', 'dump.c', 'form.c', 'hash.c', 'history.c', 'request.c', 'tree.c',
  include_directories: inc, dependencies: [dep_crypto, dep_etcd_store, dep_wire])
dep_etcd_v2 = declare_dependency(link_with: lib_etcd_v2, dependencies: [dep_crypto, dep_etcd_store, dep_wire])

unit_tests += [['etcd', 'v2', files('test_v2.c'), dep_etcd_v2]]
foreach name : ['form', 'tree']
  fuzz_targets += [['etcd', 'v2_' + name, files('fuzz_' + name + '.c'), dep_etcd_v2]]
endforeach
