# Sources of stead-drill; the program itself is made in bin/.
drill_core_deps = [dep_json, dep_yaml, dep_template_regex, dep_runner]
lib_drill_core = static_library('drill_core',
  'document.c', 'experiment.c', 'fault_types.c', 'jsonpath.c', 'machines.c', 'metrics.c', 'postmortem.c', 'redact.c',
  'settings.c', 'timing.c', 'tolerance.c', 'variables.c',
  include_directories: inc, dependencies: drill_core_deps)
dep_drill_core = declare_dependency(link_with: lib_drill_core, dependencies: drill_core_deps)

drill_sources = files('activity.c', 'cmd_run.c', 'cmd_status.c', 'conf.c', 'drill.c', 'journal.c', 'load.c', 'lock.c', 'main.c',
  'provider_fault.c', 'provider_http.c', 'provider_manual.c', 'provider_process.c', 'remote.c', 'run.c')
drill_sources += custom_target(input: 'faults.sh', output: 'drill_faults_sh.c', capture: true, command: [embed, 'drill_faults_sh', '@INPUT@'])
dep_drill = [dep_drill_core, dep_etcd_client, dep_http_client, dep_vault_client, dependency('threads')]
subdir('drills')

foreach name : ['experiment', 'postmortem', 'redact', 'tolerance']
  unit_tests += [['drill', 'drill_' + name, files('test_' + name + '.c'), dep_drill_core]]
endforeach
fuzz_targets += [
  ['drill', 'drill_experiment', files('fuzz_experiment.c'), dep_drill_core],
  ['drill', 'drill_postmortem', files('fuzz_postmortem.c'), dep_drill_core],
]
