vault_sources += files('authorize.c', 'claims.c', 'client.c', 'grant.c', 'issuer.c', 'key.c', 'key_ring.c', 'oauth.c', 'provider.c',
  'records.c', 'respond.c', 'role.c', 'template.c', 'token.c', 'userinfo.c')
foreach name : ['oauth', 'template']
  vault_tests += [['oidc_' + name, files('test_' + name + '.c')]]
  vault_fuzz += [['oidc_' + name, files('fuzz_' + name + '.c')]]
endforeach
