# libcurl is loaded at run time (libcurl.h), so only its headers are needed here.
lib_http_client = static_library('http_client',
  'http.c', 'http_client.c', 'http_client_conn.c', 'http_client_dial.c', 'http_fetch.c', 'libcurl.c',
  include_directories: inc, dependencies: [dep_io, dep_curl.partial_dependency(compile_args: true, includes: true)])
dep_http_client = declare_dependency(link_with: lib_http_client, dependencies: dep_io)
unit_tests += [['http-client', 'http_client', files('test_http_client.c'), dep_http_client]]
