#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/duration.h"
#include "vault/core/field.h"
#include "vault/core/mount.h"
#include "vault/identity/lockout.h"
#include "vault/server/conf_internal.h"
#include "wire/config/hcl.h"

void server_conf_init(struct server_conf *c)
{
    *c = (struct server_conf){.default_ttl_s = SYSTEM_TTL_S,
                              .max_ttl_s = SYSTEM_TTL_S,
                              .audit_prefix = true,
                              .audit_creation = true,
                              .log_file = {.age_s = LOG_FILE_AGE_S}};
    for (size_t i = 0; i < LOCKOUT_METHODS; i++)
        c->lockout[i] = lockout_defaults;
    arena_init(&c->arena, 16 * CONF_FILE_MAX);
    c->warnings = json_arr(&c->arena);
    c->sanitized = json_obj(&c->arena);
}

void server_conf_deinit(struct server_conf *c)
{
    arena_deinit(&c->arena);
}

/*
 * Values. A key's place in the file goes before every complaint.
 */

int conf_bad(struct err *e, const char *file, const struct json *v, const char *expected)
{
    if (!v->line) /* of a flag or a variable */
        return err_set(e, ERR_CONFIG, "%s: expected %s", file, expected);
    return err_set(e, ERR_CONFIG, "%s: line %u: %.*s: expected %s", file, v->line, (int)v->key.n,
                   (const char *)v->key.p, expected);
}

void conf_warn(struct server_conf *c, const char *file, const struct json *v, const char *what)
{
    json_add(c->warnings, json_fmt(&c->arena, "%s: line %u: %.*s %s", file, v->line, (int)v->key.n,
                                   (const char *)v->key.p, what));
}

void conf_unserved(struct server_conf *c, struct json *said)
{
    json_add(c->warnings, said);
    if (said && !c->unserved)
        c->unserved = (const char *)said->text.p;
}

/* seconds is v without its fraction. */
static uint64_t timeout_ns(const struct json *v, int64_t seconds)
{
    cleanup_free char *text = xasprintf("%.*s", SLICE_ARG(v->text));
    uint64_t ns = seconds < 0 ? 0 : (uint64_t)MIN(seconds, (int64_t)INT32_MAX) * NS_PER_S;

    (void)duration_parse(text, &ns);
    return ns;
}

static int take_value(struct server_conf *c, const char *file, const struct conf_key *k,
                      const struct json *v, void *target, struct err *e)
{
    void *at = (char *)target + k->offset;
    struct field_value got;
    const char *why;
    static const enum field_type as[] = {[V_STR] = F_STR,
                                         [V_BOOL] = F_BOOL,
                                         [V_SECONDS] = F_SECONDS,
                                         [V_TIMEOUT] = F_SECONDS,
                                         [V_SIZE] = F_INT};

    if (k->value == V_SKIP)
        return 0;
    if (k->value == V_WARN) {
        conf_warn(c, file, v, "has no effect here");
        return 0;
    }
    if (field_convert(&c->arena, as[k->value], (struct json *)(uintptr_t)v, &got, &why) < 0)
        return conf_bad(e, file, v, why + strlen("expected "));
    if (k->value == V_STR)
        *(const char **)at = (const char *)got.str.p;
    else if (k->value == V_BOOL)
        *(bool *)at = got.num;
    else if (k->value == V_TIMEOUT)
        *(uint64_t *)at = timeout_ns(v, got.num);
    else
        *(int64_t *)at = got.num;
    return 0;
}

static const struct conf_key *key_named(const struct conf_key *keys, struct slice name)
{
    for (; keys->name; keys++)
        if (slice_eq_str(name, keys->name))
            return keys;
    return NULL;
}

int conf_take_keys(struct server_conf *c, const char *file, const struct conf_key *keys,
                   const struct json *obj, void *target, struct err *e)
{
    int r = 0;

    json_each (v, obj) {
        const struct conf_key *k = key_named(keys, v->key);
        if (!k)
            json_add(c->warnings, json_fmt(&c->arena, "%s: line %u: unknown key '%.*s'", file,
                                           v->line, (int)v->key.n, (const char *)v->key.p));
        else
            r = take_value(c, file, k, v, target, e);
        if (r < 0)
            return r;
    }
    return 0;
}

