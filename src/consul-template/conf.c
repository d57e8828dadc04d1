#include "consul-template/conf.h"

#include <dirent.h>
#include <signal.h>
#include <strings.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "consul-template/conf_item.h"
#include "consul-template/conf_value.h"
#include "vault-client/vault.h"

#define MEMORY_MAX   ((size_t)64 << 20)
#define PAUSE_MIN_NS NS_PER_MS /* also with a backoff of 0 */

/* Settings of files whose names are not BLOCK-KEY of the flag. */
static const struct {
    const char *key, *option;
} file_names[] = {
    {"vault-address", "vault-addr"},
    {"vault-vault-agent-token-file", "vault-agent-token-file"},
    {"vault-retry-enabled", "vault-retry"},
    {"vault-ssl-enabled", "vault-ssl"},
    {"vault-k8s-auth-role-name", "vault-role-id"},
    {"vault-k8s-service-account-token", "vault-jwt"},
    {"vault-k8s-service-account-token-path", "vault-jwt-file"},
    {"vault-k8s-service-mount-path", "vault-auth-mount"},
    {"syslog-enabled", "syslog"},
    {"log-file-path", "log-file"},
    {"log-file-log-rotate-bytes", "log-rotate-bytes"},
    {"log-file-log-rotate-duration", "log-rotate-duration"},
    {"log-file-log-rotate-max-files", "log-rotate-max-files"},
    {"exec-env-whitelist", "exec-env-allowlist"},
    {"exec-env-blacklist", "exec-env-denylist"},
    {"config", NULL}, /* files name no further files */
    {"exec-command", "exec"},
    {"default-delimiters-left", "default-left-delimiter"},
    {"default-delimiters-right", "default-right-delimiter"},
};
static const char *const environment[][2] = {
    {"VAULT_ADDR", "vault-addr"},
    {"VAULT_TOKEN", "vault-token"},
    {"VAULT_NAMESPACE", "vault-namespace"},
    {"VAULT_CACERT", "vault-ssl-ca-cert"},
    {"VAULT_CACERT_BYTES", "vault-ssl-ca-cert-bytes"},
    {"VAULT_CAPATH", "vault-ssl-ca-path"},
    {"VAULT_CLIENT_CERT", "vault-ssl-cert"},
    {"VAULT_CLIENT_KEY", "vault-ssl-key"},
    {"VAULT_TLS_SERVER_NAME", "vault-ssl-server-name"},
    {"VAULT_RENEW_TOKEN", "vault-renew-token"},
    {"VAULT_UNWRAP_TOKEN", "vault-unwrap-token"},
    {"CONSUL_TEMPLATE_LOG_LEVEL", "log-level"},
    {"ETCDCTL_ENDPOINTS", "etcd-endpoints"},
    {"ETCDCTL_USER", "etcd-user"},
    {"ETCDCTL_CACERT", "etcd-cacert"},
    {"ETCDCTL_CERT", "etcd-cert"},
    {"ETCDCTL_KEY", "etcd-key"},
};
/* Blocks for what is not spoken here. */
static const char *const foreign[] = {"consul", "nomad", "deduplicate"};

int conf_signal(const char *name)
{
    if (!*name)
        return 0;
    if (strncasecmp(name, "SIG", 3) == 0)
        name += 3;
    if (strcasecmp(name, "NULL") == 0)
        return 0;
    for (int i = 1; i < SIGRTMIN; i++) {
        const char *known = sigabbrev_np(i);
        if (known && strcasecmp(known, name) == 0)
            return i;
    }
    return -EINVAL;
}

/*
 * Files.
 */

static bool is_foreign(struct slice key)
{
    for (size_t i = 0; i < ARRAY_LEN(foreign); i++)
        if (slice_eq_str(key, foreign[i]))
            return true;
    return false;
}

static const char *option_of(char *key)
{
    for (char *at = key; *at; at++)
        if (*at == '_')
            *at = '-';
    for (size_t i = 0; i < ARRAY_LEN(file_names); i++)
        if (strcmp(key, file_names[i].key) == 0)
            return file_names[i].option;
    return opt_find(&(struct opt_set){.rows = conf_rows}, key) ? key : NULL;
}

static int take(struct conf *c, struct opt_set *set, const char *block, const struct json *v,
                struct err *e);

static int take_block(struct conf *c, struct opt_set *set, const char *block, const struct json *v,
                      struct err *e)
{
    int r = 0;

