lib_rkt_runlog = static_library('rkt_runlog', 'start.c',
  include_directories: inc, dependencies: [dep_rkt_config, dep_rkt_pod, dep_auditlog])
dep_rkt_runlog = declare_dependency(link_with: lib_rkt_runlog, dependencies: [dep_rkt_config, dep_rkt_pod, dep_auditlog])

fuzz_targets += [['rkt', 'rkt_runlog', files('fuzz_verify.c'), dep_rkt_runlog]]
