/* The health checks that look at roles, tuning and tidying, and the table of all checks. */
#include "base/clock.h"
#include "base/rfc3339.h"
#include "vault/cli/pki_health.h"
#include "wire/http/http.h"

static bool has(const struct json *list, const char *text)
{
    json_each (it, list)
        if (slice_eq_str(it->text, text))
            return true;
    return false;
}

/*
 * Roles
 */

static void check_roles(struct health *h, bool (*is_risky)(const struct json *role),
                        enum health_status status, const char *risk)
{
    const struct json *names = health_list(h, "roles");

    json_each (it, names) {
        const char *name = cli_str(h->c, it->text), *path = cli_fmt(h->c, "roles/%s", name);
        const struct json *role = health_read(h, path);

        if (role && role->n && is_risky(role) && !has(json_get(h->settings, "allowed_roles"), name))
            health_report(h, status, path, "%s", risk);
    }
    if (names && names->n && !h->findings->n)
        health_report(h, HEALTH_OK, "roles", "No role needs a change.");
}

static bool allows_localhost(const struct json *role)
{
    const struct json *domains = json_get(role, "allowed_domains");

    return json_get_bool(role, "allow_localhost", false) && domains && domains->n;
}

static bool allows_glob_wildcards(const struct json *role)
{
    json_each (domain, json_get(role, "allowed_domains"))
        if (domain->text.n && memchr(domain->text.p, '*', domain->text.n))
            return json_get_bool(role, "allow_glob_domains", false) &&
                   json_get_bool(role, "allow_wildcard_certificates", true);
    return false;
}

static bool stores(const struct json *role)
{
    return !json_get_bool(role, "no_store", false);
}

static void role_allows_localhost(struct health *h)
{
    check_roles(h, allows_localhost, HEALTH_WARNING,
                "The role allows localhost beside its allowed_domains. Set allow_localhost=false.");
}

static void role_allows_glob_wildcards(struct health *h)
{
    check_roles(h, allows_glob_wildcards, HEALTH_WARNING,
                "A glob in allowed_domains also matches wildcard names at any depth. Set "
                "allow_wildcard_certificates=false, or use two roles.");
}

static void role_no_store_false(struct health *h)
{
    const bool auto_rebuild = json_get_bool(health_read(h, "config/crl"), "auto_rebuild", false);

    check_roles(
        h, stores, auto_rebuild ? HEALTH_INFORMATIONAL : HEALTH_WARNING,
        "The role stores every certificate. If it issues very many, consider no_store=true.");
}

/*
 * Tuning
 */

static const char *tune_path(const struct health *h)
{
    return cli_fmt(h->c, "/sys/mounts/%s/tune", h->mount);
}

static void audit_visibility(struct health *h)
{
    static const char *const secret[] = {"private_key", "pem_bundle", NULL};
    static const char *const requests[] = {"csr",
                                           "certificate",
                                           "issuer_ref",
                                           "common_name",
                                           "alt_names",
                                           "other_sans",
                                           "ip_sans",
                                           "uri_sans",
                                           "ttl",
                                           "not_after",
                                           "serial_number",
                                           "key_type",
                                           "private_key_format",
                                           "managed_key_name",
                                           "managed_key_id",
                                           "ou",
                                           "organization",
                                           "country",
                                           "locality",
                                           "province",
                                           "street_address",
                                           "postal_code",
                                           "permitted_dns_domains",
                                           "policy_identifiers",
                                           "ext_key_usage_oids",
                                           NULL};
    static const char *const responses[] = {"certificate", "issuing_ca", "serial_number",
                                            "error",       "ca_chain",   NULL};
    static const struct {
        const char *setting;
        const char *const *fields;
    } lists[] = {{"audit_non_hmac_request_keys", requests},
                 {"audit_non_hmac_response_keys", responses},
                 {"audit_non_hmac_request_keys", secret},
                 {"audit_non_hmac_response_keys", secret}};
    const struct json *tune = health_read(h, tune_path(h));

    for (size_t i = 0; tune && i < ARRAY_LEN(lists); i++)
        for (const char *const *field = lists[i].fields; *field; field++) {
            const bool plain = has(json_get(tune, lists[i].setting), *field);

            if (plain != (lists[i].fields == secret) ||
                has(json_get(h->settings, "ignored_parameters"), *field))
                continue;
            health_report(h, plain ? HEALTH_WARNING : HEALTH_INFORMATIONAL, tune_path(h),
                          "The audit log %s %s, which is %s. %s %s.", plain ? "shows" : "hashes",
                          *field, plain ? "a secret" : "no secret",
                          plain ? "Take it out of" : "Add it to", lists[i].setting);
        }
    if (!h->findings->n)
        health_report(h, HEALTH_OK, tune_path(h), "The audit log hashes only secrets.");
}

static bool has_header(const struct json *tune, const char *setting, const char *name)
{
    json_each (it, json_get(tune, setting))
        if (http_token_is(it->text, name))
            return true;
    return false;
}

