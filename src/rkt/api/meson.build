rkt_api_pb = custom_target('pb_rkt_api', input: 'v1alpha.proto', output: ['v1alpha.pb-c.c', 'v1alpha.pb-c.h'],
  command: [protoc_c, '--c_out=@OUTDIR@', '-I', '@CURRENT_SOURCE_DIR@', '@INPUT@'])
dep_rkt_api_pb = declare_dependency(
  link_with: static_library('rkt_api_pb', rkt_api_pb, c_args: ['-w'], include_directories: inc, dependencies: dep_protobuf_c),
  sources: rkt_api_pb[1], include_directories: include_directories('.', is_system: true), dependencies: dep_protobuf_c)

rkt_api_deps = [dep_rkt_api_pb, dep_io, dep_rkt_engine, dep_rkt_pod, dep_rkt_store]
dep_rkt_api = declare_dependency(dependencies: rkt_api_deps, link_with: static_library('rkt_api',
  'filter.c', 'logs.c', 'queries.c', 'server.c', include_directories: inc, dependencies: rkt_api_deps))
unit_tests += [['rkt', 'rkt_api_filter', files('test_filter.c', 'filter.c'), declare_dependency(dependencies: [dep_rkt_api_pb, dep_base])]]
