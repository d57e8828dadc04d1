vault_sources += files('cron.c', 'database.c', 'database_config.c', 'database_static.c', 'database_user.c', 'db_call.c',
  'db_driver.c', 'db_lock.c', 'db_mask.c',
  'db_statements.c', 'db_template.c', 'db_template_fn.c', 'db_text.c', 'kv1.c', 'kv2.c', 'kv_data.c', 'kv_meta.c',
  'kv_metadata.c', 'kv_ttl.c', 'leftover.c', 'pg_driver.c', 'pg_hosts.c', 'pg_link.c', 'postgresql.c', 'stored.c', 'tools.c', 'totp.c')
foreach name : ['cron', 'database', 'db_statements', 'db_template', 'db_text', 'kv', 'pg_hosts', 'totp']
  vault_tests += [[name, files('test_' + name + '.c')]]
endforeach
foreach name : ['cron', 'db_statements', 'db_template', 'db_text', 'kv_patch']
  vault_fuzz += [[name, files('fuzz_' + name + '.c')]]
endforeach
subdir('aws')
subdir('kubernetes')
subdir('ldap')
subdir('mysql')
subdir('pki')
subdir('ssh')
subdir('tfstate')
subdir('transit')
