# Sources of confd; the program itself is made in bin/.
lib_confd = static_library('confd_core',
  'conf.c', 'funcs_data.c', 'funcs_machine.c', 'funcs_text.c', 'render.c', 'resource.c', 'round.c',
  'source.c', 'source_env.c', 'source_etcd.c', 'source_file.c', 'source_vault.c', 'target.c',
  'view.c', 'view_funcs.c', 'yaml_keys.c',
  include_directories: inc,
  dependencies: [dep_etcd_client, dep_net, dep_vault_client, dep_template_regex, dep_toml, dep_yaml, dep_dns_query])
dep_confd = declare_dependency(link_with: lib_confd,
  dependencies: [dep_etcd_client, dep_net, dep_vault_client, dep_template_regex, dep_toml, dep_yaml, dep_dns_query])
unit_tests += [
  ['confd', 'confd_resource', files('test_resource.c'), dep_confd],
]
fuzz_targets += [
  ['confd', 'confd_conf', files('fuzz_conf.c'), dep_confd],
  ['confd', 'confd_resource', files('fuzz_resource.c'), dep_confd],
  ['confd', 'confd_yaml_keys', files('fuzz_yaml_keys.c'), dep_confd],
]
