vault_sources += files('iam.c', 'iam_config.c', 'iam_request.c', 'iam_role.c')
vault_tests += [['iam_request', files('test_iam_request.c')]]
vault_fuzz += [['iam_request', files('fuzz_iam_request.c')]]
