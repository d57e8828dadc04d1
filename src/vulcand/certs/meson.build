deps = [dep_vulcand_model, dep_crypto, dep_net, dep_ssl]
lib_vulcand_certs = static_library('vulcand_certs', 'certs.c', 'tls_settings.c', include_directories: inc, dependencies: deps)
dep_vulcand_certs = declare_dependency(link_with: lib_vulcand_certs, dependencies: deps)
