lib_sockaddr = static_library('sockaddr', 'address.c', 'execute.c', 'render.c', include_directories: inc,
  dependencies: [dep_net, dep_template_regex])
dep_sockaddr = declare_dependency(link_with: lib_sockaddr, dependencies: [dep_net, dep_template_regex])
unit_tests += [['sockaddr', 'sockaddr', files('test_sockaddr.c'), dep_sockaddr]]
fuzz_targets += [['sockaddr', 'sockaddr', files('fuzz_sockaddr.c'), dep_sockaddr]]