    json_each (it, v)
        if (r == 0)
            r = take(c, set, block, it, e);
    return r;
}

static int take_wait(struct conf *c, struct opt_set *set, const struct json *v, struct err *e)
{
    cleanup_free char *text = conf_wait_text(v);

    return opt_set_value(set, "wait", text, OPT_FROM_FILE, e);
}

static int take(struct conf *c, struct opt_set *set, const char *block, const struct json *v,
                struct err *e)
{
    cleanup_free char *prefix = xasprintf("%s%s", block, *block ? "-" : "");
    cleanup_free char *name = conf_name(prefix, v);
    int r = 0;

    if (strcmp(name, "template") == 0)
        return conf_item_read(c, v, NULL, e);
    if (strcmp(name, "wait") == 0)
        return take_wait(c, set, v, e);
    if (is_foreign(slice_str(name))) {
        log_printf(LOG_WARN, "the block %s has no effect here", name);
        return 0;
    }
    const char *option = option_of(name);
    if (conf_is_block(v)) {
        conf_each_block (one, v)
            if (r == 0)
                r = take_block(c, set, name, one, e);
        return r;
    }
    if (!option)
        return err_set(e, ERR_CONFIG, "line %u: there is no setting '%s'", v->line, name);
    if (strcmp(name, "vault-k8s-auth-role-name") == 0 && v->text.n)
        opt_set_value(set, "vault-auth-method", "kubernetes", OPT_FROM_FILE, e);
    return conf_set(c, set, option, v, e);
}

int conf_take(struct conf *c, struct opt_set *set, struct slice text, struct err *e)
{
    struct json *root;
    int r = conf_parse(c, text, &root, e);

    return r == 0 ? take_block(c, set, "", root, e) : r;
}

static int read_file(struct conf *c, struct opt_set *set, const char *path, conf_take_fn *f,
                     struct err *e)
{
    cleanup_buf struct buf text = {.max = CONF_BYTES_MAX};
    int r = file_read(AT_FDCWD, path, &text);

    if (r < 0)
        return err_set(e, r, "%s", path);
    r = f(c, set, buf_slice(&text), e);
    return r < 0 ? err_wrap(e, ERR_CONFIG, "%s", path) : 0;
}

static int no_dots(const struct dirent *d)
{
    return d->d_name[0] != '.';
}

int conf_read_path(struct conf *c, struct opt_set *set, const char *path, conf_take_fn *f,
                   struct err *e)
{
    struct dirent **names;
    struct stat st;
    int r = 0;

    if (stat(path, &st) < 0)
        return err_set(e, ERR_CONFIG, "%s: %s", path, err_text(-errno));
    if (!S_ISDIR(st.st_mode))
        return read_file(c, set, path, f, e);
    int n = scandir(path, &names, no_dots, alphasort);
    if (n < 0)
        return err_set(e, -errno, "%s", path);
    for (int i = 0; i < n; i++) {
        cleanup_free char *file = xasprintf("%s/%s", path, names[i]->d_name);
        if (r == 0)
            r = conf_read_path(c, set, file, f, e);
        free(names[i]);
    }
    free(names);
    return r;
}

/*
 * All together.
 */

const char *conf_vault_address(const struct conf *c)
{
    if (c->vault_added.addresses)
        return c->vault_added.addresses[0];
    return *c->vault_addr ? c->vault_addr : "https://127.0.0.1:8200";
}

uint64_t conf_pause_ns(const struct conf *c, unsigned failures)
{
    const struct backoff retry = {.first = MAX(c->vault_backoff_ns, PAUSE_MIN_NS),
                                  .max = c->vault_max_backoff_ns
                                             ?: UINT64_MAX / 4, /* 0: no bound, as upstream */
                                  .factor = 2};

    return backoff_delay(&retry, failures);
}

/* It counts less than files; an agent's more. */
static int read_environment(struct conf *c, struct opt_set *set, struct err *e)
{
    const enum opt_source beats = c->agent ? OPT_FROM_FILE : OPT_FROM_DEFAULT;
    const char *skip = getenv("VAULT_SKIP_VERIFY");
    int r = 0;

    for (size_t i = 0; i < ARRAY_LEN(environment); i++) {
        const char *v = getenv(environment[i][0]);
        if (v && *v && opt_source_of(set, environment[i][1]) <= beats)
            r = opt_set_value(set, environment[i][1], v, OPT_FROM_ENV, e);
        if (r < 0)
            return err_wrap(e, r, "%s", environment[i][0]);
    }
    if (skip && *skip && opt_source_of(set, "vault-ssl-verify") <= beats) {
        r = opt_set_value(set, "vault-ssl-verify", skip, OPT_FROM_ENV, e);
        c->vault_verify = !c->vault_verify;
    }
    return r < 0 ? err_wrap(e, r, "VAULT_SKIP_VERIFY") : 0;
}

