# One file a line, in the order of the alphabet.
vault_sources += files(
  'approle.c',
  'auth.c',
  'database.c',
  'audit_devices.c',
  'importers.c',
  'kv.c',
  'kv_message.c',
  'mount_table.c',
  'objects.c',
  'omissions.c',
  'pki.c',
  'pki_members.c',
  'progress.c',
  'proto.c',
  'records.c',
  'run.c',
  'source.c',
  'source_etcd.c',
  'source_file.c',
  'source_keys.c',
  'source_raft.c',
  'source_snapshot.c',
  'totp.c',
  'transit.c',
)
foreach name : [
  'auth',
  'engines',
  'pki',
  'run',
]
  vault_tests += [['import_' + name, files('test_' + name + '.c')]]
endforeach
foreach name : [
  'kv_message',
  'source',
]
  vault_fuzz += [['import_' + name, files('fuzz_' + name + '.c')]]
endforeach
