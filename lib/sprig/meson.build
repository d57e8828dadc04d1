sprig_needs = [dep_template_regex, cc.find_library('m')]
lib_sprig = static_library('sprig', 'dates.c', 'dicts.c', 'encoding.c', 'lists.c', 'numbers.c', 'paths.c', 'regex.c', 'semver.c',
  'sprig.c', 'strings.c', 'values.c', 'words.c',
  include_directories: inc, dependencies: sprig_needs)
dep_sprig = declare_dependency(link_with: lib_sprig, dependencies: sprig_needs)

# These are apart, because loading OpenSSL and nghttp2 would take much of the start of a short-lived program.
lib_sprig_all = static_library('sprig_all', 'certificates.c', 'crypto.c', 'decimal.c', 'digest.c', 'urls.c',
  include_directories: inc, dependencies: [dep_sprig, dep_crypto, dep_bcrypt, dep_wire])
dep_sprig_all = declare_dependency(link_with: lib_sprig_all, dependencies: [dep_sprig, dep_crypto, dep_bcrypt, dep_wire])

fuzz_targets += [['consul-template', 'sprig', files('fuzz_sprig.c'), dep_sprig_all]]