static int check(const struct conf *c, struct err *e)
{
    const char *const signals[] = {c->kill_signal, c->reload_signal, c->exec_kill_signal,
                                   c->exec_reload_signal};
    const double threshold = strtod(c->vault_threshold, NULL);
    enum log_level level = log_get_level();

    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        if (conf_signal(signals[i]) < 0)
            return err_set(e, ERR_CONFIG, "there is no signal '%s'", signals[i]);
    if (*c->log_level && log_level_parse(LOG_CONSUL_TEMPLATE, c->log_level, &level) < 0)
        return err_set(e, ERR_CONFIG, "log level '%s': expected trace, debug, info, warn or err",
                       c->log_level);
    log_set_level(level);
    if (!(threshold > 0 && threshold <= 1))
        return err_set(e, ERR_CONFIG, "lease_renewal_threshold: expected a part of 1, as 0.9");
    return *c->auth_method ? vault_check_method(c->auth_method, e) : 0;
}

static int read_client_settings(struct conf *c, struct err *e)
{
    const char *const named[] = {c->vault_addr, NULL};
    const struct client_env_given given = {.service = CLIENT_ENV_VAULT,
                                           .addresses = *c->vault_addr ? named : NULL,
                                           .ca = *c->ca_cert || *c->ca_path || *c->ca_bytes,
                                           .cert = *c->cert || *c->key};

    return client_env_read(&given, &c->vault_added, e);
}

int conf_finish(struct conf *c, struct opt_set *set, struct err *e)
{
    int r = read_environment(c, set, e);

    if (r == 0)
        r = check(c, e);
    if (r == 0)
        r = read_client_settings(c, e);
    if (r < 0)
        return r;
    for (const struct opt *o = conf_rows; o->name; o++)
        if (o->type == OPT_TYPE_IGNORED && opt_given(set, o->name))
            log_printf(LOG_WARN, "%s has no effect here: %s", o->name, o->help);
    if (!c->exec_enabled)
        *c->exec = 0;
    if (!opt_given(set, "syslog"))
        c->log.syslog = opt_given(set, "syslog-facility") || opt_given(set, "syslog-name");
    /* Who writes the file renews the token in it. */
    if (*c->token_file && !c->agent && !opt_given(set, "vault-renew-token"))
        c->vault_renew = false;
    return c->once ? 0 : conf_wait(c->wait, &c->wait_all, e);
}

void conf_init(struct conf *c, struct opt_set *set)
{
    *c = (struct conf){0};
    arena_init(&c->arena, MEMORY_MAX);
    opt_init(set, conf_rows, c, NULL);
}

int conf_read(struct conf *c, struct opt_set *set, int argc, char **argv, struct err *e)
{
    char **words = xcalloc((size_t)argc + 1, sizeof *words);
    int n = 0;

    conf_init(c, set);
    int r = opt_parse_args(set, argc, argv, false, words, &n, &c->help, e);
    if (r == 0 && n)
        r = err_set(e, ERR_USAGE, "'%s' is no option", words[0]);
    free(words);
    for (char **at = c->templates; r == 0 && at && *at; at++)
        r = conf_item_flag(c, *at, e);
    if (r < 0 || c->help || c->version)
        return r;
    if (conf_take(c, set, slice_str(getenv("CT_LOCAL_CONFIG") ?: ""), e) < 0)
        return err_wrap(e, ERR_CONFIG, "CT_LOCAL_CONFIG");
    for (char **at = c->configs; r == 0 && at && *at; at++)
        r = conf_read_path(c, set, *at, conf_take, e);
    return r == 0 ? conf_finish(c, set, e) : r == ERR_USAGE ? ERR_CONFIG : r;
}

void conf_free(struct conf *c, struct opt_set *set)
{
    opt_free(set);
    free(c->log.format_flag);
    client_env_deinit(&c->vault_added);
    arena_deinit(&c->arena);
}
