vault_sources += files('secret_bytes.c', 'transit.c', 'transit_attest.c', 'transit_batch.c', 'transit_certificate.c',
  'transit_crypto.c', 'transit_data.c', 'transit_export.c', 'transit_import.c', 'transit_info.c',
  'transit_key.c', 'transit_kwp.c', 'transit_manage.c', 'transit_pkey.c', 'transit_sign.c', 'transit_store.c',
  'transit_text.c', 'transit_tree.c', 'transit_type.c', 'transit_upstream.c')
foreach name : ['transit', 'transit_crypto', 'transit_import', 'transit_sign', 'transit_text', 'transit_upstream']
  vault_tests += [[name, files('test_' + name + '.c')]]
endforeach
foreach name : ['transit_key', 'transit_text', 'transit_upstream']
  vault_fuzz += [[name, files('fuzz_' + name + '.c')]]
endforeach
