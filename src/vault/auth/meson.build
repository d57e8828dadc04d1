vault_sources += files('app_id.c', 'approle.c', 'approle_role.c', 'approle_secret.c', 'approle_store.c',
  'cert.c', 'cert_crl.c', 'cert_entry.c', 'cert_names.c', 'github.c', 'github_api.c',
  'github_map.c', 'jwt.c', 'jwt_checks.c', 'jwt_claims.c', 'jwt_config.c', 'jwt_directory.c', 'jwt_keys.c', 'jwt_role.c',
  'kubernetes.c', 'kubernetes_config.c', 'link.c', 'oidc.c', 'oidc_provider.c', 'oidc_state.c',
  'params.c', 'service_account.c', 'userpass.c')
foreach name : ['app_id', 'approle', 'jwt_checks', 'link', 'service_account', 'userpass']
  vault_tests += [[name, files('test_' + name + '.c')]]
endforeach
foreach name : ['cert', 'jwt_checks', 'oidc_state', 'service_account']
  vault_fuzz += [[name, files('fuzz_' + name + '.c')]]
endforeach
subdir('aws')
subdir('ldap')
