# The database files of upstream's etcd: bytes in, bytes out.
lib_bbolt = static_library('bbolt', 'facts.c', 'facts_write.c', 'kept.c', 'log.c', 'rows.c', 'writer.c',
  include_directories: inc, dependencies: dep_wire)
dep_bbolt = declare_dependency(link_with: lib_bbolt, dependencies: dep_wire)

unit_tests += [
  ['etcd', 'bbolt', files('test_bbolt.c'), dep_bbolt],
  ['etcd', 'bbolt_log', files('test_bbolt_log.c'), dep_bbolt],
  ['etcd', 'bbolt_rows', files('test_bbolt_rows.c'), dep_bbolt],
]
fuzz_targets += [
  ['etcd', 'bbolt_log', files('fuzz_bbolt_log.c'), dep_bbolt],
  ['etcd', 'bbolt_rows', files('fuzz_bbolt_rows.c'), dep_bbolt],
]
