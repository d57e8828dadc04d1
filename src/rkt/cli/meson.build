# How tables, times and sizes look: libc only, for both programs.
lib_rkt_table = static_library('rkt_table', 'human.c', 'table.c', include_directories: inc, dependencies: dep_base)
dep_rkt_table = declare_dependency(link_with: lib_rkt_table, dependencies: dep_base)
unit_tests += [['rkt', 'rkt_table', files('test_table.c'), dep_rkt_table],
               ['rkt', 'rkt_human', files('test_human.c'), dep_rkt_table]]

# The frame of the command line, and each group of commands by itself: a group is a library of its room's dependencies.
lib_rkt_cli = static_library('rkt_cli', 'cli.c', 'find.c', 'globals.c', 'help.c',
  include_directories: inc, dependencies: [dep_rkt_config, dep_rkt_table])
dep_rkt_cli = declare_dependency(link_with: lib_rkt_cli, dependencies: [dep_cli, dep_rkt_appc, dep_rkt_config, dep_rkt_table])
unit_tests += [['rkt', 'rkt_cli', files('test_cli.c'), dep_rkt_cli]]

lib_rkt_cmd_pod = static_library('rkt_cmd_pod',
  'args.c', 'cmd_enter.c', 'cmd_gc.c', 'cmd_list.c', 'cmd_logs.c', 'cmd_pod.c', 'cmd_rm.c', 'cmd_status.c',
  'delete.c', 'engine_call.c', 'names.c', 'run_prepared.c', 'view.c',
  include_directories: inc, dependencies: [dep_rkt_guard, dep_rkt_net, dep_rkt_pod, dep_rkt_cli])

lib_rkt_cmd_builtin = static_library('rkt_cmd_builtin', 'builtin.c',
  include_directories: inc, dependencies: [dep_rkt_store, dep_rkt_pod, dep_rkt_cli])

lib_rkt_cmd_mds = static_library('rkt_cmd_mds', 'cmd_mds.c',
  include_directories: inc, dependencies: [dep_rkt_mds, dep_rkt_cli])

lib_rkt_cmd_runlog = static_library('rkt_cmd_runlog', 'cmd_runlog.c',
  include_directories: inc, dependencies: [dep_rkt_runlog, dep_rkt_cli])

lib_rkt_cmd_cri = static_library('rkt_cmd_cri', 'cmd_cri.c',
  include_directories: inc, dependencies: [dep_rkt_cri, dep_rkt_cli])

lib_rkt_cmd_api = static_library('rkt_cmd_api', 'cmd_api.c',
  include_directories: inc, dependencies: [dep_rkt_api, dep_rkt_cli])

lib_rkt_cmd_fetch = static_library('rkt_cmd_fetch', 'cmd_config.c', 'cmd_fetch.c', 'cmd_trust.c',
  include_directories: inc, dependencies: [dep_rkt_fetch, dep_rkt_cli])

lib_rkt_cmd_image = static_library('rkt_cmd_image',
  'cmd_image.c', 'image_build.c', 'image_find.c', 'image_list.c', 'image_look.c', 'image_rm.c', 'image_write.c',
  'output.c', 'pod_export.c',
  include_directories: inc, dependencies: [dep_rkt_fetch, dep_rkt_pod, dep_rkt_cli])

lib_rkt_cmd_run = static_library('rkt_cmd_run', 'app_show.c', 'cmd_app.c', 'cmd_attach.c', 'cmd_run.c', 'make_pod.c', 'run_flags.c',
  'service.c',
  include_directories: inc, dependencies: [dep_rkt_change, dep_rkt_fetch, dep_rkt_prepare, dep_rkt_cli])
unit_tests += [['rkt', 'rkt_run_flags', files('test_run_flags.c'),
  declare_dependency(link_with: [lib_rkt_cmd_run, lib_rkt_cmd_pod], dependencies: [dep_rkt_guard, dep_rkt_prepare, dep_rkt_net, dep_rkt_pod, dep_rkt_cli])]]

# What rkt is linked with, and what rkt-full is: a new group adds its library here.
rkt_deps = [declare_dependency(link_with: lib_rkt_cmd_pod, dependencies: [dep_rkt_guard, dep_rkt_net, dep_rkt_pod, dep_rkt_cli])]
rkt_full_deps = rkt_deps + [
  declare_dependency(link_with: lib_rkt_cmd_builtin),
  declare_dependency(link_with: lib_rkt_cmd_image, dependencies: [dep_rkt_fetch, dep_rkt_pod, dep_rkt_cli]),
  declare_dependency(link_with: lib_rkt_cmd_api, dependencies: dep_rkt_api),
  declare_dependency(link_with: lib_rkt_cmd_cri, dependencies: dep_rkt_cri),
  declare_dependency(link_with: lib_rkt_cmd_runlog, dependencies: dep_rkt_runlog),
  declare_dependency(link_with: lib_rkt_cmd_mds, dependencies: dep_rkt_mds),
  declare_dependency(link_with: lib_rkt_cmd_fetch, dependencies: [dep_rkt_fetch, dep_rkt_cli]),
  declare_dependency(link_with: lib_rkt_cmd_run, dependencies: [dep_rkt_prepare, dep_rkt_cli]),
]

# Loaded by the shell at the first use.
install_data('rkt.bash', rename: 'rkt', install_dir: get_option('datadir') / 'bash-completion/completions')

units = get_option('prefix') / 'lib/systemd/system'
foreach name : ['rkt-api.service', 'rkt-cri.service', 'rkt-gc.service', 'rkt-log-anchor.service', 'rkt-log-shutdown.service',
                'rkt-metadata.service', 'rkt-pod@.service']
  configure_file(input: name + '.in', output: name, configuration: {'bindir': get_option('prefix') / get_option('bindir')},
    install: true, install_dir: units)
endforeach
install_data('rkt-gc.timer', 'rkt-log-anchor.timer', install_dir: units)
