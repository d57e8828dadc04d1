lib_http_client = static_library('http_client', 'http.c', 'libcurl.c', include_directories: inc,
  dependencies: [dep_base, dep_curl.partial_dependency(compile_args: true, includes: true)])
dep_http_client = declare_dependency(link_with: lib_http_client, dependencies: dep_base)
