lib_crypto_sources = files('aead.c', 'bind_now.c', 'digest.c', 'locked.c', 'pkey.c', 'shamir.c',
                           'totp_code.c', 'totp_uri.c')
lib_crypto = static_library('crypto', lib_crypto_sources, include_directories: inc,
                            dependencies: [dep_base, dep_ssl, dep_threads])
dep_crypto = declare_dependency(link_with: lib_crypto,
                                dependencies: [dep_base, dep_ssl, dep_threads])

foreach name : ['aead', 'bind_now', 'digest', 'locked', 'shamir']
  unit_tests += [['crypto', name, files('test_' + name + '.c'), dep_crypto]]
endforeach
