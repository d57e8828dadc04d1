# What is pure, and has unit tests and fuzz targets of its own.
lib_vulcand_messages = static_library('vulcand_messages', 'codec/buffer.c', 'destination.c', 'share.c', 'codec/forward.c', 'codec/h1_codec.c',
  'codec/client_hello.c', 'codec/h2_fields.c', 'codec/h2_order.c', 'codec/head.c', 'codec/gzip.c',
  include_directories: inc, dependencies: [dep_wire, dep_net, dep_zlib])
dep_vulcand_messages = declare_dependency(link_with: lib_vulcand_messages, dependencies: [dep_wire, dep_net, dep_zlib])

deps = [dep_vulcand_messages, dep_vulcand_certs, dep_vulcand_routing, dep_io, dep_nghttp2]
lib_vulcand_proxy = static_library('vulcand_proxy',
  'exchange_clock.c', 'exchange_probe.c', 'exchange_route.c',
  'dialer.c', 'fetch.c', 'mirror.c', 'offload.c',
  'channel.c', 'client.c', 'exchange.c', 'exchange_response.c', 'h1_stream.c', 'h2_session.c', 'h2_stream.c', 'health.c',
  'listener.c', 'pool.c', 'pressure.c',
  'refusals.c', 'unserved.c', 'vitals.c',
  'proxy.c', 'resolver.c', 'scheduler.c', 'sockets.c',
  'accept.c', 'offers.c', 'threads.c', 'tunnel.c', 'udp.c', 'udp_socket.c',
  include_directories: inc, dependencies: deps)
dep_vulcand_proxy = declare_dependency(link_with: lib_vulcand_proxy, dependencies: deps)
unit_tests += [['vulcand', 'vulcand_h1_codec', files('codec/test_h1_codec.c'), dep_vulcand_messages]]
unit_tests += [['vulcand', 'vulcand_client_hello', files('codec/test_client_hello.c'), dep_vulcand_messages]]
unit_tests += [['vulcand', 'vulcand_share', files('test_share.c'), dep_vulcand_messages]]
unit_tests += [['vulcand', 'vulcand_dialer', files('test_dialer.c'), declare_dependency(dependencies: dep_vulcand_proxy,
  link_args: '-Wl,--wrap=broker_open_dialer,--wrap=broker_send_connect,--wrap=broker_receive_socket')]]
dep_vulcand_proxy_testing = declare_dependency(dependencies: dep_vulcand_proxy,
  link_args: '-Wl,--wrap=dialer_connect,--wrap=uv_hrtime,--wrap=lookup_start,--wrap=lookup_cancel')
unit_tests += [['vulcand', 'vulcand_pool', files('test_pool.c'), dep_vulcand_proxy_testing]]
unit_tests += [['vulcand', 'vulcand_vitals', files('test_vitals.c'), dep_vulcand_proxy_testing]]
unit_tests += [['vulcand', 'vulcand_pressure', files('test_pressure.c'), dep_vulcand_proxy_testing]]
unit_tests += [['vulcand', 'vulcand_exchange', files('test_exchange.c'), dep_vulcand_proxy_testing]]
fuzz_targets += [['vulcand', 'vulcand_exchange', files('fuzz_exchange.c'), dep_vulcand_proxy_testing]]
fuzz_targets += [['vulcand', 'vulcand_client_hello', files('codec/fuzz_client_hello.c'), dep_vulcand_messages]]
unit_tests += [['vulcand', 'vulcand_destination', files('test_destination.c'), dep_vulcand_messages]]
fuzz_targets += [['vulcand', 'vulcand_messages', files('codec/fuzz_messages.c'), dep_vulcand_messages]]
