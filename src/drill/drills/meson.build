# The drills that come with stead. Each result is a whole experiment, which users can copy.
drill_parts = {'kubernetes_probes': import('fs').read('kubernetes-probes.in').strip()}
foreach name : ['etcd-leader', 'server-cut-off', 'vault-seal']
  configure_file(input: name + '.yaml.in', output: name + '.yaml', configuration: drill_parts, install: true,
    install_dir: get_option('datadir') / 'stead/drills')
endforeach