/*
 * Stanzas.
 */

#define R(field) offsetof(struct lockout_rules, field)
static const struct conf_key lockout_keys[] = {
    {"lockout_threshold", V_SIZE, R(threshold)},
    {"lockout_duration", V_SECONDS, R(duration_s)},
    {"lockout_counter_reset", V_SECONDS, R(reset_s)},
    {"disable_lockout", V_BOOL, R(disabled)},
    {NULL, V_SKIP, 0},
};

static int take_rules(struct server_conf *c, const char *file, const struct json *kind,
                      struct lockout_rules *rules, struct err *e)
{
    int r = conf_take_keys(c, file, lockout_keys, kind, rules, e);

    if (r == 0 && (rules->threshold < 0 || rules->duration_s < 0 || rules->reset_s < 0))
        r = conf_bad(e, file, kind, "numbers and times that are not negative");
    if (!rules->threshold)
        rules->threshold = lockout_defaults.threshold;
    if (!rules->duration_s)
        rules->duration_s = lockout_defaults.duration_s;
    if (!rules->reset_s)
        rules->reset_s = lockout_defaults.reset_s;
    return r;
}

/* What was said of the method itself stays, in whichever order and files they stand. */
static void take_unsaid(struct lockout_rules *to, const struct lockout_rules *all, unsigned said)
{
    for (size_t k = 0; lockout_keys[k].name; k++) {
        size_t at = lockout_keys[k].offset;
        size_t n = lockout_keys[k].value == V_BOOL ? sizeof(bool) : sizeof(int64_t);
        if (!(said & 1u << k))
            memcpy((char *)to + at, (const char *)all + at, n);
    }
}

static int take_lockout_of_all(struct server_conf *c, const char *file, const struct json *kind,
                               struct err *e)
{
    struct lockout_rules rules = lockout_defaults;
    int r = take_rules(c, file, kind, &rules, e);

    for (size_t i = 0; i < LOCKOUT_METHODS; i++)
        take_unsaid(&c->lockout[i], &rules, c->lockout_said[i]);
    return r;
}

static int take_lockout(struct server_conf *c, const char *file, const struct json *kind,
                        struct err *e)
{
    if (slice_eq_str(kind->key, "all"))
        return take_lockout_of_all(c, file, kind, e);
    for (size_t i = 0; i < LOCKOUT_METHODS; i++) {
        if (!slice_eq_str(kind->key, lockout_methods[i]))
            continue;
        for (size_t k = 0; lockout_keys[k].name; k++)
            c->lockout_said[i] |= json_get(kind, lockout_keys[k].name) ? 1u << k : 0;
        return take_rules(c, file, kind, &c->lockout[i], e);
    }
    return conf_bad(e, file, kind, "user_lockout \"all\", \"userpass\", \"approle\" or \"ldap\"");
}

/* "storage" and "listener" hold one or more objects by type, whichever way they were written. */
static int each_kind(struct server_conf *c, const char *file, const struct json *stanza,
                     int (*take)(struct server_conf *, const char *, const struct json *,
                                 struct err *),
                     struct err *e)
{
    int r = 0;

    if (stanza->kind == JSON_ARR) {
        json_each (item, stanza)
            if (r == 0)
                r = each_kind(c, file, item, take, e);
        return r;
    }
    if (stanza->kind != JSON_OBJ || !stanza->n)
        return conf_bad(e, file, stanza, "a block with a type, as in: listener \"tcp\" { ... }");
    json_each (kind, stanza) {
        if (kind->kind == JSON_ARR) {
            json_each (item, kind) {
                item->key = kind->key;
                if (r == 0)
                    r = take(c, file, item, e);
            }
        } else if (r == 0) {
            r = take(c, file, kind, e);
        }
    }
    return r;
}

