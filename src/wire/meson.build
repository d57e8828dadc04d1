subdir('pb')

# JSON by itself, for programs that link little.
lib_json = static_library('json', 'json.c', 'json_indent.c', 'json_number.c', 'json_read.c',
  include_directories: inc, dependencies: dep_base)
dep_json = declare_dependency(link_with: lib_json, dependencies: dep_base)

lib_hcl = static_library('hcl', 'hcl.c', 'hcl_text.c', include_directories: inc, dependencies: dep_json)
dep_hcl = declare_dependency(link_with: lib_hcl, dependencies: dep_json)

lib_toml = static_library('toml', 'toml.c', 'toml_value.c', include_directories: inc, dependencies: dep_json)
dep_toml = declare_dependency(link_with: lib_toml, dependencies: dep_json)

# Likewise: what the store and the command line ask of a file before they write to it.
lib_etcd_file = static_library('etcd_file', 'etcd_file.c', include_directories: inc, dependencies: dep_base)
dep_etcd_file = declare_dependency(link_with: lib_etcd_file, dependencies: dep_base)

lib_wire = static_library('wire',
  'grpc.c', 'grpc_call.c', 'grpc_carrier.c', 'grpc_client.c', 'grpc_conn.c', 'grpc_gzip.c', 'grpc_text.c', 'http.c', 'http_budget.c', 'http_url.c', 'http1.c',
  'http1_answer.c', 'http1_grammar.c', 'http1_line.c', 'http1_parse.c', 'http2.c', 'http2_fields.c', 'http2_frames.c', 'http2_in.c', 'http2_out.c', 'hpack.c', 'http2_exchange.c', 'http2_stream.c', 'http2_unread.c',
  'pb.c', 'pb_json_read.c', 'pb_json_write.c', 'proxy_header.c',
  include_directories: inc, dependencies: [dep_json, dep_pb, dep_nghttp2, dep_zlib])
dep_wire = declare_dependency(link_with: lib_wire, dependencies: [dep_etcd_file, dep_hcl, dep_json, dep_pb, dep_nghttp2, dep_zlib])

# Apart, since a WebSocket's handshake needs a hash.
lib_gateway = static_library('gateway', 'gateway.c', 'gateway_answer.c', 'gateway_socket.c', 'websocket.c',
  include_directories: inc, dependencies: [dep_wire, dep_crypto])
dep_gateway = declare_dependency(link_with: lib_gateway, dependencies: [dep_wire, dep_crypto])

unit_tests += [
  ['wire', 'etcd_file', files('test_etcd_file.c'), dep_etcd_file],
  ['wire', 'gateway', files('test_gateway.c'), dep_gateway],
  ['wire', 'grpc', files('test_grpc.c'), dep_wire],
  ['wire', 'grpc_gate', files('test_gate.c'), dep_wire],
  ['wire', 'grpc_gzip', files('test_grpc_gzip.c'), dep_wire],
  ['wire', 'grpc_text', files('test_grpc_text.c'), dep_wire],
  ['wire', 'http2_exchange', files('test_http2_exchange.c'), dep_wire],
  ['wire', 'hcl', files('test_hcl.c'), dep_wire],
  ['wire', 'http', files('test_http.c'), dep_wire],
  ['wire', 'http_url', files('test_http_url.c'), dep_wire],
  ['wire', 'http1', files('test_http1.c'), dep_wire],
  ['wire', 'http1_answer', files('test_http1_answer.c'), dep_wire],
  ['wire', 'http1_pieces', files('test_http1_pieces.c'), dep_wire],
  ['wire', 'http2', files('test_http2.c'), dep_wire],
  ['wire', 'http2_fields', files('test_http2_fields.c'), dep_wire],
  ['wire', 'http2_frames', files('test_http2_frames.c'), dep_wire],
  ['wire', 'hpack', files('test_hpack.c'), dep_wire],
  ['wire', 'http2_guard', files('test_http2_guard.c'), dep_wire],
  ['wire', 'json', files('test_json.c'), dep_wire],
  ['wire', 'json_indent', files('test_json_indent.c'), dep_json],
  ['wire', 'pb', files('test_pb.c'), dep_wire],
  ['wire', 'pb_json', files('test_pb_json.c'), dep_wire],
  ['wire', 'toml', files('test_toml.c'), dep_toml],
  ['wire', 'websocket', files('test_websocket.c'), dep_gateway],
  ['wire', 'proxy_header', files('test_proxy_header.c'), dep_wire],
]

fuzz_targets += [
  ['wire', 'gateway', files('fuzz_gateway.c'), dep_gateway],
  ['wire', 'grpc_client', files('fuzz_grpc_client.c'), dep_wire],
  ['wire', 'hcl', files('fuzz_hcl.c'), dep_wire],
  ['wire', 'http1', files('fuzz_http1.c'), dep_wire],
  ['wire', 'http1_answer', files('fuzz_http1_answer.c'), dep_wire],
  ['wire', 'http2', files('fuzz_http2.c'), dep_wire],
  ['wire', 'json', files('fuzz_json.c'), dep_wire],
  ['wire', 'pb', files('fuzz_pb.c'), dep_wire],
  ['wire', 'pb_json', files('fuzz_pb_json.c'), dep_wire],
  ['wire', 'toml', files('fuzz_toml.c'), dep_toml],
  ['wire', 'websocket', files('fuzz_websocket.c'), dep_gateway],
  ['wire', 'proxy_header', files('fuzz_proxy_header.c'), dep_wire],
]

# The oracle: Debian's node-llhttp brings llhttp's C sources.
llhttp_dir = '/usr/share/llhttp'
fs = import('fs')
if (get_option('tests') or get_option('fuzzers')) and fs.is_file(llhttp_dir / 'llhttp.c')
  llhttp_inc = include_directories('/usr/share/include/llhttp')
  lib_llhttp = static_library('llhttp',
    llhttp_dir / 'api.c', llhttp_dir / 'http.c', llhttp_dir / 'llhttp.c',
    c_args: ['-w', '-DLLHTTP_STRICT_MODE=1'], include_directories: [inc, llhttp_inc],
    build_by_default: false)
  dep_llhttp = declare_dependency(link_with: lib_llhttp, include_directories: llhttp_inc,
    compile_args: '-DLLHTTP_STRICT_MODE=1')
  fuzz_targets += [['wire', 'http1_diff', files('fuzz_http1_diff.c'), [dep_wire, dep_llhttp]]]
endif
