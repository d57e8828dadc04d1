# Addresses, netlink and nftables. It needs only libc, because rkt's static programs link it.
lib_net = static_library('net', 'iface.c', 'ip.c', 'nft.c', 'nl.c', include_directories: inc, dependencies: dep_base)
dep_net = declare_dependency(link_with: lib_net, dependencies: dep_base)

unit_tests += [['net', 'ip', files('test_ip.c'), dep_net]]
