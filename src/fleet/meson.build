# Sources of stead-fleet; the program itself is made in bin/.
fleet_deps = [dep_cli, dep_etcd_client, dep_kube, dep_tar, dep_tpm, dep_zlib, dep_secretbox, dep_sodium, dep_systemd]
lib_fleet = static_library('fleet_core',
  'access.c', 'api.c', 'ca.c', 'cert.c', 'etcd.c', 'fleet.c', 'found.c', 'host.c', 'https.c', 'identity.c',
  'kubernetes.c', 'kubernetes_api.c',
  'membership.c', 'merge.c', 'plan.c', 'quorum.c', 'reconcile.c', 'registry.c', 'report.c', 'report_gather.c',
  'roster.c', 'routes.c', 'service.c', 'service_table.c', 'standalone.c', 'text.c', 'token.c', 'unit.c', 'vault.c',
  'attestation.c', 'prover.c', 'trust.c',
  'admission.c', 'firmware.c', 'release.c', 'release_source.c', 'rollout.c', 'rollout_server.c', 'slot.c', 'updater.c',
  'report_reach.c', 'status.c', 'status_checks.c', 'status_look.c', 'status_print.c',
  'pods.c', 'usage.c', 'usage_file.c',
  'guard.c', 'reboots.c', 'seal_key.c', 'vulcand.c',
  'archive.c', 'backup_timer.c', 'restore.c', 'root_token.c', 'snapshot.c',
  include_directories: inc, dependencies: fleet_deps)
dep_fleet = declare_dependency(link_with: [lib_fleet, lib_web], dependencies: fleet_deps)
fleet_sources = files(
  'agent.c',
  'agent_attest.c',
  'agent_check.c',
  'agent_http.c',
  'agent_metrics.c',
  'cmd_backup.c',
  'cmd_doctor.c',
  'cmd_guard.c',
  'cmd_init.c',
  'cmd_join.c',
  'cmd_leave.c',
  'cmd_ready.c',
  'cmd_remove.c',
  'cmd_repair.c',
  'cmd_rotate_ca.c',
  'cmd_status.c',
  'cmd_restore.c',
  'cmd_token.c',
  'cmd_trust.c',
  'cmd_trust_admit.c',
  'cmd_trust_apply.c',
  'cmd_trust_check.c',
  'cmd_trust_learn.c',
  'cmd_unseal.c',
  'cmd_update.c',
  'cmd_update_daemon.c',
  'cmd_update_start.c',
  'cmd_update_status.c',
  'cmd_upgrade.c',
  'doctor_machine.c',
  'doctor_network.c',
  'main.c',
  'policy_file.c',
  'web.c',
  'web_routes.c',
)
ui_files = files('ui/api.js', 'ui/etcd.js', 'ui/index.html', 'ui/key.js', 'ui/keys.js', 'ui/live.js', 'ui/machine.js', 'ui/main.js',
  'ui/overview.js', 'ui/plot.js')
fleet_sources += custom_target(input: ui_files + web_files, output: 'ui_files.c', capture: true,
  command: [embed, 'fleet_ui_files', '@INPUT@'])
foreach name : ['admission', 'attestation', 'merge', 'quorum', 'rollout', 'roster', 'seal_key', 'status', 'updater', 'usage']
  unit_tests += [['fleet', 'fleet_' + name, files('test_' + name + '.c'), dep_fleet]]
endforeach
foreach name : ['archive', 'attestation', 'merge', 'release', 'roster', 'seal_key', 'usage']
  fuzz_targets += [['fleet', 'fleet_' + name, files('fuzz_' + name + '.c'), dep_fleet]]
endforeach
