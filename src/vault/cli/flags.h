/*
 * flags: every flag of every command has its field here, and the rows that several commands share
 * are macros, so that a command's table is those macros and its own rows.
 *
 * Strings are owned by opt (opt_free). Durations stay text: the server reads them.
 */
#ifndef VAULT_CLI_FLAGS_H
#define VAULT_CLI_FLAGS_H

#include "base/opt.h"

struct cli_flags {
    /* how to reach the server */
    char *address, *agent_address, *ca_cert, *ca_path, *client_cert, *client_key, *namespace_;
    char *tls_server_name, *wrap_ttl;
    char **header, **mfa;
    bool tls_skip_verify, output_curl_string, output_policy, policy_override, disable_redirects;
    bool non_interactive;
    /* how to print */
    char *field, *format;
    bool detailed;
    /* of several commands */
    bool force, prefix, sync, local, status, init, cancel, verify, reset, migrate, accessor, self;
    char *path, *description, *method, *mode, *mount, *nonce, *type, *increment, *capability;
    char *default_lease_ttl, *max_lease_ttl;
    int64_t version, cas;
    /* secrets, auth */
    bool seal_wrap, force_no_cache, external_entropy_access;
    char *plugin_name, *plugin_version, *listing_visibility, *token_type;
    char **options, **audit_non_hmac_request_keys, **audit_non_hmac_response_keys;
    char **passthrough_request_headers, **allowed_response_headers;
    int64_t user_lockout_threshold;
    char *user_lockout_duration, *user_lockout_counter_reset_duration;
    bool user_lockout_disable;
    /* kv */
    char **versions, **remove_data, **custom_metadata, **remove_custom_metadata;
    char *delete_version_after;
    int64_t max_versions;
    bool cas_required, recursive;
    /* token */
    char *id, *display_name, *ttl, *explicit_max_ttl, *period, *role, *entity_alias;
    char **metadata, **policy;
    bool renewable, orphan, no_default_policy;
    int64_t use_limit;
    /* login */
    bool no_store, no_print, token_only, methods, method_help;
    /* operator */
    int64_t key_shares, key_threshold, recovery_shares, recovery_threshold;
    char **pgp_keys, **recovery_pgp_keys, **nodes;
    char *root_token_pgp_key, *pgp_key, *target, *otp, *decode, *start;
    bool backup, backup_delete, backup_retrieve, generate_otp, retrieve, delete_backup;
    bool recovery_token;
    char *start_time, *end_time;
    /* operator raft */
    char *leader_ca_cert, *leader_client_cert, *leader_client_key, *auto_join_scheme;
    int64_t auto_join_port, min_quorum, max_trailing_logs;
    bool retry, non_voter, cleanup_dead_servers, disable_upgrade_migration;
    char *last_contact_threshold, *dead_server_last_contact_threshold, *server_stabilization_time;
    int64_t depth;
    char *filter;
    bool details;
    /* ssh */
    char *mount_point, *strict_host_key_checking, *user_known_hosts_file, *ssh_executable;
    char *public_key_path, *private_key_path, *valid_principals;
    char *host_key_mount_point, *host_key_hostnames;
    bool no_exec;
    /* pki */
    char *issuer_name, *health_config, *return_indicator;
    bool subject_match, key_id_match, path_match, direct_sign, indirect_sign, use_names;
    bool default_disabled, list;
    /* monitor, debug */
    char *log_level, *log_format, *duration, *interval, *metrics_interval, *output, **targets;
    bool compress;
    /* audit verify, audit who */
    char *key, *by;
    /* operator import and export */
    char **configs, *tokens_file;
    bool dry_run, accept_omissions;
    char *etcd_ca_cert, *etcd_cert, *etcd_key, *etcd_user, *etcd_password_file;
};

#define F(...) struct cli_flags, __VA_ARGS__

#define CLI_HTTP_ROWS                                                                              \
    OPT_STR("address", F(address), .help = "Address of the Vault server (VAULT_ADDR)"),            \
        OPT_STR("agent-address", F(agent_address),                                                 \
                .help = "Address of the agent (VAULT_AGENT_ADDR)"),                                \
        OPT_STR("ca-cert", F(ca_cert), .arg = "FILE",                                              \
                .help = "CA certificate to verify the server by (VAULT_CACERT)"),                  \
        OPT_STR("ca-path", F(ca_path), .arg = "DIR",                                               \
                .help = "Directory of CA certificates (VAULT_CAPATH)"),                            \
        OPT_STR("client-cert", F(client_cert), .arg = "FILE",                                      \
                .help = "Certificate for TLS authentication (VAULT_CLIENT_CERT)"),                 \
        OPT_STR("client-key", F(client_key), .arg = "FILE",                                        \
                .help = "Its private key (VAULT_CLIENT_KEY)"),                                     \
        OPT_STR("namespace", F(namespace_), .help = "Namespace of the request (VAULT_NAMESPACE)"), \
        OPT_STR("ns", F(namespace_), .hidden = true, .help = "Alias of -namespace"),               \
        OPT_STR("tls-server-name", F(tls_server_name),                                             \
                .help = "Name the server's certificate must bear (VAULT_TLS_SERVER_NAME)"),        \
        OPT_BOOL("tls-skip-verify", F(tls_skip_verify),                                            \
                 .help = "Do not verify the server's certificate (VAULT_SKIP_VERIFY)"),            \
        OPT_STR("wrap-ttl", F(wrap_ttl), .arg = "DURATION",                                        \
                .help = "Wrap the response in a single-use token with that TTL (VAULT_WRAP_TTL)"), \
        OPT_LIST("mfa", F(mfa), .help = "MFA credentials, NAME[:VALUE] (VAULT_MFA)"),              \
        OPT_LIST("header", F(header), .arg = "K=V", .help = "A header to send; may be repeated"),  \
        OPT_IGNORED("unlock-key", .arg = "TEXT", .hidden = true, .help = "Without effect"),        \
        OPT_BOOL("output-curl-string", F(output_curl_string),                                      \
                 .help = "Print the equal curl command instead of sending the request"),           \
        OPT_BOOL("output-policy", F(output_policy),                                                \
                 .help = "Print the policy the request needs instead of sending it"),              \
        OPT_BOOL("policy-override", F(policy_override),                                            \
                 .help = "Override a soft-mandatory policy"),                                      \
        OPT_BOOL("disable-redirects", F(disable_redirects),                                        \
                 .help = "Do not follow a redirect (VAULT_DISABLE_REDIRECTS)"),                    \
        OPT_BOOL("non-interactive", F(non_interactive), .help = "Never ask on the terminal")

#define CLI_FIELD_ROW                                                                              \
    OPT_STR("field", F(field), .help = "Print only this field, raw; on a pipe without newline")

#define CLI_FORMAT_ROWS                                                                            \
    OPT_STR("format", F(format),                                                                   \
            .help = "table, json, yaml or pretty; read also raw (VAULT_FORMAT)"),                  \
        OPT_BOOL("detailed", F(detailed), .help = "More columns (VAULT_DETAILED)")

#define CLI_MOUNT_ROW                                                                              \
    OPT_STR("mount", F(mount), .help = "Path of the kv engine; KEY is then inside it")

#endif
