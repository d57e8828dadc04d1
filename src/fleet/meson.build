# Sources of stead-fleet; the program itself is made in bin/.
fleet_deps = [dep_cli, dep_etcd_client, dep_kube, dep_tar, dep_tpm, dep_zlib, dep_secretbox, dep_sodium, dep_systemd]
lib_fleet = static_library('fleet_core',
  'access.c', 'client/api.c', 'ca.c', 'cert.c', 'client/etcd.c', 'fleet.c', 'found.c', 'client/host.c', 'client/https.c', 'identity.c',
  'kubernetes.c', 'kubernetes_api.c',
  'membership.c', 'core/merge.c', 'plan.c', 'core/quorum.c', 'agent/reconcile.c', 'registry.c', 'status/report.c', 'status/report_gather.c',
  'core/roster.c', 'agent/routes.c', 'service.c', 'service_table.c', 'standalone.c', 'core/text.c', 'core/token.c', 'client/unit.c',
  'client/vault.c',
  'trust/attestation.c', 'trust/prover.c', 'trust/trust.c',
  'update/admission.c', 'update/firmware.c', 'update/release.c', 'update/release_source.c', 'update/rollout.c', 'update/rollout_server.c',
  'update/slot.c', 'update/updater.c',
  'status/report_reach.c', 'status/status.c', 'status/status_checks.c', 'status/status_look.c', 'status/status_print.c',
  'status/pods.c', 'core/usage.c', 'status/usage_file.c',
  'guard.c', 'reboots.c', 'core/seal_key.c', 'vulcand.c',
  'backup/archive.c', 'backup/backup_timer.c', 'backup/restore.c', 'backup/root_token.c', 'backup/snapshot.c',
  include_directories: inc, dependencies: fleet_deps)
dep_fleet = declare_dependency(link_with: [lib_fleet, lib_web], dependencies: fleet_deps)
fleet_sources = files(
  'agent/agent.c',
  'agent/agent_attest.c',
  'agent/agent_check.c',
  'agent/agent_http.c',
  'agent/agent_metrics.c',
  'cmd/cmd_backup.c',
  'cmd/cmd_doctor.c',
  'cmd/cmd_guard.c',
  'cmd/cmd_init.c',
  'cmd/cmd_join.c',
  'cmd/cmd_leave.c',
  'cmd/cmd_ready.c',
  'cmd/cmd_remove.c',
  'cmd/cmd_repair.c',
  'cmd/cmd_rotate_ca.c',
  'cmd/cmd_status.c',
  'cmd/cmd_restore.c',
  'cmd/cmd_token.c',
  'cmd/cmd_trust.c',
  'cmd/cmd_trust_admit.c',
  'cmd/cmd_trust_apply.c',
  'cmd/cmd_trust_check.c',
  'cmd/cmd_trust_learn.c',
  'cmd/cmd_unseal.c',
  'cmd/cmd_update.c',
  'cmd/cmd_update_daemon.c',
  'cmd/cmd_update_start.c',
  'cmd/cmd_update_status.c',
  'cmd/cmd_upgrade.c',
  'status/doctor_machine.c',
  'status/doctor_network.c',
  'main.c',
  'trust/policy_file.c',
  'cmd/web.c',
  'cmd/web_routes.c',
)
ui_files = files('ui/api.js', 'ui/etcd.js', 'ui/index.html', 'ui/key.js', 'ui/keys.js', 'ui/live.js', 'ui/machine.js', 'ui/main.js',
  'ui/overview.js', 'ui/plot.js')
fleet_sources += custom_target(input: ui_files + web_files, output: 'ui_files.c', capture: true,
  command: [embed, 'fleet_ui_files', '@INPUT@'])
foreach name, dir : {'admission': 'update', 'attestation': 'trust', 'merge': 'core', 'quorum': 'core', 'rollout': 'update',
  'roster': 'core', 'seal_key': 'core', 'status': 'status', 'updater': 'update', 'usage': 'core'}
  unit_tests += [['fleet', 'fleet_' + name, files(dir / 'test_' + name + '.c'), dep_fleet]]
endforeach
foreach name, dir : {'archive': 'backup', 'attestation': 'trust', 'merge': 'core', 'release': 'update', 'roster': 'core',
  'seal_key': 'core', 'usage': 'core'}
  fuzz_targets += [['fleet', 'fleet_' + name, files(dir / 'fuzz_' + name + '.c'), dep_fleet]]
endforeach
