# Sources of stead-apply; the program itself is made in bin/. The Ruby is loaded in this order.
apply_ruby = []
foreach name : ['log', 'target', 'facts', 'facts_network', 'facts_hardware', 'facts_software', 'facts_external', 'node_name',
                'compiler', 'content', 'source', 'mode', 'diff', 'journal',
                'links', 'resource', 'catalog', 'graph', 'transaction',
                'types/simple', 'types/file', 'types/concat', 'types/tidy', 'types/exec', 'types/package', 'types/service', 'types/account',
                'types/lines', 'types/ini_setting', 'types/cron', 'types/ssh_authorized_key', 'types/postgresql', 'types/apt_key',
                'types/debconf', 'types/vcsrepo', 'key_file',
                'types/mount', 'types/sshkey', 'types/resources', 'types/sysctl', 'types/mailalias', 'types/alternatives',
                'augeas_syntax', 'augtool', 'types/augeas', 'types/archive', 'types/mysql', 'types/loginctl_user', 'types/ini_subsetting',
                'audit', 'session', 'store', 'reporter', 'options', 'main']
  apply_ruby += files('ruby' / name + '.rb')
endforeach
apply_bytecode = custom_target('apply_bytecode', output: 'bytecode.c', capture: true,
  command: [embed_ruby, ruby_core, ruby_libraries, apply_ruby, '--on-demand'])
apply_sources = [files('clients.c', 'files.c', 'main.c', 'programs.c'), apply_bytecode]
dep_apply = [dep_ruby, dep_etcd_client, dep_vault_client]

install_subdir('puppet', install_dir: get_option('datadir') / 'stead')
fuzz_targets += [['apply', 'apply_catalog', [files('fuzz_catalog.c'), apply_bytecode], dep_ruby]]
