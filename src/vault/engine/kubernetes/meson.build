vault_sources += files('kube_creds.c', 'kube_engine.c', 'kube_text.c')
vault_fuzz += [['kube_text', files('fuzz_kube_text.c')]]
