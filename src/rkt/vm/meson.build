lib_rkt_vm = static_library('rkt_vm',
  'config.c', 'forward.c', 'protocol/frame.c', 'guest.c', 'guest_app.c', 'guest_pod.c', 'guest_watch.c', 'host.c', 'host_app.c',
  'initramfs.c', 'jail.c', 'machine.c', 'protocol/mux.c', 'nic.c', 'proxy.c', 'session.c', 'share.c', 'size.c', 'stand_in.c',
  'protocol/usage.c',
  include_directories: inc, dependencies: [dep_rkt_engine, dep_rkt_pod])
dep_rkt_vm = declare_dependency(link_with: lib_rkt_vm, dependencies: [dep_rkt_engine, dep_rkt_pod])

unit_tests += [
  ['rkt', 'rkt_vm_mux', files('protocol/test_mux.c'), dep_rkt_vm],
  ['rkt', 'rkt_vm_proxy', files('test_proxy.c'), dep_rkt_vm],
  ['rkt', 'rkt_vm_size', files('test_size.c'), dep_rkt_vm],
  ['rkt', 'rkt_vm_stand_in', files('test_stand_in.c'), dep_rkt_vm],
]
fuzz_targets += [
  ['rkt', 'rkt_vm_frame', files('protocol/fuzz_frame.c'), dep_rkt_vm],
  ['rkt', 'rkt_vm_stand_in', files('fuzz_stand_in.c'), dep_rkt_vm],
]
