# The drills that come with stead. The copies let a build find them without being installed.
foreach name : ['etcd-leader', 'server-cut-off', 'vault-seal']
  configure_file(input: name + '.yaml', output: name + '.yaml', copy: true, install: true,
    install_dir: get_option('datadir') / 'stead/drills')
endforeach
