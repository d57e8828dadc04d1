# libcurl is loaded at run time (libcurl.h), so only its headers are needed here.
lib_http_client = static_library('http_client',
  'http.c', 'http_client.c', 'http_client_conn.c', 'http_client_dial.c', 'http_download.c', 'http_download_try.c',
  'http_pending.c', 'http_rules.c', 'http_session.c', 'http_session_options.c', 'http_session_url.c',
  'libcurl.c', 'aws_sign.c',
  include_directories: inc, dependencies: [dep_io, dep_curl.partial_dependency(compile_args: true, includes: true)])
dep_http_client = declare_dependency(link_with: lib_http_client, dependencies: dep_io)
# vault cannot do without libcurl. It links it, so that it does not start without it and its package depends on it.
dep_http_client_linked = declare_dependency(dependencies: [dep_http_client, dep_curl],
  link_args: '-Wl,--push-state,--no-as-needed,-lcurl,--pop-state')

unit_tests += [
  ['http-client', 'aws_sign', files('test_aws_sign.c'), dep_http_client],
  ['http-client', 'http_client', files('test_http_client.c'), dep_http_client],
  ['http-client', 'http_pending', files('test_http_pending.c'), dep_http_client],
  ['http-client', 'http_rules', files('test_http_rules.c'), dep_http_client],
  ['http-client', 'http_session', files('test_http_session.c'), dep_http_client],
]
fuzz_targets += [['http-client', 'no_proxy', files('fuzz_no_proxy.c'), dep_http_client]]
