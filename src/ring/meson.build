# What the tools around etcd and Vault share.
lib_ring = static_library('ring', 'vault.c', 'vault_path.c', 'vault_response.c', include_directories: inc,
  dependencies: [dep_fetch, dep_json, dep_wire])
dep_ring = declare_dependency(link_with: lib_ring, dependencies: [dep_fetch, dep_json, dep_wire])

unit_tests += [
  ['ring', 'ring_vault_path', files('test_vault_path.c'), dep_ring],
  ['ring', 'ring_vault_response', files('test_vault_response.c'), dep_ring],
]
fuzz_targets += [['ring', 'ring_vault_path', files('fuzz_vault_path.c'), dep_ring]]
