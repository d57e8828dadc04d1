subdir('pb')

# JSON by itself, for programs that link little.
lib_json = static_library('json', 'json/json.c', 'json/json_indent.c', 'json/json_number.c', 'json/json_read.c',
  include_directories: inc, dependencies: dep_base)
dep_json = declare_dependency(link_with: lib_json, dependencies: dep_base)

lib_hcl = static_library('hcl', 'config/hcl.c', 'config/hcl_text.c', include_directories: inc, dependencies: dep_json)
dep_hcl = declare_dependency(link_with: lib_hcl, dependencies: dep_json)

lib_toml = static_library('toml', 'config/toml.c', 'config/toml_value.c', include_directories: inc, dependencies: dep_json)
dep_toml = declare_dependency(link_with: lib_toml, dependencies: dep_json)

lib_yaml = static_library('wire_yaml', 'config/yaml.c', 'config/yaml_write.c', include_directories: inc, dependencies: [dep_base, dep_libyaml])
dep_yaml = declare_dependency(link_with: lib_yaml, dependencies: [dep_base, dep_libyaml])

# Likewise: what the store and the command line ask of a file before they write to it.
lib_etcd_file = static_library('etcd_file', 'etcd_file.c', include_directories: inc, dependencies: dep_base)
dep_etcd_file = declare_dependency(link_with: lib_etcd_file, dependencies: dep_base)

# The reader of bbolt's files, in which upstream's etcd and Vault keep their data.
lib_bbolt_reader = static_library('bbolt_reader', 'bbolt/page.c', 'bbolt/reader.c', include_directories: inc, dependencies: dep_base)
dep_bbolt_reader = declare_dependency(link_with: lib_bbolt_reader, dependencies: dep_base)

# Plain files in a tar archive, for vault's snapshots and a fleet's backups.
lib_tar = static_library('wire_tar', 'tar.c', include_directories: inc, dependencies: dep_base)
dep_tar = declare_dependency(link_with: lib_tar, dependencies: dep_base)

lib_secretbox = static_library('secretbox', 'secretbox.c', include_directories: inc, dependencies: [dep_json, dep_sodium])
dep_secretbox = declare_dependency(link_with: lib_secretbox, dependencies: [dep_json, dep_sodium])

lib_dns = static_library('dns', 'dns/message.c', 'dns/name.c', include_directories: inc, dependencies: dep_base)
dep_dns = declare_dependency(link_with: lib_dns, dependencies: dep_base)

lib_wire = static_library('wire',
  'grpc/grpc.c', 'grpc/grpc_budget.c', 'grpc/grpc_call.c', 'grpc/grpc_carrier.c', 'grpc/grpc_client.c', 'grpc/grpc_conn.c', 'grpc/grpc_gzip.c', 'grpc/grpc_memory.c', 'grpc/grpc_metrics.c', 'grpc/grpc_text.c', 'http/http.c', 'http/http_budget.c', 'http/http_url.c', 'http/memory_budget.c', 'http/send_budget.c', 'http/http1.c',
  'http/http1_answer.c', 'http/http1_grammar.c', 'http/http1_line.c', 'http/http1_parse.c', 'http/http2.c', 'http/http2_fields.c', 'http/http2_frames.c', 'http/http2_in.c', 'http/http2_out.c', 'http/hpack.c', 'http/http2_exchange.c', 'http/http2_stream.c', 'http/http2_unread.c',
  'pb/pb.c', 'pb/pb_json_read.c', 'pb/pb_json_write.c', 'http/proxy_header.c', 'etcd_quota.c',
  include_directories: inc, dependencies: [dep_json, dep_net, dep_pb, dep_nghttp2, dep_zlib])
dep_wire = declare_dependency(link_with: lib_wire, dependencies: [dep_bbolt_reader, dep_etcd_file, dep_hcl, dep_json, dep_net, dep_pb, dep_nghttp2, dep_zlib])

# Apart, since a WebSocket's handshake needs a hash.
lib_gateway = static_library('gateway', 'grpc/gateway.c', 'grpc/gateway_answer.c', 'grpc/gateway_socket.c', 'http/websocket.c',
  include_directories: inc, dependencies: [dep_wire, dep_crypto])
dep_gateway = declare_dependency(link_with: lib_gateway, dependencies: [dep_wire, dep_crypto])

lib_spdy = static_library('spdy', 'http/spdy.c', include_directories: inc, dependencies: [dep_base, dep_zlib])
dep_spdy = declare_dependency(link_with: lib_spdy, dependencies: [dep_base, dep_zlib])

