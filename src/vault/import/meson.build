# One file a line, in the order of the alphabet.
vault_sources += files(
  'access.c',
  'engines/approle.c',
  'audit_devices.c',
  'engines/auth.c',
  'engines/aws.c',
  'core.c',
  'engines/database.c',
  'destination_etcd.c',
  'identity.c',
  'importers.c',
  'engines/kv.c',
  'engines/kv_message.c',
  'engines/ldap.c',
  'leases.c',
  'mfa.c',
  'mount_table.c',
  'objects.c',
  'oidc.c',
  'omissions.c',
  'engines/pki.c', 'engines/pki_acme.c',
  'engines/pki_members.c',
  'policies.c',
  'source/progress.c',
  'source/proto.c',
  'records.c',
  'run.c',
  'source/snappy.c',
  'source/source.c',
  'source/source_etcd.c',
  'source/source_file.c',
  'source_keys.c',
  'source/source_raft.c',
  'source/source_snapshot.c',
  'engines/ssh.c',
  'system.c',
  'token_keys.c',
  'token_roles.c',
  'tokens.c',
  'engines/totp.c',
  'engines/transit.c',
)
vault_sources += custom_target('pb_vault_identity', input: 'vault_identity.proto',
  output: ['vault_identity.pb-c.c', 'vault_identity.pb-c.h'],
  command: [protoc_c, '--c_out=@OUTDIR@', '-I', '@CURRENT_SOURCE_DIR@', '@INPUT@'])
foreach name, dir : {'auth': 'engines', 'engines': 'engines', 'identity': '.', 'pki': 'engines', 'run': '.', 'snappy': 'source',
  'system': '.', 'tokens': '.'}
  vault_tests += [['import_' + name, files(dir / 'test_' + name + '.c')]]
endforeach
foreach name, dir : {'kv_message': 'engines', 'snappy': 'source', 'source': 'source'}
  vault_fuzz += [['import_' + name, files(dir / 'fuzz_' + name + '.c')]]
endforeach
