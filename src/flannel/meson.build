# Sources of flanneld, which is made in bin/. The CNI plugin is in src/rkt/net/plugins.
flannel_deps = [dep_etcd_client, dep_kube, dep_net, dep_template_regex]
lib_flannel = static_library('flannel_core', 'backend.c', 'catch_all.c', 'model/choose.c', 'model/command.c', 'daemon.c', 'entries.c', 'extension.c',
  'firewall.c', 'holder.c', 'kernel.c', 'model/lease.c', 'model/network.c', 'options.c', 'reconcile.c', 'routed.c', 'saved.c', 'status.c',
  'subnet_file.c', 'model/table.c', 'udp.c', 'uplink.c', 'uplink_history.c', 'vxlan.c', 'wireguard.c', 'wireguard_msg.c',
  'policy/attach.c', 'policy/cluster.c', 'policy/cni_leases.c', 'policy/compile.c', 'policy/enforcer.c', 'policy/filter.c', 'policy/pod.c',
  'policy/policy.c', 'policy/ruleset.c',
  include_directories: inc, dependencies: flannel_deps)
dep_flannel = declare_dependency(link_with: lib_flannel, dependencies: flannel_deps)

fuzz_targets += [['flannel', 'flannel_keys', files('model/fuzz_keys.c'), dep_flannel]]
fuzz_targets += [['flannel', 'flannel_policy', files('policy/fuzz_policy.c'), dep_flannel]]
fuzz_targets += [['flannel', 'flannel_udp', files('fuzz_udp.c'), dep_flannel]]
unit_tests += [['flannel', 'flannel_policy', files('policy/test_policy.c'), dep_flannel]]
foreach name : ['choose', 'lease', 'network']
  unit_tests += [['flannel', 'flannel_' + name, files('model/test_' + name + '.c'), dep_flannel]]
endforeach
unit_tests += [['flannel', 'flannel_wireguard', files('test_wireguard.c'),
  [dep_flannel, declare_dependency(link_args: '-Wl,--wrap=nl_open,--wrap=nl_talk,--wrap=link_ensure')]]]
