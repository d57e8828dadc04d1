# Users, roles and tokens; pure.
lib_etcd_auth = static_library('etcd_auth', 'auth.c', 'auth_change.c', 'jwt.c', 'jwt_conf.c', 'lease_prefixes.c', 'spans.c', 'tokens.c',
  include_directories: inc, dependencies: [dep_crypto, dep_jwt, dep_wire, dep_threads])
dep_etcd_auth = declare_dependency(link_with: lib_etcd_auth, dependencies: [dep_crypto, dep_jwt, dep_wire, dep_threads])

foreach name : ['auth', 'jwt', 'spans', 'tokens']
  unit_tests += [['etcd', 'etcd_' + name, files('test_' + name + '.c'), dep_etcd_auth]]
endforeach
fuzz_targets += [['etcd', 'etcd_jwt', files('fuzz_jwt.c'), dep_etcd_auth]]
