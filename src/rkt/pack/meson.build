lib_rkt_pack = static_library('rkt_pack',
  'build.c', 'build_oci.c', 'compare.c', 'entry.c', 'folder.c', 'hash.c', 'hashed.c', 'inflate.c', 'libarchive.c', 'merge.c', 'name.c',
  'oci_config.c', 'place.c', 'sink.c', 'source.c', 'tar.c', 'tar_out.c', 'tar_out_archive.c', 'tar_out_folder.c',
  'unpack.c',
  include_directories: inc, dependencies: [dep_rkt_appc, dep_ssl, dep_archive, dep_threads])
dep_rkt_pack = declare_dependency(link_with: lib_rkt_pack,
  dependencies: [dep_rkt_appc, dep_ssl, dep_archive, dep_threads])

foreach name : ['build', 'merge', 'unpack']
  unit_tests += [['rkt', 'rkt_' + name, files('test_' + name + '.c'), dep_rkt_pack]]
endforeach
foreach name : ['name', 'unpack']
  fuzz_targets += [['rkt', 'rkt_' + name, files('fuzz_' + name + '.c'), dep_rkt_pack]]
endforeach
