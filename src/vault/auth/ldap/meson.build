vault_sources += files('ldap.c', 'ldap_config.c', 'ldap_frame.c', 'ldap_link.c', 'ldap_map.c', 'ldap_rotate.c', 'ldap_text.c', 'ldap_user.c')
vault_tests += [['ldap_frame', files('test_ldap_frame.c')], ['ldap_text', files('test_ldap_text.c')]]
vault_fuzz += [['ldap_text', files('fuzz_ldap_text.c')], ['ldap_link', files('fuzz_ldap_link.c')]]
