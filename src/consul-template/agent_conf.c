#include "consul-template/agent_conf.h"

#include "base/clock.h"
#include "base/log.h"
#include "consul-template/conf_item.h"
#include "consul-template/conf_value.h"
#include "consul-template/proxy/conf_read.h"
#include "wire/http/http.h"

#define METHOD "auto_auth.method."
#define SINK   "auto_auth.sink."

struct reader {
    struct conf *c;
    struct opt_set *set;
    struct sink *sink; /* whose block is being read */
    struct err *e;
};

static int read_member(struct reader *r, const char *prefix, const struct json *v);

/* Generated configurations often spell out a default as "" or 0. */
static bool is_unset(const struct json *v)
{
    return (v->kind == JSON_STR && !v->text.n) ||
           (v->kind == JSON_NUM && slice_eq_str(v->text, "0"));
}

static int read_block(struct reader *r, const char *prefix, const struct json *v)
{
    int failure = conf_is_block(v) ? 0 : conf_wrong(v, "a block", r->e);

    conf_each_block (one, v)
        json_each (it, one)
            if (failure == 0)
                failure = read_member(r, prefix, it);
    return failure;
}

/* `sink "file" {...}` or `sink {type = "file" ...}`: the block with the settings, and the type. */
static const struct json *unlabel(const struct json *v, struct slice *ret_type)
{
    const bool labelled = v->kind == JSON_OBJ && v->n == 1 && conf_is_block(v->first);

    *ret_type = labelled ? v->first->key : json_get_str(v, "type");
    return labelled ? v->first : v;
}

/*
 * Settings that are more than a flag by another name.
 */

static int read_method(struct reader *r, const struct json *v)
{
    static const char *const types[] = {"approle",    "aws",  "cert",      "jwt",
                                        "kubernetes", "ldap", "token_file"};
    struct slice type;
    const struct json *block = unlabel(v, &type);

    if (*r->c->auth_method)
        return err_say(r->e, ERR_CONFIG, "line %u: auto_auth has one method only", v->line);
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (slice_eq_str(type, types[i])) {
            opt_set_value(r->set, "vault-auth-method", types[i], OPT_FROM_FILE, r->e);
            r->c->remove_jwt = slice_eq_str(type, "jwt");
            r->c->remove_password = slice_eq_str(type, "ldap");
            return read_block(r, METHOD, block);
        }
    return err_say(r->e, ERR_CONFIG,
                   "line %u: method: expected the type approle, aws, cert, jwt, kubernetes, ldap "
                   "or token_file",
                   v->line);
}

static int read_aws_type(struct reader *r, const struct json *v)
{
    if (strcmp(r->c->auth_method, "aws") == 0)
        return slice_eq_str(v->text, "iam") ? 0 : conf_wrong(v, "iam", r->e);
    log_printf(LOG_WARN, "line %u: only the method aws has config.type; it is ignored", v->line);
    return 0;
}

static int read_mount(struct reader *r, const struct json *v)
{
    struct json mount = *v;

    if (is_unset(v))
        return 0;
    mount.text = slice_trim(v->text, "/");
    if (!slice_starts(mount.text, SLICE_LIT("auth/")))
        return conf_wrong(v, "a path below auth/", r->e);
    mount.text = slice_skip(mount.text, strlen("auth/"));
    return conf_set(r->c, r->set, "vault-auth-mount", &mount, r->e);
}

static int read_sink(struct reader *r, const struct json *v)
{
    struct slice type;
    const struct json *block = unlabel(v, &type);

    if (!slice_eq_str(type, "file"))
        return err_say(r->e, ERR_CONFIG, "line %u: sink: expected the type file", v->line);
    r->sink = arena_alloc(&r->c->arena, sizeof *r->sink);
    if (!r->sink)
        return err_say(r->e, ERR_LIMIT, "too many sinks");
    *r->sink = (struct sink){.next = r->c->sinks, .mode = 0640, .uid = -1, .gid = -1};
    r->c->sinks = r->sink;
    int failure = read_block(r, SINK, block);
    if (failure == 0 && (!r->sink->path || !*r->sink->path))
        return err_say(r->e, ERR_CONFIG, "line %u: sink: config.path is missing", v->line);
    return failure;
}

