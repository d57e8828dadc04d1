vault_sources += files('acme.c', 'acme_accounts.c', 'acme_admin.c', 'acme_certificates.c', 'acme_challenge.c',
  'acme_config.c', 'acme_dns.c', 'acme_jws.c', 'acme_nonce.c', 'acme_order.c', 'acme_orders.c', 'acme_problem.c',
  'acme_request.c', 'acme_store.c', 'acme_tidy.c', 'acme_validate.c', 'acme_validations.c')
vault_tests += [['acme', files('test_acme.c')]]
vault_fuzz += [['acme', files('fuzz_acme.c')]]
