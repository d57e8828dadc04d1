# Its tests lie with the writers, in src/rkt/runlog and src/vault/audit.
lib_auditlog = static_library('auditlog', 'anchor.c', 'chain.c', 'entry.c', 'tail.c', 'verify.c',
  include_directories: inc, dependencies: dep_tpm)
dep_auditlog = declare_dependency(link_with: lib_auditlog, dependencies: dep_tpm)
