lib_rkt_vm = static_library('rkt_vm',
  'config.c', 'frame.c', 'guest.c', 'guest_watch.c', 'host.c', 'initramfs.c', 'jail.c', 'machine.c', 'mux.c', 'nic.c',
  'proxy.c', 'session.c',
  include_directories: inc, dependencies: dep_rkt_engine)
dep_rkt_vm = declare_dependency(link_with: lib_rkt_vm, dependencies: dep_rkt_engine)

unit_tests += [
  ['rkt', 'rkt_vm_mux', files('test_mux.c'), dep_rkt_vm],
  ['rkt', 'rkt_vm_proxy', files('test_proxy.c'), dep_rkt_vm],
]
fuzz_targets += [['rkt', 'rkt_vm_frame', files('fuzz_frame.c'), dep_rkt_vm]]
