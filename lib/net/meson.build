# Addresses, netlink and nftables. It needs only libc, because rkt's static programs link it.
lib_net = static_library('net', 'iface.c', 'ip.c', 'link.c', 'mac.c', 'nft.c', 'nl.c', 'subnet_env.c',
  include_directories: inc, dependencies: dep_base)
dep_net = declare_dependency(link_with: lib_net, dependencies: dep_base)

foreach name : ['ip', 'nl', 'subnet_env']
  unit_tests += [['net', name, files('test_' + name + '.c'), dep_net]]
endforeach
fuzz_targets += [['net', 'ip', files('fuzz_ip.c'), dep_net]]
