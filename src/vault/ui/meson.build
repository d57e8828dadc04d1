ui_files = files('api.js', 'authorize.js', 'certificate.js', 'fields.js', 'index.html', 'kinds.js', 'kv.js', 'kv_edit.js',
  'kv_list.js', 'kv_versions.js', 'leases.js', 'login.js', 'main.js', 'mounts.js', 'names.js', 'people.js', 'pki.js', 'plans.js',
  'policies.js', 'raft.js', 'references.js', 'resource.js', 'rights.js', 'seal.js', 'session.js', 'transit.js', 'uses.js',
  'wrapping.js')
vault_sources += custom_target(input: ui_files + web_files, output: 'ui_files.c', capture: true,
  command: [embed, 'vault_ui_files', '@INPUT@'])
