# The vault command line. Everything but main() is a library, for the tests; bin/ makes the program.
lib_vault_cli = static_library('vault_cli',
  'api.c', 'cli.c', 'cmd_audit.c', 'cmd_audit_verify.c', 'cmd_audit_who.c', 'cmd_autopilot.c',
  'cmd_debug.c', 'cmd_diagnose.c', 'cmd_export.c', 'offline.c',
  'cmd_import.c', 'cmd_init.c', 'cmd_kv.c', 'cmd_kv_metadata.c',
  'cmd_kv_versions.c', 'cmd_lease.c', 'cmd_logical.c', 'cmd_login.c', 'cmd_migrate.c', 'cmd_misc.c', 'cmd_monitor.c', 'cmd_mount.c',
  'cmd_old.c', 'cmd_old_mount.c', 'cmd_operator.c', 'cmd_plugin.c', 'cmd_policy.c', 'cmd_raft.c', 'cmd_rekey.c',
  'cmd_root.c', 'cmd_ssh.c', 'cmd_status.c', 'cmd_token.c', 'cmd_transit.c', 'complete.c', 'dispatch.c', 'env.c', 'gotext.c',
  'gowrap.c', 'hcl_format.c', 'help.c', 'key_input.c', 'kv_path.c', 'kv_walk.c', 'kvargs.c',
  'cmd_pki.c', 'pki_checks.c', 'pki_checks_issuers.c', 'pki_health.c', 'pki_issue.c', 'pki_issuer.c',
  'login.c', 'login_mfa.c', 'login_oidc.c', 'mount_body.c', 'output.c', 'output_json.c', 'output_list.c', 'pgp_file.c',
  'prompt.c', 'secret.c', 'snapshot_inspect.c', 'shown.c', 'table.c', 'token_file.c', 'unseal_nodes.c', 'yaml.c',
  include_directories: inc, dependencies: [dep_wire, dep_crypto, dep_http_client, dep_yaml])
dep_vault_cli = declare_dependency(link_with: lib_vault_cli,
  dependencies: [dep_cli, dep_vault, dep_wire, dep_crypto, dep_http_client, dep_yaml])
vault_cli_sources = files('main.c')
unit_tests += [
  ['vault', 'vault_cli_commands', files('test_commands.c'), dep_vault_cli],
  ['vault', 'vault_cli_text', files('test_cli_text.c'), dep_vault_cli],
  ['vault', 'vault_cli_kvargs', files('test_kvargs.c'), dep_vault_cli],
]
fuzz_targets += [
  ['vault', 'vault_cli_answer', files('fuzz_answer.c'), dep_vault_cli],
  ['vault', 'vault_cli_hcl_format', files('fuzz_hcl_format.c'), dep_vault_cli],
]
install_data('completion.bash', rename: 'vault',
             install_dir: get_option('datadir') / 'bash-completion/completions')
