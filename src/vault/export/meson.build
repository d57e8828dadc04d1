# One file a line, in the order of the alphabet.
vault_sources += files(
  'auth.c',
  'aws.c',
  'convert.c',
  'core.c',
  'engines.c',
  'files.c',
  'identity.c',
  'keys.c',
  'kv.c',
  'oidc.c',
  'pki.c',
  'run.c',
  'system.c',
  'tokens.c',
  'transit.c',
)
