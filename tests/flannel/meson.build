# The part flannel. tests/meson.build explains these lines.
part_modules = 'flannel'
part_tests = 'flannel'
part_programs = 'flanneld etcd* rkt* stead* announce skydns vulcand vctl'
part_needs_root = 'yes'