#define C(field) offsetof(struct server_conf, field)
static const struct conf_key top_keys[] = {
    {"default_lease_ttl", V_SECONDS, C(default_ttl_s)},
    {"max_lease_ttl", V_SECONDS, C(max_ttl_s)},
    {"ui", V_BOOL, C(ui)},
    {"disable_mlock", V_BOOL, C(disable_mlock)},
    {"raw_storage_endpoint", V_BOOL, C(raw_endpoint)},
    {"introspection_endpoint", V_BOOL, C(introspection)},
    {"enable_response_header_hostname", V_BOOL, C(hostname_header)},
    {"enable_response_header_raft_node_id", V_BOOL, C(node_id_header)},
    {"log_level", V_STR, C(log_level)},
    {"log_format", V_STR, C(log_format)},
    {"pid_file", V_STR, C(pid_file)},
    {"api_addr", V_STR, C(api_addr)},
    {"cluster_addr", V_STR, C(cluster_addr)},
    {"cluster_name", V_STR, C(cluster_name)},
    {"reported_version", V_STR, C(reported_version)},
    {"storage", V_SKIP, 0},
    {"backend", V_SKIP, 0},
    {"listener", V_SKIP, 0},
    {"telemetry", V_SKIP, 0},
    {"ha_storage", V_WARN, 0},
    {"ha_backend", V_WARN, 0},
    {"seal", V_SKIP, 0},
    {"service_registration", V_SKIP, 0},
    {"plugin_directory", V_WARN, 0},
    {"log_file", V_STR, C(log_file.path)},
    {"log_rotate_bytes", V_SIZE, C(log_file.bytes)},
    {"log_rotate_duration", V_SECONDS, C(log_file.age_s)},
    {"log_rotate_max_files", V_SIZE, C(log_file.files)},
    {"default_max_request_duration", V_TIMEOUT, C(request_ns)},
    {"cache_size", V_SKIP, 0},
    {"disable_cache", V_WARN, 0},
    {"disable_clustering", V_BOOL, C(no_clustering)},
    {"disable_sealwrap", V_SKIP, 0},
    {"disable_performance_standby", V_BOOL, C(no_standby_reads)},
    {"disable_standby_reads", V_BOOL, C(no_standby_reads)},
    {"user_lockout", V_SKIP, 0},
    {"allow_audit_log_prefixing", V_BOOL, C(audit_prefix)},
    {"unsafe_allow_api_audit_creation", V_BOOL, C(audit_creation)},
    {"exportable_tokens", V_BOOL, C(exportable_tokens)},
    {"deny_slash_in_templated_path", V_BOOL, C(deny_slash)},
    {"deny_slash_in_templated_paths", V_BOOL, C(deny_slash)},
    {"entropy", V_WARN, 0},
    {"hsm", V_WARN, 0},
    {"kms", V_WARN, 0},
    {"administrative_namespace_path", V_WARN, 0},
    {"cloud", V_WARN, 0},
    {"cluster_cipher_suites", V_WARN, 0},
    {"detect_deadlocks", V_WARN, 0},
    {"disable_indexing", V_WARN, 0},
    {"disable_printable_check", V_WARN, 0},
    {"disable_sentinel_trace", V_WARN, 0},
    {"enable_post_unseal_trace", V_WARN, 0},
    {"enable_unauthenticated_access", V_WARN, 0},
    {"experiments", V_WARN, 0},
    {"imprecise_lease_role_tracking", V_WARN, 0},
    {"license_path", V_WARN, 0},
    {"log_requests_level", V_WARN, 0},
    {"observations", V_WARN, 0},
    {"plugin_file_permissions", V_WARN, 0},
    {"plugin_file_uid", V_WARN, 0},
    {"post_unseal_trace_directory", V_WARN, 0},
    {"remove_irrevocable_lease_after", V_WARN, 0},
    {NULL, V_SKIP, 0},
};

/* Metrics are always kept for Prometheus, without the host's name, and are sent nowhere. */
static void take_telemetry(struct server_conf *c, const char *file, const struct json *stanza)
{
    json_each (v, stanza) {
        if (stanza->kind == JSON_ARR)
            take_telemetry(c, file, v);
        else if (!slice_eq_str(v->key, "prometheus_retention_time") &&
                 !slice_eq_str(v->key, "disable_hostname"))
            conf_warn(c, file, v, "has no effect here");
    }
}

