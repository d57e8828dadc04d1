ui_files = files('api.js', 'authorize.js', 'certificate.js', 'database.js', 'index.html', 'kv.js', 'kv_edit.js', 'kv_list.js',
  'kv_versions.js', 'leases.js', 'login.js', 'main.js', 'mounts.js', 'names.js', 'pki.js', 'policies.js', 'seal.js', 'session.js', 'transit.js')
vault_sources += custom_target(input: ui_files + web_files, output: 'ui_files.c', capture: true,
  command: [embed, 'vault_ui_files', '@INPUT@'])