static int read_sinks(struct reader *r, const struct json *v)
{
    return json_get(v, "type") ? read_sink(r, v) : read_block(r, "auto_auth.", v);
}

static int read_sink_path(struct reader *r, const struct json *v)
{
    return conf_store(r->c, CONF_TEXT, &r->sink->path, v, r->e);
}

static int read_sink_mode(struct reader *r, const struct json *v)
{
    return conf_store(r->c, CONF_MODE, &r->sink->mode, v, r->e);
}

static int read_sink_owner(struct reader *r, const struct json *v)
{
    return conf_store(r->c, CONF_ID, &r->sink->uid, v, r->e);
}

static int read_sink_group(struct reader *r, const struct json *v)
{
    return conf_store(r->c, CONF_ID, &r->sink->gid, v, r->e);
}

static int read_reauth(struct reader *r, const struct json *v)
{
    return conf_store(r->c, CONF_TRUTH, &r->c->reauth, v, r->e);
}

static int read_follows(struct reader *r, const struct json *v)
{
    return conf_store(r->c, CONF_TRUTH, &r->c->remove_follows_symlinks, v, r->e);
}

static int read_sink_wrap(struct reader *r, const struct json *v)
{
    return conf_store(r->c, CONF_DURATION, &r->sink->wrap_ns, v, r->e);
}

static int read_template(struct reader *r, const struct json *v)
{
    return conf_item_read(r->c, v, NULL, r->e);
}

static int read_variables(struct reader *r, const struct json *v)
{
    /* Other names do not pass the shell that starts the child. */
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";

    if (v->kind != JSON_OBJ)
        return conf_wrong(v, "a name and a block", r->e);
    json_each (it, v) {
        const char *name = arena_dup(&r->c->arena, it->key.p, it->key.n);
        if (!name || *name <= '9' || slice_trim(it->key, letters).n)
            return conf_wrong(it, "a name of letters, digits and _", r->e);
        int failure = conf_item_read(r->c, it, name, r->e);
        if (failure < 0)
            return failure;
    }
    return 0;
}

static int read_skip_verify(struct reader *r, const struct json *v)
{
    if (v->kind == JSON_STR && !v->text.n)
        return 0;
    int failure = conf_set(r->c, r->set, "vault-ssl-verify", v, r->e);
    if (opt_source_of(r->set, "vault-ssl-verify") == OPT_FROM_FILE)
        r->c->vault_verify = !r->c->vault_verify;
    return failure;
}

/* 0 is the default, and -1 none. */
static int read_retries(struct reader *r, const struct json *v)
{
    int64_t n = 0;
    int failure = conf_store(r->c, CONF_NUMBER, &n, v, r->e);

    if (n)
        r->c->vault_attempts = (uint64_t)MAX(n, 0) + 1;
    return failure;
}

void agent_conf_set_log_format(const struct conf *c)
{
    const char *flag = c->log.format_flag,
               *name = flag && *flag ? flag : getenv("VAULT_LOG_FORMAT");
    const bool json = name && *name ? strcasecmp(name, "json") == 0 : c->log.json;

    log_setup(log_get_level(), json ? LOG_JSON : LOG_CONSUL_TEMPLATE, STDERR_FILENO);
}

static int read_log_format(struct reader *r, const struct json *v)
{
    r->c->log.json = http_token_is(v->text, "json");
    agent_conf_set_log_format(r->c);
    return 0;
}

static int read_restart(struct reader *r, const struct json *v)
{
    r->c->child_stays = slice_eq_str(v->text, "never");
    return r->c->child_stays || slice_eq_str(v->text, "always")
               ? 0
               : conf_wrong(v, "always or never", r->e);
}

/* The proxy needs these two apart from those of the method cert, which set the same options. */
static int read_client_cert(struct reader *r, const struct json *v)
{
    return conf_store(r->c, CONF_TEXT, &r->c->proxy.client_cert, v, r->e)
               ?: conf_set(r->c, r->set, "vault-ssl-cert", v, r->e);
}

static int read_client_key(struct reader *r, const struct json *v)
{
    return conf_store(r->c, CONF_TEXT, &r->c->proxy.client_key, v, r->e)
               ?: conf_set(r->c, r->set, "vault-ssl-key", v, r->e);
}

