# The part stead. tests/meson.build explains these lines.
part_modules = 'stead'
part_tests = 'stead'
part_programs = '*'
