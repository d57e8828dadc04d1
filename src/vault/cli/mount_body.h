/*
 * mount_body: the flags of enabling and tuning engines and auth methods as a request body.
 */
#ifndef VAULT_CLI_MOUNT_BODY_H
#define VAULT_CLI_MOUNT_BODY_H

#include "vault/cli/cli.h"

/* {"type", "description", "config": {...}, "options": {...}, ...}; NULL after telling what is
 * wrong. */
struct json *mount_enable_body(struct cli *c, const char *type);
/* The flat object of tune: only what was given. NULL after telling. */
struct json *mount_tune_body(struct cli *c);
/* The flags -user-lockout-..., which only auth tune has. */
void mount_add_lockout(struct cli *c, struct json *body);

#define MOUNT_SETTING_ROWS                                                                         \
    CLI_HTTP_ROWS, OPT_STR("description", F(description), .help = "What it is for"),               \
        OPT_STR("default-lease-ttl", F(default_lease_ttl), .arg = "DURATION",                      \
                .help = "Default TTL of its leases; negative: the system's"),                      \
        OPT_STR("max-lease-ttl", F(max_lease_ttl), .arg = "DURATION",                              \
                .help = "Maximum TTL of its leases; negative: the system's"),                      \
        OPT_LIST("options", F(options), .arg = "K=V",                                              \
                 .help = "Options of the engine; may be repeated"),                                \
        OPT_LIST("audit-non-hmac-request-keys", F(audit_non_hmac_request_keys),                    \
                 .help = "Request fields that audit devices show in clear"),                       \
        OPT_LIST("audit-non-hmac-response-keys", F(audit_non_hmac_response_keys),                  \
                 .help = "Response fields that audit devices show in clear"),                      \
        OPT_STR("listing-visibility", F(listing_visibility),                                       \
                .help = "unauth: listed to anybody; hidden"),                                      \
        OPT_LIST("passthrough-request-headers", F(passthrough_request_headers),                    \
                 .help = "Headers given on to the plugin"),                                        \
        OPT_LIST("allowed-response-headers", F(allowed_response_headers),                          \
                 .help = "Headers the plugin may set"),                                            \
        OPT_STR("token-type", F(token_type), .help = "Type of tokens an auth method gives"),       \
        OPT_STR("plugin-version", F(plugin_version), .help = "Version of the plugin"),             \
        OPT_I64("version", F(version), .help = "Version of the kv engine: 1 or 2")

#endif
