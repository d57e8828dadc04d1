# The part drill. tests/meson.build explains these lines.
part_modules = 'drill'
part_tests = 'drill'
part_programs = 'stead* runner-call etcd* vault*'
part_needs_root = 'yes'
