# The commands of etcd that stand before a cluster and keep no data.
lib_etcd_proxy = static_library('etcd_proxy', 'proxy_command.c', include_directories: inc, dependencies: dep_etcd)
dep_etcd_proxy = declare_dependency(link_with: lib_etcd_proxy, dependencies: dep_etcd)
