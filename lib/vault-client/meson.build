# The Vault client of the programs that render secrets into files.
lib_vault_client = static_library('vault_client', 'vault.c', 'vault_env.c', 'vault_path.c', 'vault_response.c', include_directories: inc,
  dependencies: [dep_aws, dep_http_client, dep_json, dep_kube, dep_wire])
dep_vault_client = declare_dependency(link_with: lib_vault_client, dependencies: [dep_aws, dep_http_client, dep_json, dep_kube, dep_wire])

unit_tests += [
  ['vault-client', 'vault_client_path', files('test_vault_path.c'), dep_vault_client],
  ['vault-client', 'vault_client_response', files('test_vault_response.c'), dep_vault_client],
]
fuzz_targets += [['vault-client', 'vault_client_path', files('fuzz_vault_path.c'), dep_vault_client]]
