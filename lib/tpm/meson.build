# tpm2-tss is loaded at run time (device_internal.h), so only its headers are needed here.
tpm_dependencies = [dep_crypto, dep_json, dep_threads, dep_tss2.partial_dependency(compile_args: true, includes: true)]
lib_tpm = static_library('tpm',
  'ak.c',
  'attest.c',
  'counter.c',
  'device.c',
  'pcr.c',
  'public.c',
  'tcti.c',
  include_directories: inc, dependencies: tpm_dependencies)
dep_tpm = declare_dependency(link_with: lib_tpm, dependencies: tpm_dependencies)
unit_tests += [['tpm', 'tpm_public', files('test_public.c'), dep_tpm]]
fuzz_targets += [['tpm', 'tpm_attest', files('fuzz_attest.c'), dep_tpm]]
