# The part fleet. tests/meson.build explains these lines.
part_modules = 'fleet'
part_tests = 'fleet'
part_programs = '*'
part_needs_root = 'yes'