static int read_listener(struct reader *r, const struct json *v)
{
    return proxy_conf_read_listener(r->c, v, r->e);
}

static int read_api_proxy(struct reader *r, const struct json *v)
{
    return proxy_conf_read_api_proxy(r->c, v, r->e);
}

static int read_cache(struct reader *r, const struct json *v)
{
    return proxy_conf_read_cache(r->c, v, r->e);
}

/*
 * All settings. One that has nothing but its name was read with its block.
 */

#define NO_ENCRYPTION  "tokens are not encrypted here"
#define ONE_CONNECTION "there is one connection to Vault"
#define KEEPS_IDLE     "idle connections to Vault are kept for a while"
static const struct setting {
    const char *name;
    const char *option; /* the flag of consul-template that it is */
    int (*read)(struct reader *r, const struct json *v);
    const char *idle;    /* why it has no effect */
    const char *refused; /* why the agent does not start with it */
} settings[] = {
    {"pid_file", "pid-file"},
    {"exit_after_auth", "once"},
    {"log_level", "log-level"},
    {"log_file", "log-file"},
    {"log_rotate_bytes", "log-rotate-bytes"},
    {"log_rotate_duration", "log-rotate-duration"},
    {"log_rotate_max_files", "log-rotate-max-files"},
    {"log_format", .read = read_log_format},
    {"vault.address", "vault-addr"},
    {"vault.namespace", "vault-namespace"},
    {"vault.ca_cert", "vault-ssl-ca-cert"},
    {"vault.ca_path", "vault-ssl-ca-path"},
    {"vault.client_cert", .read = read_client_cert},
    {"vault.client_key", .read = read_client_key},
    {"vault.tls_server_name", "vault-ssl-server-name"},
    {"vault.tls_skip_verify", .read = read_skip_verify},
    {"vault.retry.num_retries", .read = read_retries},
    {"auto_auth.method", .read = read_method},
    {METHOD "type"},
    {METHOD "mount_path", .read = read_mount},
    {METHOD "namespace", "vault-namespace"},
    {METHOD "min_backoff", "vault-retry-backoff"},
    {METHOD "max_backoff", "vault-retry-max-backoff"},
    {METHOD "exit_on_err", "err-on-failed-login"},
    {METHOD "wrap_ttl", .refused = "give the sink a wrap_ttl instead"},
    {METHOD "config.role_id_file_path", "vault-role-id-file"},
    {METHOD "config.secret_id_file_path", "vault-secret-id-file"},
    {METHOD "config.remove_secret_id_file_after_reading", "vault-remove-secret-id-file"},
    {METHOD "config.secret_id_response_wrapping_path", "vault-secret-id-wrapping-path"},
    {METHOD "config.role", "vault-role-id"},
    {METHOD "config.path", "vault-jwt-file"},
    {METHOD "config.token_path", "vault-jwt-file"},
    {METHOD "config.remove_jwt_after_reading", "vault-remove-jwt-file"},
    {METHOD "config.remove_jwt_follows_symlinks", .read = read_follows},
    {METHOD "config.jwt_read_period", .idle = "the file is read at each login"},
    {METHOD "config.username", "vault-username"},
    {METHOD "config.password_file_path", "vault-password-file"},
    {METHOD "config.remove_password_after_reading", "vault-remove-password-file"},
    {METHOD "config.remove_password_follows_symlinks", .read = read_follows},
    {METHOD "config.password_read_period", .idle = "the file is read at each login"},
    {METHOD "config.type", .read = read_aws_type},
    {METHOD "config.region", "vault-aws-region"},
    {METHOD "config.header_value", "vault-aws-header-value"},
    {METHOD "config.access_key", "vault-aws-access-key"},
    {METHOD "config.secret_key", "vault-aws-secret-key"},
    {METHOD "config.session_token", "vault-aws-session-token"},
    {METHOD "config.credential_poll_interval", .idle = "credentials are found at each login"},
    {METHOD "config.name", "vault-role-id"},
    {METHOD "config.ca_cert", "vault-ssl-ca-cert"},
    {METHOD "config.client_cert", "vault-ssl-cert"},
    {METHOD "config.client_key", "vault-ssl-key"},
    {METHOD "config.reload", .idle = "the files are read for each connection"},
    {METHOD "config.token_file_path", "vault-agent-token-file"},
    {"auto_auth.enable_reauth_on_new_credentials", .read = read_reauth},
    {"auto_auth.sink", .read = read_sink},
    {"auto_auth.sinks", .read = read_sinks},
    {SINK "type"},
    {SINK "config.path", .read = read_sink_path},
    {SINK "config.mode", .read = read_sink_mode},
    {SINK "config.owner", .read = read_sink_owner},
    {SINK "config.group", .read = read_sink_group},
    {SINK "wrap_ttl", .read = read_sink_wrap},
    {SINK "dh_type", .refused = NO_ENCRYPTION},
    {SINK "dh_path", .refused = NO_ENCRYPTION},
    {"template", .read = read_template},
    {"env_template", .read = read_variables},
    {"template_config.exit_on_retry_failure", "err-on-failed-lookup"},
    {"template_config.static_secret_render_interval", "vault-default-lease-duration"},
    {"template_config.lease_renewal_threshold", "vault-lease-renewal-threshold"},
    {"template_config.max_connections_per_host", .idle = ONE_CONNECTION},
    {"exec.command", "exec"},
    {"exec.restart_on_secret_changes", .read = read_restart},
    {"exec.restart_stop_signal", "exec-kill-signal"},
    {"listener", .read = read_listener},
    {"api_proxy", .read = read_api_proxy},
    {"cache", .read = read_cache},
    {"telemetry", .idle = "every listener serves the metrics, and none are sent anywhere"},
    {"disable_idle_connections", .idle = KEEPS_IDLE},
    {"disable_keep_alives", .idle = KEEPS_IDLE},
};

