lib_rkt_pod = static_library('rkt_pod', 'elsewhere.c', 'list.c', 'log_reader.c', 'mutable.c', 'name.c', 'pod.c', 'remove.c', 'seen.c',
  include_directories: inc, dependencies: dep_rkt_appc)
dep_rkt_pod = declare_dependency(link_with: lib_rkt_pod, dependencies: dep_rkt_appc)
unit_tests += [['rkt', 'rkt_pod', files('test_pod.c'), dep_rkt_pod]]
