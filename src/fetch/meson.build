lib_fetch = static_library('fetch', 'http.c', 'libcurl.c', include_directories: inc,
  dependencies: [dep_base, dep_curl.partial_dependency(compile_args: true, includes: true)])
dep_fetch = declare_dependency(link_with: lib_fetch, dependencies: dep_base)
