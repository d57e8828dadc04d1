vault_sources += files('ldap_account.c', 'ldap_dynamic.c', 'ldap_engine.c', 'ldap_library.c', 'ldap_static.c', 'ldif.c')
vault_tests += [['ldif', files('test_ldif.c')]]
vault_fuzz += [['ldif', files('fuzz_ldif.c')]]
