# Sources of stead; the program itself is made in bin/.
stead_src = files('instances.c', 'main.c', 'port.c', 'readiness.c', 'service.c', 'service_table.c', 'tool.c', 'up.c')
# The demo: shell scripts, one a part.
stead_demo = {'stead-demo': files('demo/demo.sh'), 'stead-demo-lib': files('demo/lib.sh'),
              'stead-demo-etcd': files('demo/etcd.sh'), 'stead-demo-vault': files('demo/vault.sh'),
              'stead-demo-vault-services': files('demo/vault_services.sh'),
              'stead-demo-rkt': files('demo/rkt.sh'), 'stead-demo-tools': files('demo/tools.sh'),
              'stead-demo-net': files('demo/net.sh'), 'stead-demo-kubernetes': files('demo/kubernetes.sh'),
              'stead-demo-fleet': files('demo/fleet.sh'), 'stead-demo-machines': files('demo/machines.sh'),
              'stead-demo-fleet-lib': files('demo/fleet_lib.sh'), 'stead-demo-kubelet': files('demo/kubelet.sh'),
              'stead-demo-apply': files('demo/apply.sh'),
              'stead-demo-check': files('demo/check.sh'),
              'stead-demo-drill': files('demo/drill.sh'),
              'stead-demo-bake': files('demo/bake.sh'),
              'stead-demo-felt': files('demo/felt.sh'),
              'stead-demo-plan': files('demo/plan.sh'),
              'stead-demo-trust': files('demo/trust.sh'), 'stead-demo-vms': files('demo/vms.sh')}
dep_stead = dep_hcl

lib_stead_service = static_library('stead_service', 'port.c', 'service.c', include_directories: inc)
foreach name : ['port', 'service']
  unit_tests += [['stead', name, files('test_' + name + '.c'),
    declare_dependency(link_with: lib_stead_service, dependencies: dep_base)]]
endforeach

install_data('stead.bash', rename: 'stead',
             install_dir: get_option('datadir') / 'bash-completion/completions')
configure_file(input: 'stead.service.in', output: 'stead.service',
               configuration: {'bindir': get_option('prefix') / get_option('bindir')},
               install: true, install_dir: get_option('prefix') / 'lib/systemd/system')