static void allow_if_modified_since(struct health *h)
{
    const struct json *tune = health_read(h, tune_path(h));
    const bool allowed = has_header(tune, "passthrough_request_headers", "if-modified-since") &&
                         has_header(tune, "allowed_response_headers", "last-modified");

    if (tune)
        health_report(
            h, allowed ? HEALTH_OK : HEALTH_INFORMATIONAL, tune_path(h),
            "The mount is %stuned to pass If-Modified-Since and Last-Modified, with which "
            "clients fetch only CRLs that have changed.",
            allowed ? "" : "not ");
}

static void allow_acme_headers(struct health *h)
{
    const struct json *config = health_read(h, "config/acme");
    const bool enabled = json_get_bool(config, "enabled", false);
    const struct json *tune = enabled ? health_read(h, tune_path(h)) : NULL;
    const bool allowed = has_header(tune, "allowed_response_headers", "replay-nonce") &&
                         has_header(tune, "allowed_response_headers", "link") &&
                         has_header(tune, "allowed_response_headers", "location");

    if (config && !enabled)
        health_report(h, HEALTH_NOT_APPLICABLE, "config/acme", "ACME is off.");
    if (tune)
        health_report(h, allowed ? HEALTH_OK : HEALTH_WARNING, tune_path(h),
                      "allowed_response_headers %s Replay-Nonce, Link and Location, which "
                      "HashiCorp's server needs for ACME.",
                      allowed ? "has" : "lacks some of");
}

/*
 * Tidying
 */

static bool reaches_duration(int64_t ns, const struct json *limit)
{
    return ns >= health_duration_ns(limit);
}

static bool reaches_number(int64_t n, const struct json *limit)
{
    return n >= health_number(limit);
}

static void enable_auto_tidy(struct health *h)
{
    static const char *const durations[] = {"interval_duration", "pause_duration"};
    const char *path = "config/auto-tidy";
    const struct json *config = health_read(h, path);
    const bool enabled = json_get_bool(config, "enabled", false);

    if (config && !enabled)
        health_report(h, HEALTH_INFORMATIONAL, path, "Automatic tidying is off.");
    for (size_t i = 0; enabled && i < ARRAY_LEN(durations); i++) {
        const enum health_status status = health_grade(
            h, durations[i], health_duration_ns(json_get(config, durations[i])), reaches_duration);

        if (status != HEALTH_OK)
            health_report(h, status, path, "%s is so long that tidying may fall behind.",
                          durations[i]);
    }
    if (!h->findings->n)
        health_report(h, HEALTH_OK, path, "Automatic tidying is on.");
}

static void tidy_last_run(struct health *h)
{
    const struct json *status = health_read(h, "tidy-status");
    const struct slice when = json_get_str(status, "time_finished");
    uint64_t ns = 0;

    if (when.n && rfc3339_read(when, &ns) == 0 && ns <= INT64_MAX)
        health_report(h,
                      health_grade(h, "last_run", h->now_s * (int64_t)NS_PER_S - (int64_t)ns,
                                   reaches_duration),
                      "tidy-status", "The last tidying ended at %s.", cli_str(h->c, when));
    else if (status)
        health_report(h, HEALTH_CRITICAL, "tidy-status",
                      "No tidying is known to have ended. See config/auto-tidy.");
}

static void too_many_certs(struct health *h)
{
    const struct json *serials = health_list(h, "certs");

    if (serials)
        health_report(h, health_grade(h, "count", (int64_t)serials->n, reaches_number), "certs",
                      "The number of stored certificates is %zu.", serials->n);
}

const struct health_check health_checks[] = {
    {"ca_validity_period",
     "{\"root_expiry_critical\":\"180d\",\"intermediate_expiry_critical\":\"30d\","
     "\"root_expiry_warning\":\"365d\",\"intermediate_expiry_warning\":\"60d\","
     "\"root_expiry_informational\":\"730d\",\"intermediate_expiry_informational\":\"180d\"}",
     health_ca_validity},
    {"crl_validity_period",
     "{\"crl_expiry_pct_critical\":\"95\",\"delta_crl_expiry_pct_critical\":\"95\"}",
     health_crl_validity},
    {"hardware_backed_root", "{\"enabled\":false}", health_hardware_backed_root},
    {"root_issued_leaves", "{\"certs_to_fetch\":100}", health_root_issued_leaves},
    {"role_allows_localhost", "{}", role_allows_localhost},
    {"role_allows_glob_wildcards", "{}", role_allows_glob_wildcards},
    {"role_no_store_false", "{\"allowed_roles\":[]}", role_no_store_false},
    {"audit_visibility", "{\"ignored_parameters\":[]}", audit_visibility},
    {"allow_if_modified_since", "{}", allow_if_modified_since},
    {"enable_auto_tidy",
     "{\"interval_duration_critical\":\"7d\",\"interval_duration_warning\":\"2d\","
     "\"pause_duration_critical\":\"1s\",\"pause_duration_warning\":\"200ms\"}",
     enable_auto_tidy},
    {"tidy_last_run", "{\"last_run_critical\":\"7d\",\"last_run_warning\":\"2d\"}", tidy_last_run},
    {"too_many_certs", "{\"count_critical\":250000,\"count_warning\":50000}", too_many_certs},
    {"enable_acme_issuance", "{}", health_acme_issuance},
    {"allow_acme_headers", "{}", allow_acme_headers},
    {NULL},
};
