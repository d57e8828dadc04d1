lib_kube = static_library('kube', 'api.c', 'pod.c', 'reflector.c', 'selector.c', 'service.c', 'store.c', 'sync.c', include_directories: inc, dependencies: [dep_json, dep_http_client])
dep_kube = declare_dependency(link_with: lib_kube, dependencies: [dep_json, dep_http_client])
unit_tests += [['kube', 'kube_api', files('test_api.c'), dep_kube]]
unit_tests += [['kube', 'kube_selector', files('test_selector.c'), dep_kube]]
unit_tests += [['kube', 'kube_service', files('test_service.c'), dep_kube]]
