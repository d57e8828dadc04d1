# Sources of announce; the program itself is made in bin/.
lib_announce = static_library('announce_core', 'conf.c', 'pod.c', 'record.c', 'subnet.c',
  include_directories: inc, dependencies: [dep_etcd_client, dep_net])
dep_announce = declare_dependency(link_with: lib_announce, dependencies: [dep_etcd_client, dep_net])
unit_tests += [['announce', 'announce_record', files('test_record.c'), dep_announce]]
unit_tests += [['announce', 'announce_pod', files('test_pod.c'), dep_announce]]