/* Earlier releases ignored the block, so a mistake in it stops no server. */
static void take_registration(struct server_conf *c, const char *file, const struct json *stanza)
{
    struct err e = {0};

    if (each_kind(c, file, stanza, conf_take_registration, &e) == 0)
        return;
    cleanup_free char *why = xasprintf("has no effect here: %s", e.msg);
    conf_warn(c, file, stanza, why);
}

/* OpenBao enables a device for the block, while Vault and earlier releases start without one. */
static int take_audit(struct server_conf *c, const char *file, const struct json *v)
{
    conf_warn(c, file, v,
              "blocks are not supported and audit nothing: remove this one, and run 'vault audit "
              "enable'");
    if (arena_failed(&c->arena))
        return -ENOMEM;
    c->audit_warning = (const char *)c->warnings->last->text.p;
    return 0;
}

int server_conf_parse(struct server_conf *c, const char *name, struct slice text, struct err *e)
{
    struct json *tree;
    void *copy = arena_dup(&c->arena, text.p, text.n);
    int r = copy ? hcl_parse(&c->arena, slice_of(copy, text.n), &tree, e) : -ENOMEM;

    if (r < 0)
        return err_wrap(e, r, "%s", name);
    c->wants_hsm |= json_get(tree, "hsm") || json_get(tree, "kms");
    r = conf_take_keys(c, name, top_keys, tree, c, e);
    json_each (v, tree) {
        if (r == 0 && (slice_eq_str(v->key, "storage") || slice_eq_str(v->key, "backend")))
            r = each_kind(c, name, v, conf_take_storage, e);
        else if (r == 0 && slice_eq_str(v->key, "listener"))
            r = each_kind(c, name, v, conf_take_listener, e);
        else if (r == 0 && slice_eq_str(v->key, "user_lockout"))
            r = each_kind(c, name, v, take_lockout, e);
        else if (r == 0 && slice_eq_str(v->key, "seal"))
            r = each_kind(c, name, v, conf_take_seal, e);
        else if (r == 0 && slice_eq_str(v->key, "telemetry"))
            take_telemetry(c, name, v);
        else if (r == 0 && slice_eq_str(v->key, "service_registration"))
            take_registration(c, name, v);
        else if (r == 0 && slice_eq_str(v->key, "audit") && v->n)
            r = take_audit(c, name, v);
    }
    return r;
}

/*
 * Flags and variables.
 */

int server_conf_set(struct server_conf *c, const char *source, const char *key, const char *value,
                    struct err *e)
{
    const struct conf_key *k = key_named(top_keys, slice_str(key));
    const struct json *v = json_fmt(&c->arena, "%s", value);

    assert(k && k->value < V_SKIP);
    return v ? take_value(c, source, k, v, c, e) : err_set(e, ERR_LIMIT, "%s is too large", source);
}

int server_conf_environment(struct server_conf *c, struct err *e)
{
    static const struct {
        const char *name, *key; /* key NULL: it has no effect */
    } variables[] = {
        {"VAULT_REDIRECT_ADDR", "api_addr"}, /* the older name of the next */
        {"VAULT_API_ADDR", "api_addr"},           {"VAULT_CLUSTER_ADDR", "cluster_addr"},
        {"VAULT_LOG_LEVEL", "log_level"},         {"VAULT_LOG_FORMAT", "log_format"},
        {"VAULT_DISABLE_MLOCK", "disable_mlock"}, {"VAULT_UI", "ui"},
        {"VAULT_LEASE_REVOCATION_WORKERS"},       {"VAULT_ENABLE_RATE_LIMIT_AUDIT_LOGGING"},
    };
    int r = 0;

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(variables); i++) {
        const char *name = variables[i].name, *value = getenv(name);
        if (value && *value && variables[i].key)
            r = server_conf_set(c, name, variables[i].key, value, e);
        else if (value && *value)
            json_add(c->warnings, json_fmt(&c->arena, "%s has no effect here", name));
    }
    if (r == 0)
        r = conf_storage_environment(c, e);
    return r < 0 ? r : conf_seal_environment(c, e);
}

