# Sources of etcdutl; the program itself is made in bin/.
etcdutl_sources = files('check.c', 'damage.c', 'export.c', 'hashkv.c', 'main.c', 'migrate.c',
  'restore.c', 'restore_dir.c', 'snapshot.c',
  'snapshot_chain.c', 'snapshot_file.c', 'upstream.c', 'upstream_replay.c', 'upstream_v2.c')
