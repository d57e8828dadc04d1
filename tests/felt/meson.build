# The part felt. tests/meson.build explains these lines.
part_modules = 'felt'
part_tests = 'felt'
part_programs = 'felt stead stead-demo* stead-drill vault'
