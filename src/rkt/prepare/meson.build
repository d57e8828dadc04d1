prepare_deps = [dep_rkt_appc, dep_rkt_store, dep_rkt_pod, dep_crypto, dep_net, dep_seccomp]
lib_rkt_prepare = static_library('rkt_prepare',
  'apps.c', 'compose.c', 'compose_app.c', 'compose_sandbox.c', 'copy.c', 'env.c', 'fill.c', 'filter.c', 'filter_file.c', 'filter_head.c', 'filter_profile.c', 'image_fit.c', 'limits.c', 'mounts.c', 'numbers.c', 'prepare.c', 'rights.c', 'shorten.c', 'stack.c', 'syscall_groups.c',
  'user.c', 'volume.c',
  # limits.h is also one of libc's.
  implicit_include_directories: false, include_directories: inc, dependencies: prepare_deps)
dep_rkt_prepare = declare_dependency(link_with: lib_rkt_prepare, dependencies: prepare_deps)

foreach name : ['compose', 'copy', 'filter', 'numbers', 'rights', 'user', 'volume']
  unit_tests += [['rkt', 'rkt_' + name, files('test_' + name + '.c'), dep_rkt_prepare]]
endforeach
fuzz_targets += [['rkt', 'rkt_prepare_text', files('fuzz_text.c'), dep_rkt_prepare]]
