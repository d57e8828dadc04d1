# tpm2-tss is loaded at run time (device_internal.h), so only its headers are needed here.
tpm_dependencies = [dep_crypto, dep_json, dep_threads, dep_tss2.partial_dependency(compile_args: true, includes: true)]
lib_tpm = static_library('tpm',
  'device.c',
  'pcr.c',
  'tcti.c',
  include_directories: inc, dependencies: tpm_dependencies)
dep_tpm = declare_dependency(link_with: lib_tpm, dependencies: tpm_dependencies)