unit_tests += [
  ['wire', 'bbolt_reader', files('bbolt/test_reader.c'), dep_bbolt_reader],
  ['wire', 'dns', files('dns/test_dns.c'), dep_dns],
  ['wire', 'etcd_file', files('test_etcd_file.c'), dep_etcd_file],
  ['wire', 'etcd_quota', files('test_etcd_quota.c'), dep_wire],
  ['wire', 'etcd_range', files('test_etcd_range.c'), dep_base],
  ['wire', 'gateway', files('grpc/test_gateway.c'), dep_gateway],
  ['wire', 'grpc', files('grpc/test_grpc.c', 'grpc/grpc_testing.c'), dep_wire],
  ['wire', 'grpc_account', files('grpc/test_grpc_account.c', 'grpc/grpc_testing.c'), dep_wire],
  ['wire', 'grpc_budget', files('grpc/test_grpc_budget.c', 'grpc/grpc_testing.c'), dep_wire],
  ['wire', 'grpc_client', files('grpc/test_grpc_client.c'), dep_wire],
  ['wire', 'grpc_gate', files('grpc/test_gate.c', 'grpc/grpc_testing.c'), dep_wire],
  ['wire', 'grpc_gzip', files('grpc/test_grpc_gzip.c'), dep_wire],
  ['wire', 'grpc_memory', files('grpc/test_grpc_memory.c', 'grpc/grpc_testing.c'), dep_wire],
  ['wire', 'grpc_text', files('grpc/test_grpc_text.c'), dep_wire],
  ['wire', 'http2_exchange', files('http/test_http2_exchange.c'), dep_wire],
  ['wire', 'hcl', files('config/test_hcl.c'), dep_wire],
  ['wire', 'http', files('http/test_http.c'), dep_wire],
  ['wire', 'memory_budget', files('http/test_memory_budget.c'), dep_wire],
  ['wire', 'turn_slice', files('http/test_turn_slice.c'), dep_wire],
  ['wire', 'http_url', files('http/test_http_url.c'), dep_wire],
  ['wire', 'http1', files('http/test_http1.c'), dep_wire],
  ['wire', 'http1_answer', files('http/test_http1_answer.c'), dep_wire],
  ['wire', 'http1_pieces', files('http/test_http1_pieces.c'), dep_wire],
  ['wire', 'http2', files('http/test_http2.c'), dep_wire],
  ['wire', 'http2_unread', files('http/test_http2_unread.c'), dep_wire],
  ['wire', 'http2_fields', files('http/test_http2_fields.c'), dep_wire],
  ['wire', 'http2_frames', files('http/test_http2_frames.c'), dep_wire],
  ['wire', 'hpack', files('http/test_hpack.c'), dep_wire],
  ['wire', 'http2_guard', files('http/test_http2_guard.c'), dep_wire],
  ['wire', 'json', files('json/test_json.c'), dep_wire],
  ['wire', 'json_indent', files('json/test_json_indent.c'), dep_json],
  ['wire', 'pb', files('pb/test_pb.c'), dep_wire],
  ['wire', 'pb_json', files('pb/test_pb_json.c'), dep_wire],
  ['wire', 'secretbox', files('test_secretbox.c'), dep_secretbox],
  ['wire', 'spdy', files('http/test_spdy.c'), dep_spdy],
  ['wire', 'wire_tar', files('test_tar.c'), dep_tar],
  ['wire', 'toml', files('config/test_toml.c'), dep_toml],
  ['wire', 'yaml', files('config/test_yaml.c'), dep_yaml],
  ['wire', 'websocket', files('http/test_websocket.c'), dep_gateway],
  ['wire', 'proxy_header', files('http/test_proxy_header.c'), dep_wire],
]

fuzz_targets += [
  ['wire', 'dns', files('dns/fuzz_dns.c'), dep_dns],
  ['wire', 'etcd_quota', files('fuzz_etcd_quota.c'), dep_wire],
  ['wire', 'bbolt', files('bbolt/fuzz_bbolt.c'), dep_bbolt_reader],
  ['wire', 'gateway', files('grpc/fuzz_gateway.c'), dep_gateway],
  ['wire', 'grpc_client', files('grpc/fuzz_grpc_client.c'), dep_wire],
  ['wire', 'grpc_gzip', files('grpc/fuzz_grpc_gzip.c'), dep_wire],
  ['wire', 'hcl', files('config/fuzz_hcl.c'), dep_wire],
  ['wire', 'http1', files('http/fuzz_http1.c'), dep_wire],
  ['wire', 'http1_answer', files('http/fuzz_http1_answer.c'), dep_wire],
  ['wire', 'http2', files('http/fuzz_http2.c'), dep_wire],
  ['wire', 'json', files('json/fuzz_json.c'), dep_wire],
  ['wire', 'pb', files('pb/fuzz_pb.c'), dep_wire],
  ['wire', 'pb_json', files('pb/fuzz_pb_json.c'), dep_wire],
  ['wire', 'spdy', files('http/fuzz_spdy.c'), dep_spdy],
  ['wire', 'toml', files('config/fuzz_toml.c'), dep_toml],
  ['wire', 'yaml', files('config/fuzz_yaml.c'), dep_yaml],
  ['wire', 'websocket', files('http/fuzz_websocket.c'), dep_gateway],
  ['wire', 'proxy_header', files('http/fuzz_proxy_header.c'), dep_wire],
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
  fuzz_targets += [['wire', 'http1_diff', files('http/fuzz_http1_diff.c'), [dep_wire, dep_llhttp]]]
endif
