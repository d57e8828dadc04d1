# Sources of consul-template and vault-agent; the programs themselves are made in bin/.
lib_consul_template = static_library('consul_template_core',
  'asker.c', 'child.c', 'conf.c', 'conf_item.c', 'deps.c', 'funcs.c', 'funcs_data.c', 'funcs_files.c', 'funcs_foreign.c', 'funcs_maths.c',
  'funcs_sprig_data.c', 'funcs_sprig_text.c', 'funcs_store.c', 'funcs_text.c', 'funcs_vault.c', 'pems.c',
  'agent_conf.c', 'conf_rows.c', 'conf_value.c', 'credential.c', 'dest.c', 'funcs_toml.c', 'login.c',
  'render.c', 'runner.c', 'secret_wait.c', 'secrets.c',
  include_directories: inc,
  dependencies: [dep_etcd_client, dep_vault_client, dep_template_regex, dep_template_yaml, dep_hcl, dep_crypto, dep_threads])
dep_consul_template = declare_dependency(link_with: lib_consul_template,
  dependencies: [dep_etcd_client, dep_vault_client, dep_template_regex, dep_template_yaml, dep_hcl, dep_crypto, dep_threads])
unit_tests += [
  ['consul-template', 'consul_template_conf', files('test_conf.c'), dep_consul_template],
  ['consul-template', 'consul_template_secret_wait', files('test_secret_wait.c'), dep_consul_template],
]
fuzz_targets += [['consul-template', 'consul_template_conf', files('fuzz_conf.c'), dep_consul_template]]
fuzz_targets += [['consul-template', 'vault_agent_conf', files('fuzz_agent_conf.c'), dep_consul_template]]
