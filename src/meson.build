# Order is the law of the rooms: each may use only what stands above it.
# A unit test or a fuzz target is a row: [room, name, source, dependencies].
unit_tests = []
fuzz_targets = []

subdir('base')
subdir('cli')
subdir('crypto')
subdir('wire')
subdir('template')
subdir('io')
subdir('raft')
subdir('client')
subdir('fetch')
subdir('ring')
subdir('etcd')
subdir('etcdctl')
subdir('etcdutl')
subdir('confd')
subdir('consul-template')
subdir('locksmith')
subdir('vault')
subdir('rkt')
subdir('stead')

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
endif
if get_option('fuzzers')
  foreach f : fuzz_targets
    executable('fuzz_' + f[1], f[2], dependencies: f[3], include_directories: inc,
               link_args: ['-fsanitize=fuzzer'])
  endforeach
endif
