# The programs of the unit tests and fuzz targets that lib/ and src/ have listed.
if get_option('tests')
  foreach t : unit_tests
    test(t[1], executable('test_' + t[1], t[2], dependencies: [t[3], dep_cmocka],
                          include_directories: inc),
         suite: [t[0], 'unit'], timeout: 120)
  endforeach
  # Every fuzz corpus is replayed in the unit run, with any compiler.
  foreach f : fuzz_targets
    test('replay_' + f[1], executable('replay_' + f[1], f[2], fuzz_replay, dependencies: f[3],
                                      include_directories: inc),
         args: [fuzz_corpus / f[1]], suite: [f[0], 'replay'], timeout: 120)
  endforeach
  subdir('sim')
endif
if get_option('fuzzers')
  foreach f : fuzz_targets
    executable('fuzz_' + f[1], f[2], dependencies: f[3], include_directories: inc,
               link_args: ['-fsanitize=fuzzer'])
  endforeach
endif
