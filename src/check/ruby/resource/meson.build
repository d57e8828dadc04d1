# A file needs only those before it while it is loaded.
check_resource_ruby = files(
  'target.rb', 'filter_table.rb', 'simple_config.rb', 'utils.rb', 'variants.rb',
  'account.rb', 'account_files.rb', 'auditd.rb', 'command.rb', 'config.rb', 'crontab.rb', 'database.rb', 'dns.rb', 'docker.rb', 'document.rb',
  'file.rb', 'firewall.rb', 'http.rb', 'kernel.rb', 'mount.rb', 'os.rb', 'package.rb', 'port.rb', 'process.rb', 'service.rb',
  'ssh_config.rb', 'ssh_defaults.rb', 'ssh_keywords.rb', 'xinetd.rb')
check_resource_ruby += files(
  'config_tree.rb', 'inner_table.rb', 'rexml.rb',
  'certificate.rb', 'docker_host.rb', 'foreign.rb', 'formats.rb', 'language_package.rb', 'network.rb', 'nginx.rb',
  'selinux.rb', 'server_config.rb', 'sql_session.rb', 'ssl.rb', 'system.rb', 'table_files.rb',
  'client_session.rb', 'database_config.rb', 'elasticsearch.rb', 'lxc.rb', 'net_http.rb', 'opa.rb', 'podman.rb', 'rabbitmq.rb',
  'ssh_key.rb', 'zfs.rb')
