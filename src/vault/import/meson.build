# One file a line, in the order of the alphabet.
vault_sources += files(
  'access.c',
  'approle.c',
  'audit_devices.c',
  'auth.c',
  'database.c',
  'destination_etcd.c',
  'identity.c',
  'importers.c',
  'kv.c',
  'kv_message.c',
  'ldap.c',
  'leases.c',
  'mfa.c',
  'mount_table.c',
  'objects.c',
  'oidc.c',
  'omissions.c',
  'pki.c', 'pki_acme.c',
  'pki_members.c',
  'policies.c',
  'progress.c',
  'proto.c',
  'records.c',
  'run.c',
  'snappy.c',
  'source.c',
  'source_etcd.c',
  'source_file.c',
  'source_keys.c',
  'source_raft.c',
  'source_snapshot.c',
  'ssh.c',
  'system.c',
  'token_keys.c',
  'token_roles.c',
  'tokens.c',
  'totp.c',
  'transit.c',
)
vault_sources += custom_target('pb_vault_identity', input: 'vault_identity.proto',
  output: ['vault_identity.pb-c.c', 'vault_identity.pb-c.h'],
  command: [protoc_c, '--c_out=@OUTDIR@', '-I', '@CURRENT_SOURCE_DIR@', '@INPUT@'])
foreach name : [
  'auth',
  'engines',
  'identity',
  'pki',
  'run',
  'snappy',
  'system',
  'tokens',
]
  vault_tests += [['import_' + name, files('test_' + name + '.c')]]
endforeach
foreach name : [
  'kv_message',
  'snappy',
  'source',
]
  vault_fuzz += [['import_' + name, files('fuzz_' + name + '.c')]]
endforeach
