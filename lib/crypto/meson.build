lib_crypto_sources = files('aead.c', 'bind_now.c', 'digest.c', 'locked.c', 'pkey.c', 'shamir.c',
                           'totp_code.c', 'totp_uri.c')
lib_crypto = static_library('crypto', lib_crypto_sources, include_directories: inc,
                            dependencies: [dep_base, dep_ssl, dep_threads])
dep_crypto = declare_dependency(link_with: lib_crypto,
                                dependencies: [dep_base, dep_ssl, dep_threads])

# By itself: only those who keep passwords link libcrypt.
lib_bcrypt = static_library('bcrypt', 'bcrypt.c', include_directories: inc, dependencies: [dep_crypto, dep_crypt])
dep_bcrypt = declare_dependency(link_with: lib_bcrypt, dependencies: [dep_crypto, dep_crypt])

foreach name : ['aead', 'bind_now', 'digest', 'locked', 'shamir']
  unit_tests += [['crypto', name, files('test_' + name + '.c'), dep_crypto]]
endforeach