/*
 * Files.
 */

static int read_text(const char *path, struct buf *b, struct err *e)
{
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n;

    buf_init(b, CONF_FILE_MAX);
    if (fd < 0)
        return err_set(e, -errno, "open '%s'", path);
    do {
        if (buf_reserve(b, 4096) < 0)
            return err_set(e, ERR_CONFIG, "'%s' is larger than %d bytes", path, CONF_FILE_MAX);
        n = read(fd, b->p + b->n, 4096);
        b->n += n > 0 ? (size_t)n : 0;
    } while (n > 0);
    return n < 0 ? err_set(e, -errno, "read '%s'", path) : 0;
}

static int read_file(struct server_conf *c, const char *path, struct err *e)
{
    cleanup_buf struct buf text;
    int r = read_text(path, &text, e);

    return r < 0 ? r : server_conf_parse(c, path, buf_slice(&text), e);
}

static int take_migration_block(struct server_conf *c, const char *path, const struct json *tree,
                                const char *name, struct err *e)
{
    const struct json *stanza = json_get(tree, name);
    int r = stanza ? each_kind(c, path, stanza, conf_take_storage, e) : 0;

    if (r == 0 && !c->storage_path && !server_conf_is_etcd(c))
        return err_set(e, ERR_CONFIG, "%s: expected a block %s \"file\", \"raft\" or \"etcd\"",
                       path, name);
    if (r == 0)
        r = conf_storage_environment(c, e);
    return r < 0 ? r : conf_storage_check(c, e);
}

int server_conf_read_migration(struct server_conf *source, struct server_conf *destination,
                               const char *path, struct err *e)
{
    cleanup_buf struct buf text;
    struct json *tree = NULL;
    int r = read_text(path, &text, e);

    if (r < 0)
        return r;
    void *copy = arena_dup(&source->arena, text.p, text.n);
    r = copy ? hcl_parse(&source->arena, slice_of(copy, text.n), &tree, e) : -ENOMEM;
    if (r < 0)
        return err_wrap(e, r, "%s", path);
    r = take_migration_block(source, path, tree, "storage_source", e);
    return r < 0 ? r : take_migration_block(destination, path, tree, "storage_destination", e);
}

static int is_settings(const struct dirent *d)
{
    const char *dot = strrchr(d->d_name, '.');

    return dot && (!strcmp(dot, ".hcl") || !strcmp(dot, ".json"));
}

int server_conf_read(struct server_conf *c, const char *path, struct err *e)
{
    struct dirent **found;
    struct stat st;
    int r = 0;

    if (stat(path, &st) < 0)
        return err_set(e, -errno, "configuration '%s'", path);
    if (!S_ISDIR(st.st_mode))
        return read_file(c, path, e);
    int n = scandir(path, &found, is_settings, alphasort);
    if (n < 0)
        return err_set(e, -errno, "read directory '%s'", path);
    for (int i = 0; i < n; i++) {
        cleanup_free char *file = xasprintf("%s/%s", path, found[i]->d_name);
        if (r == 0)
            r = read_file(c, file, e);
        free(found[i]);
    }
    free(found);
    return r;
}

