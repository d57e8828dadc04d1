# The part check. tests/meson.build explains these lines.
part_modules = 'check ruby runner'
part_tests = 'check runner'
part_programs = 'stead* runner-call etcd rkt*'
