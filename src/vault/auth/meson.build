vault_sources += files('app_id.c', 'approle.c', 'approle_role.c', 'approle_secret.c', 'approle_store.c',
  'cert.c', 'cert_crl.c', 'cert_entry.c', 'cert_names.c', 'github.c', 'github_api.c',
  'github_map.c', 'jwt.c', 'jwt_checks.c', 'jwt_claims.c', 'jwt_config.c', 'jwt_keys.c', 'jwt_role.c',
  'link.c', 'params.c', 'userpass.c')
foreach name : ['app_id', 'approle', 'jwt_checks', 'link', 'userpass']
  vault_tests += [[name, files('test_' + name + '.c')]]
endforeach
foreach name : ['cert', 'jwt_checks']
  vault_fuzz += [[name, files('fuzz_' + name + '.c')]]
endforeach