static void sanitize(struct server_conf *c)
{
    struct arena *a = &c->arena;
    struct json *o = c->sanitized, *listeners = json_arr(a), *storage = json_obj(a);

    json_set_cstr(o, "api_addr", json_cstr(a, c->api_addr ? c->api_addr : ""));
    json_set_cstr(o, "cluster_addr", json_cstr(a, c->cluster_addr ? c->cluster_addr : ""));
    json_set_cstr(o, "cluster_name", json_cstr(a, c->cluster_name ? c->cluster_name : ""));
    json_set_cstr(o, "default_lease_ttl", json_i64(a, c->default_ttl_s));
    json_set_cstr(o, "max_lease_ttl", json_i64(a, c->max_ttl_s));
    json_set_cstr(o, "disable_mlock", json_bool(a, c->disable_mlock));
    json_set_cstr(o, "enable_ui", json_bool(a, c->ui));
    json_set_cstr(o, "log_level", json_cstr(a, c->log_level ? c->log_level : ""));
    json_set_cstr(o, "log_format", json_cstr(a, c->log_format ? c->log_format : ""));
    json_set_cstr(o, "pid_file", json_cstr(a, c->pid_file ? c->pid_file : ""));
    json_set_cstr(o, "raw_storage_endpoint", json_bool(a, c->raw_endpoint));
    for (size_t i = 0; i < c->nlisteners; i++) {
        struct json *l = json_obj(a), *config = json_obj(a);
        json_set_cstr(config, "address",
                      c->listeners[i].path
                          ? json_cstr(a, c->listeners[i].path)
                          : json_fmt(a, "%s:%u", c->listeners[i].host, c->listeners[i].port));
        json_set_cstr(config, "tls_disable", json_bool(a, c->listeners[i].tls_disable));
        json_set_cstr(l, "config", config);
        json_set_cstr(l, "type", json_cstr(a, c->listeners[i].path ? "unix" : "tcp"));
        json_add(listeners, l);
    }
    json_set_cstr(o, "listeners", listeners);
    json_set_cstr(storage, "type", json_cstr(a, c->storage_type));
    json_set_cstr(o, "storage", storage);
    conf_seal_sanitize(c);
}

/* Whether text is three numbers with dots between them, which is what clients can parse. */
static bool is_version(const char *text)
{
    for (int part = 1; part <= 3; part++) {
        size_t digits = strspn(text, "0123456789");
        if (!digits || text[digits] != (part < 3 ? '.' : '\0'))
            return false;
        text += digits + 1;
    }
    return true;
}

int server_conf_check(struct server_conf *c, struct err *e)
{
    if (!c->storage_type)
        return err_set(e, ERR_CONFIG,
                       "no storage: say where secrets are kept, as in: storage \"file\" { path = "
                       "\"/var/lib/vault\" }");
    if (!c->nlisteners)
        return err_set(e, ERR_CONFIG,
                       "no listener: say where to listen, as in: listener \"tcp\" { address = "
                       "\"127.0.0.1:8200\" ... }");
    for (size_t i = 0; i < c->nlisteners; i++)
        c->listeners[i].request_ns = c->listeners[i].request_ns ?: c->request_ns;
    if (!c->default_ttl_s)
        c->default_ttl_s = SYSTEM_TTL_S;
    if (!c->max_ttl_s)
        c->max_ttl_s = SYSTEM_TTL_S;
    if (c->default_ttl_s < 0 || c->max_ttl_s < 0 || c->default_ttl_s > c->max_ttl_s)
        return err_set(
            e, ERR_CONFIG,
            "default_lease_ttl and max_lease_ttl must not be negative, and the default not "
            "above the maximum");
    if (c->log_file.bytes < 0 || c->log_file.age_s < 0)
        return err_set(e, ERR_CONFIG,
                       "log_rotate_bytes and log_rotate_duration must not be below zero");
    if (c->reported_version && !is_version(c->reported_version))
        return err_set(e, ERR_CONFIG, "reported_version must be a version such as \"1.14.2\"");
    if (c->wants_hsm && !c->seal.type && !c->disabled_seal.type)
        conf_unserved(
            c,
            json_fmt(&c->arena,
                     "the blocks hsm and kms are not supported: use a seal block or key shares"));
    int r = conf_storage_check(c, e);
    if (r == 0)
        r = conf_tpm_check(c, e);
    if (r < 0)
        return r;
    r = conf_expand_address(c, &c->api_addr, e);
    if (r < 0)
        return err_wrap(e, r, "api_addr");
    r = conf_expand_address(c, &c->cluster_addr, e);
    if (r < 0)
        return err_wrap(e, r, "cluster_addr");
    r = conf_check_cluster(c, e);
    if (r == 0)
        r = conf_check_advertised(c, e);
    if (r < 0)
        return r;
    if (c->log_file.path && !*c->log_file.path)
        c->log_file.path = NULL;
    if (!c->log_file.age_s)
        c->log_file.age_s = LOG_FILE_AGE_S;
    sanitize(c);
    return arena_failed(&c->arena) ? err_set(e, ERR_LIMIT, "the configuration is too large") : 0;
}
