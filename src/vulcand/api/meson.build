deps = [dep_vulcand_store, dep_vulcand_routing, dep_io]
lib_vulcand_api = static_library('vulcand_api', 'api.c', 'request.c', 'responses.c', 'top.c', 'workers.c',
  include_directories: inc, dependencies: deps)
dep_vulcand_api = declare_dependency(link_with: lib_vulcand_api, dependencies: deps)
