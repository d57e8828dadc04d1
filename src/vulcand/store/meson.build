deps = [dep_vulcand_model, dep_etcd_client, dep_threads]
lib_vulcand_store = static_library('vulcand_store', 'memory.c', 'objects.c', 'store.c',
  include_directories: inc, dependencies: deps)
dep_vulcand_store = declare_dependency(link_with: lib_vulcand_store, dependencies: deps)
