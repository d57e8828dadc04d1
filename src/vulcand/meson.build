# The modules of vulcand and vctl, each of which may use those above it; the programs are made in bin/.
subdir('expr')
subdir('model')
subdir('stats')
subdir('balance')
subdir('middleware')
subdir('routing')
subdir('report')
subdir('store')
subdir('certs')
# What keeps certs in step with the hosts: key pairs, Vault and OCSP.
deps = [get_variable('dep_vulcand_certs', []), dep_vulcand_model, dep_vault_client]
lib_vulcand_hosts = static_library('vulcand_hosts', 'certs/hosts.c', 'certs/issuer.c', 'certs/ocsp.c',
  include_directories: inc, dependencies: deps)
dep_vulcand_hosts = declare_dependency(link_with: lib_vulcand_hosts, dependencies: deps)
subdir('proxy')
subdir('api')
subdir('ctl')
