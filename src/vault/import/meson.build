# One file a line, in the order of the alphabet.
vault_sources += files(
  '../seal/adopt.c',
  'importers.c',
  'kv.c',
  'mount_table.c',
  'omissions.c',
  'progress.c',
  'proto.c',
  'records.c',
  'run.c',
  'source.c',
  'source_file.c',
  'source_keys.c',
  'source_snapshot.c',
)
foreach name : [
  'run',
]
  vault_tests += [['import_' + name, files('test_' + name + '.c')]]
endforeach
foreach name : [
]
  vault_fuzz += [['import_' + name, files('fuzz_' + name + '.c')]]
endforeach
