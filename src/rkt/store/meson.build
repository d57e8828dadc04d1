lib_rkt_store = static_library('rkt_store',
  'add.c', 'blob.c', 'check.c', 'content.c', 'dependency.c', 'find.c', 'implied.c', 'lock.c', 'origin.c', 'record.c', 'remote.c', 'signed.c', 'store.c', 'sweep.c',
  'tree.c', 'tree_gc.c', 'tree_verify.c', 'usage.c',
  include_directories: inc, dependencies: [dep_rkt_appc, dep_rkt_pack])
dep_rkt_store = declare_dependency(link_with: lib_rkt_store, dependencies: [dep_rkt_appc, dep_rkt_pack])

foreach name : ['lock', 'store', 'tree']
  unit_tests += [['rkt', 'rkt_' + name, files('test_' + name + '.c'), dep_rkt_store]]
endforeach
fuzz_targets += [['rkt', 'rkt_record', files('fuzz_record.c'), dep_rkt_store]]
