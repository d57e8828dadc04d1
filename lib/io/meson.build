lib_io = static_library('io', 'conn.c', 'conn_source.c', 'crowd.c', 'daemon.c', 'grpc_link.c', 'lookup.c', 'pool.c', 'reverse_names.c', 'server.c', 'server_budget.c', 'server_memory.c', 'tcp_proxy.c', 'tls.c', 'tls_auto.c', 'tls_conn.c', 'tls_peer.c',
                        'tls_shared.c', 'tls_validity.c', 'unix_socket.c',
                        include_directories: inc,
                        dependencies: [dep_wire, dep_crypto, dep_uv, dep_ssl])
dep_io = declare_dependency(link_with: lib_io, dependencies: [dep_wire, dep_crypto, dep_uv, dep_ssl, dep_threads])

lib_opt_yaml = static_library('opt_yaml', 'opt_yaml.c', include_directories: inc,
                              dependencies: [dep_base, dep_yaml])
dep_opt_yaml = declare_dependency(link_with: lib_opt_yaml, dependencies: [dep_base, dep_yaml])

# This is apart from lib_io, so that only programs that query DNS records link c-ares.
lib_dns_query = static_library('dns_query', 'dns_query.c', 'reverse.c', 'srv.c', include_directories: inc,
                               dependencies: [dep_io, dep_dns, dep_cares])
dep_dns_query = declare_dependency(link_with: lib_dns_query, dependencies: [dep_io, dep_dns, dep_cares])
unit_tests += [['io', 'server', files('test_server.c'), dep_io]]
unit_tests += [['io', 'server_aliases', files('test_server_aliases.c'), dep_io]]
unit_tests += [['io', 'server_memory', files('test_server_memory.c'), dep_io]]
unit_tests += [['io', 'grpc_link', files('test_grpc_link.c'), dep_io]]
unit_tests += [['io', 'tcp_proxy', files('test_tcp_proxy.c'), dep_io]]
unit_tests += [['io', 'unix_socket', files('test_unix_socket.c'), dep_io]]
unit_tests += [['io', 'daemon', files('test_daemon.c'), dep_io]]
unit_tests += [['io', 'crowd', files('test_crowd.c'), dep_io]]
unit_tests += [['io', 'lookup', files('test_lookup.c'), dep_io]]
unit_tests += [['io', 'pool', files('test_pool.c'), dep_io]]
unit_tests += [['io', 'reverse', files('test_reverse.c'), dep_dns_query]]
unit_tests += [['io', 'tls', files('test_tls.c'), dep_io]]
unit_tests += [['io', 'tls_peer', files('test_tls_peer.c'), dep_io]]
unit_tests += [['io', 'opt_yaml', files('test_opt_yaml.c'), dep_opt_yaml]]
unit_tests += [['io', 'dns_query', files('test_dns_query.c'), dep_dns_query]]
unit_tests += [['io', 'srv', files('test_srv.c'), dep_dns_query]]
fuzz_targets += [['io', 'reverse', files('fuzz_reverse.c'), dep_dns_query]]
fuzz_targets += [['io', 'srv', files('fuzz_srv.c'), dep_dns_query]]
fuzz_targets += [['io', 'opt_yaml', files('fuzz_opt_yaml.c'), dep_opt_yaml]]
