# The part plan. tests/meson.build explains these lines.
part_modules = 'plan'
part_tests = 'plan'
part_programs = 'stead* vault*'
