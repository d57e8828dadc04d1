# The part tools. tests/meson.build explains these lines.
part_modules = 'announce confd consul-template locksmith'
part_tests = 'tools'
part_programs = 'announce confd consul-template locksmith* mock-machine follow-keys kv-steps cache-prefix template-render etcd* vault* stead*'
