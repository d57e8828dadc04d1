project('stead', 'c',
  # Man pages and the tags of images have this version. Programs have that of scripts/version, which begins with it.
  version: run_command('sed', '-n', '1s/^stead (\\([0-9.]*\\).*/\\1/p', 'debian/changelog', check: true).stdout().strip(),
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  # This is C23, by the name that Debian 12's gcc and meson know.
  default_options: ['c_std=gnu2x', 'warning_level=3', 'buildtype=debugoptimized',
                    'b_pie=true', 'b_lundef=false'])

cc = meson.get_compiler('c')

add_project_arguments(
  '-D_GNU_SOURCE',
  '-include', 'base/libc.h', '-include', 'base/banned.h', '-pthread',
  '-fno-strict-aliasing', '-fno-common', '-fstack-protector-strong',
  language: 'c')
# With the last of these flags, gcc 12 miscompiles a rare form of initializer, which scripts/lint-padding finds.
add_project_arguments(cc.get_supported_arguments(
  '-Wshadow', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wvla', '-Wformat=2',
  '-Wcast-qual', '-Wpointer-arith', '-Wwrite-strings', '-Wimplicit-fallthrough', '-Wundef',
  '-Wno-unused-parameter', '-Wno-missing-field-initializers', '-Wno-pedantic',
  '-ftrivial-auto-var-init=zero'), language: 'c')
if cc.get_id() == 'gcc' # See scripts/compile. The few targets with flags of their own cannot use its header.
  add_project_arguments('-fpch-deps', '-Wno-invalid-pch', language: 'c')
  # From version 15 on, {0} otherwise clears only the first member of a union.
  add_project_arguments(cc.get_supported_arguments('-fzero-init-padding-bits=unions'), language: 'c')
endif
if get_option('b_sanitize') == 'none' and get_option('optimization') != '0'
  add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=2', language: 'c')
endif
# Each architecture has its own flag to protect the control flow. Builds with sanitizers are never installed, and go without.
if get_option('b_sanitize') == 'none'
  add_project_arguments(cc.get_supported_arguments(
    '-fstack-clash-protection', '-fcf-protection=full', '-mbranch-protection=standard'), language: 'c')
endif
if get_option('fuzzers')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c') # coverage, for the fuzzer to see
  # `./dev fuzz coverage` counts lines in the same build. The counts are written only where LLVM_PROFILE_FILE names a file.
  add_project_arguments('-fprofile-instr-generate=/dev/null', '-fcoverage-mapping', language: 'c')
  add_project_link_arguments('-fprofile-instr-generate=/dev/null', language: 'c')
endif
# Our pools of memory would hide a use after free unless they see this macro, which clang 14 lacks.
if get_option('b_sanitize').contains('address') and cc.get_id() == 'clang'
  add_project_arguments('-D__SANITIZE_ADDRESS__=1', language: 'c')
endif
add_project_link_arguments('-Wl,-z,relro,-z,now', language: 'c')
# The tests start programs by the thousand. Linked like this, one with sanitizers touches half as many pages when it starts.
if get_option('b_sanitize') != 'none' and cc.get_id() == 'gcc'
  add_project_link_arguments('-no-pie', '-static-libasan', '-static-libubsan', language: 'c')
endif

# Includes are written from lib/ and src/, so a dependency between modules shows in the include line.
inc = include_directories('lib', 'src')

dep_threads = dependency('threads')
dep_uv = dependency('libuv')
dep_cares = dependency('libcares')
dep_nghttp2 = dependency('libnghttp2')
dep_ssl = dependency('openssl', version: '>=3.0')
dep_lmdb = cc.find_library('lmdb')
dep_protobuf_c = dependency('libprotobuf-c')
dep_libyaml = dependency('yaml-0.1')
dep_curl = dependency('libcurl')
dep_pcre2 = dependency('libpcre2-8')
dep_pq = dependency('libpq')
dep_mariadb = dependency('libmariadb', version: '>=3.3', include_type: 'system')
dep_ldap = [dependency('ldap'), dependency('lber')]
dep_gpgme = dependency('gpgme')
dep_crypt = dependency('libcrypt')
dep_png = dependency('libpng')
dep_qrencode = dependency('libqrencode')
dep_systemd = dependency('libsystemd')
dep_zlib = dependency('zlib')
dep_seccomp = dependency('libseccomp')
dep_sodium = dependency('libsodium')
dep_pkcs11 = dependency('p11-kit-1', include_type: 'system').partial_dependency(compile_args: true, includes: true)
dep_tss2 = dependency('tss2-esys')
dep_cmocka = dependency('cmocka', required: get_option('tests'))
if dep_cmocka.found() and dep_cmocka.version().version_compare('<2') # which has it by the older name alone
  dep_cmocka = declare_dependency(dependencies: dep_cmocka,
                                  compile_args: '-Dassert_uint_in_range=assert_in_range')
endif

# A unit test or a fuzz target is one row in its directory's meson.build: [module, name, sources, dependencies].
unit_tests = []
fuzz_targets = []

# As they lie in the source, so that their links hold, and so do the pages that error texts name.
docdir = get_option('datadir') / 'doc/stead'
install_data('README.md', 'NEWS.md', 'ARCHITECTURE.md', 'CONTRIBUTING.md', 'SECURITY.md', install_dir: docdir)
install_subdir('docs', install_dir: docdir)

subdir('lib')
subdir('src')
subdir('bin')
subdir('dist')
subdir('bench')
subdir('tests')
