# Sources of consul-template and vault-agent; the programs themselves are made in bin/.
consul_template_needs = [dep_etcd_client, dep_vault_client, dep_template_regex, dep_template_yaml, dep_hcl, dep_crypto, dep_bcrypt,
  dep_sockaddr, dep_sprig_all, dep_threads, cc.find_library('m')]
lib_consul_template = static_library('consul_template_core',
  'asker.c', 'child.c', 'conf.c', 'conf_item.c', 'deps.c', 'funcs.c', 'funcs_data.c', 'funcs_files.c', 'funcs_foreign.c', 'funcs_maths.c',
  'funcs_sockaddr.c', 'funcs_spew.c', 'funcs_store.c', 'funcs_text.c', 'funcs_vault.c', 'pems.c',
  'agent_conf.c', 'conf_rows.c', 'conf_value.c', 'credential.c', 'dest.c', 'funcs_toml.c', 'login.c',
  'proxy/cache.c', 'proxy/conf_listener.c', 'proxy/conf_read.c', 'proxy/endpoints.c', 'proxy/eviction.c', 'proxy/forward.c',
  'proxy/message.c', 'proxy/proxy.c', 'proxy/renew.c', 'proxy/sealed.c', 'proxy/upstream.c', 'proxy/upstream_tls.c',
  'persist.c', 'render.c', 'runner.c', 'secret_wait.c', 'secrets.c',
  include_directories: inc,
  dependencies: consul_template_needs)
dep_consul_template = declare_dependency(link_with: lib_consul_template,
  dependencies: consul_template_needs)
unit_tests += [
  ['consul-template', 'consul_template_conf', files('test_conf.c'), dep_consul_template],
  ['consul-template', 'consul_template_secret_wait', files('test_secret_wait.c'), dep_consul_template],
  ['consul-template', 'vault_proxy_cache', files('proxy/test_cache.c'), dep_consul_template],
]
fuzz_targets += [['consul-template', 'consul_template_conf', files('fuzz_conf.c'), dep_consul_template]]
fuzz_targets += [['consul-template', 'vault_agent_conf', files('fuzz_agent_conf.c'), dep_consul_template]]
fuzz_targets += [['consul-template', 'vault_proxy_cache', files('proxy/fuzz_cache.c'), dep_consul_template]]
