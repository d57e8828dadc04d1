# stead-release is Python. bin/ gets its launcher, which finds these files in ../release or, in the build, in ../src/release.
foreach name : ['accounts.py', 'bootstrap.py', 'build.py', 'cli.py', 'disk.py', 'init.sh', 'initrd.py', 'layout.py', 'main.py',
                'manifest.py', 'package_list.py', 'pe.py', 'pkcs11.py', 'rootfs.py', 'shell.py', 'sign.py']
  configure_file(input: name, output: name, copy: true, install: true, install_dir: get_option('libexecdir') / 'stead/release',
    install_mode: name == 'init.sh' ? 'rwxr-xr-x' : 'rw-r--r--')
endforeach
release_version = custom_target(input: version_file, output: 'version.txt', command: ['cp', '@INPUT@', '@OUTPUT@'],
  install: true, install_dir: get_option('libexecdir') / 'stead/release')
stead_release = {'stead-release': files('stead-release')}
