lib_rkt_appc = static_library('rkt_appc',
  'accounts.c', 'app_options.c', 'caps.c', 'docker.c', 'docker_app.c', 'expect.c', 'isolators.c', 'manifest.c', 'manifest_app.c', 'manifest_pod.c', 'pairs.c',
  'quantity.c', 'shape_read.c', 'shape_write.c', 'stopping.c', 'types.c',
  include_directories: inc, dependencies: dep_json)
dep_rkt_appc = declare_dependency(link_with: lib_rkt_appc, dependencies: dep_json)

foreach name : ['accounts', 'app_options', 'docker', 'isolators', 'manifest', 'stopping', 'types']
  unit_tests += [['rkt', 'rkt_' + name, files('test_' + name + '.c'), dep_rkt_appc]]
endforeach
fuzz_targets += [['rkt', 'rkt_manifest', files('fuzz_manifest.c'), dep_rkt_appc]]
fuzz_targets += [['rkt', 'rkt_docker', files('fuzz_docker.c'), dep_rkt_appc]]