static int apply(struct reader *r, const struct setting *s, const struct json *v)
{
    int failure = 0;

    if (s->refused && !is_unset(v))
        return err_say(r->e, ERR_CONFIG, "line %u: %s is not supported: %s", v->line, s->name,
                       s->refused);
    if (s->idle)
        log_printf(LOG_WARN, "line %u: %s has no effect: %s", v->line, s->name, s->idle);
    if (s->option)
        return conf_set(r->c, r->set, s->option, v, r->e);
    conf_each_block (one, v)
        if (failure == 0 && s->read && one->kind != JSON_NULL)
            failure =
                one->kind == JSON_ARR ? conf_wrong(v, "no list of lists", r->e) : s->read(r, one);
    return failure;
}

static bool is_for_templates(const char *name)
{
    static const char *const names[] = {"template", "template_config", "env_template", "exec"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

static int read_member(struct reader *r, const char *prefix, const struct json *v)
{
    cleanup_free char *name = conf_name(prefix, v);
    cleanup_free char *inner = xasprintf("%s.", name);
    const bool plain =
        !strchr(name + strlen(prefix), '.'); /* or it would pass for one in a block */

    if (r->c->proxy.is_proxy && is_for_templates(name)) {
        log_printf(LOG_WARN, "line %u: %s has no effect: only vault agent has templates", v->line,
                   name);
        return 0;
    }
    for (size_t i = 0; plain && i < ARRAY_LEN(settings); i++) {
        if (strcmp(settings[i].name, name) == 0)
            return v->kind == JSON_NULL ? 0 : apply(r, &settings[i], v);
        if (strncmp(settings[i].name, inner, strlen(inner)) == 0)
            return v->kind == JSON_NULL ? 0 : read_block(r, inner, v);
    }
    /* Upstream starts with these too, and many public examples have some. */
    log_printf(LOG_WARN, "line %u: there is no setting '%s'; it is ignored", v->line, name);
    return 0;
}

void agent_conf_init(struct conf *c, struct opt_set *set)
{
    static const char *const defaults[][2] = {
        {"log-level", "info"},
        {"reload-signal", ""},
        {"exec-kill-signal", "SIGTERM"},
        {"vault-retry-backoff", "1s"},
        {"vault-retry-max-backoff", "5m"},
        {"vault-remove-secret-id-file", "true"},
    };

    conf_init(c, set);
    c->agent = true;
    for (size_t i = 0; i < ARRAY_LEN(defaults); i++)
        opt_set_value(set, defaults[i][0], defaults[i][1], OPT_FROM_DEFAULT, NULL);
}

int agent_conf_take(struct conf *c, struct opt_set *set, struct slice text, struct err *e)
{
    struct json *root;
    int r = conf_parse(c, text, &root, e);

    return r < 0 ? r : read_block(&(struct reader){.c = c, .set = set, .e = e}, "", root);
}

static int check_auto_auth(const struct conf *c, struct err *e)
{
    const struct {
        const char *method, *name, *value;
    } needs[] = {{"approle", "role_id_file_path", c->role_id_file},
                 {"jwt", "path", c->jwt_file},
                 {"kubernetes", "role", c->role_id},
                 {"ldap", "username", c->username},
                 {"ldap", "password_file_path", c->password_file},
                 {"token_file", "token_file_path", c->token_file}};
    const bool lends = c->proxy.nlisteners && c->proxy.token_use != PROXY_TOKEN_NEVER;

    if (!*c->auth_method)
        return c->proxy.nlisteners && !lends && !c->sinks && !c->nitems && !*c->exec
                   ? 0
                   : err_say(e, ERR_CONFIG, "auto_auth with a method is missing");
    for (size_t i = 0; i < ARRAY_LEN(needs); i++)
        if (strcmp(c->auth_method, needs[i].method) == 0 && !*needs[i].value)
            return err_say(e, ERR_CONFIG, "method %s: config.%s is missing", needs[i].method,
                           needs[i].name);
    if (!c->sinks && !c->nitems && !lends)
        return err_say(
            e, ERR_CONFIG,
            "auto_auth needs a sink%s, or a listener with use_auto_auth_token in api_proxy",
            c->proxy.is_proxy ? "" : " or a template");
    return 0;
}

/* Earlier releases ignored these variables, so a wrong one is only warned of. */
static bool read_variable(struct conf *c, const char *name, enum conf_type type, void *at)
{
    const struct json v = {.kind = JSON_STR, .text = slice_str(getenv(name))};

    if (!v.text.n || conf_store(c, type, at, &v, &(struct err){0}) == 0)
        return v.text.n;
    log_printf(LOG_WARN, "%s is not valid; it is ignored", name);
    return false;
}

static void read_environment(struct conf *c, struct opt_set *set)
{
    const char *level = getenv("VAULT_LOG_LEVEL") ?: "";
    uint64_t timeout_ns = 0;
    int64_t retries = 0;

    if (read_variable(c, "VAULT_CLIENT_TIMEOUT", CONF_DURATION, &timeout_ns))
        c->vault_timeout_ms = (unsigned)MIN(timeout_ns / NS_PER_MS, (uint64_t)INT32_MAX);
    if (read_variable(c, "VAULT_MAX_RETRIES", CONF_NUMBER, &retries))
        c->vault_attempts = (uint64_t)MAX(retries, 0) + 1;
    if (*level && log_level_parse(LOG_CONSUL_TEMPLATE, level, &(enum log_level){0}) < 0)
        log_printf(LOG_WARN, "VAULT_LOG_LEVEL is not valid; it is ignored");
    else if (*level && opt_source_of(set, "log-level") <= OPT_FROM_FILE)
        opt_set_value(set, "log-level", level, OPT_FROM_ENV, NULL);
}

int agent_conf_finish(struct conf *c, struct opt_set *set, struct err *e)
{
    int r = check_auto_auth(c, e);

    if (r < 0)
        return r;
    for (size_t i = 0; i < c->nitems; i++)
        if (c->items[i].is_variable && !*c->exec)
            return err_say(e, ERR_CONFIG, "env_template needs exec with a command");
    c->auto_auth = *c->auth_method;
    if (c->once && !c->auto_auth)
        log_printf(LOG_WARN, "exit_after_auth has no effect without auto_auth");
    c->once &= c->auto_auth;
    c->reauth &= strcmp(c->auth_method, "jwt") == 0 || strcmp(c->auth_method, "ldap") == 0;
    if (strcmp(c->auth_method, "token_file") == 0)
        *c->auth_method = 0; /* no login: the token is given */
    c->template_fatal = c->lookup_fatal;
    read_environment(c, set);
    return conf_finish(c, set, e) ?: proxy_conf_finish(c, set, e);
}
