# The part csi. tests/meson.build explains these lines.
part_modules = 'csi'
part_tests = 'csi'
part_programs = 'stead-csi vault etcd rkt-clock.so'
part_needs_root = 'yes'
