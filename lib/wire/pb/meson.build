# C from the .proto files: messages are facts of the protocol, the code is the generator's.
protoc_c = find_program('protoc-c')
pb_c = []
pb_h = []
foreach proto : ['kv', 'rpc', 'lock', 'election', 'health', 'auth', 'lease',
    'increment', 'raft_request', 'usage']
  generated = custom_target('pb_' + proto,
    input: proto + '.proto',
    output: [proto + '.pb-c.c', proto + '.pb-c.h'],
    command: [protoc_c, '--c_out=@OUTDIR@', '-I', '@CURRENT_SOURCE_DIR@', '@INPUT@'])
  pb_c += generated[0]
  pb_h += generated[1]
endforeach
lib_pb = static_library('pb', pb_c, pb_h, c_args: ['-w'],
  include_directories: [inc, include_directories('.')], dependencies: dep_protobuf_c)
dep_pb = declare_dependency(link_with: lib_pb, sources: pb_h,
  include_directories: include_directories('.', is_system: true), dependencies: dep_protobuf_c)
