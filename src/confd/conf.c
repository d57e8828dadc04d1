#include "confd/conf.h"

#include <strings.h>

#include "base/client_env.h"
#include "base/file.h"
#include "base/log.h"
#include "base/utf8.h"
#include "io/srv.h"
#include "wire/config/toml.h"

#define MEMORY_MAX ((size_t)8 << 20)

const struct opt conf_rows[] = {
    OPT_STR("backend", struct conf, backend, .def = "etcd",
            .help =
                "where settings come from: etcd (etcdv3 is the same), etcdv2, vault, file, env"),
    OPT_LIST("node", struct conf, nodes, .whole = true, .arg = "ADDRESS",
             .help = "a node of the backend; may be repeated"),
    OPT_STR("confdir", struct conf, confdir, .def = "/etc/confd",
            .help = "directory with conf.d and templates"),
    OPT_STR("config-file", struct conf, config_file, .def = "/etc/confd/confd.toml",
            .help = "file of settings, which override flags"),
    OPT_I64("interval", struct conf, interval_s, .def = "600", .min = 0, .max = -1,
            .unit = "seconds", .help = "time between two reads of the backend"),
    OPT_BOOL("onetime", struct conf, onetime, .help = "run once and exit"),
    OPT_BOOL("watch", struct conf, watch, .help = "act as soon as something changes"),
    OPT_BOOL("noop", struct conf, noop, .help = "change nothing, only say what would change"),
    OPT_BOOL("diff", struct conf, diff, .help = "as -noop, and show the difference"),
    OPT_BOOL("sync-only", struct conf, sync_only, .help = "run neither check_cmd nor reload_cmd"),
    OPT_BOOL("keep-stage-file", struct conf, keep_stage_file, .help = "keep staged files"),
    OPT_STR("prefix", struct conf, prefix, .def = "", .help = "put this before every key"),
    OPT_STR("log-level", struct conf, log_level, .def = "",
            .help = "debug, info, warn, error or panic"),
    OPT_STR("username", struct conf, username, .def = "",
            .help = "name to log in to etcd or Vault with"),
    OPT_STR("password", struct conf, password, .def = "",
            .help = "password to log in to etcd or Vault with"),
    OPT_BOOL("basic-auth", struct conf, basic_auth,
             .help = "log in to etcd with -username and -password"),
    OPT_STR("client-ca-keys", struct conf, client_ca, .def = "", .arg = "FILE",
            .help = "authorities that the backend's certificate is checked against"),
    OPT_STR("client-cert", struct conf, client_cert, .def = "", .arg = "FILE",
            .help = "certificate to show"),
    OPT_STR("client-key", struct conf, client_key, .def = "", .arg = "FILE",
            .help = "key of that certificate"),
    OPT_BOOL("client-insecure", struct conf, client_insecure,
             .help = "do not check the backend's certificate"),
    OPT_STR("scheme", struct conf, scheme, .def = "http",
            .help = "http or https, for nodes that are found in DNS"),
    OPT_STR("srv-domain", struct conf, srv_domain, .def = "",
            .help = "find nodes in DNS, at _BACKEND._tcp.DOMAIN."),
    OPT_STR("srv-record", struct conf, srv_record, .def = "", .help = "find nodes at this name"),
    OPT_STR("auth-type", struct conf, auth_type, .def = "",
            .help = "login to Vault: token, app-role, userpass, github, kubernetes, jwt, cert, "
                    "ldap, app-id"),
    OPT_STR("auth-token", struct conf, auth_token, .def = "", .help = "token for Vault"),
    OPT_STR("app-id", struct conf, app_id, .def = "", .help = "app id for -auth-type app-id"),
    OPT_STR("user-id", struct conf, user_id, .def = "", .help = "user id for -auth-type app-id"),
    OPT_STR("role-id", struct conf, role_id, .def = "",
            .help = "role id for app-role; role for kubernetes and jwt"),
    OPT_STR("secret-id", struct conf, secret_id, .def = "", .help = "secret id for app-role"),
    OPT_STR("path", struct conf, path, .def = "", .help = "where the method is mounted in Vault"),
    OPT_LIST("file", struct conf, files, .whole = true, .arg = "PATH",
             .help = "YAML file or directory of them, for the backend file; may be repeated"),
    OPT_STR("filter", struct conf, filter, .def = "*",
            .help = "pattern for the names of files in those directories"),
    OPT_STR("table", struct conf, table, .def = "", .hidden = true,
            .help = "for the backend dynamodb, which is not supported"),
    OPT_STR("separator", struct conf, separator, .def = "", .hidden = true,
            .help = "for the backend redis, which is not supported"),
    OPT_IGNORED("secret-keyring", .arg = "FILE", .hidden = true),
    OPT_BOOL("version", struct conf, version, .help = "print version and exit"),
    OPT_END};

/* Names in confd.toml that are not those of the flags. */
static const struct {
    const char *key, *option;
} toml_names[] = {
    {"client_cakeys", "client-ca-keys"},
    {"client_cert", "client-cert"},
    {"client_key", "client-key"},
    {"client_insecure", "client-insecure"},
    {"nodes", "node"},
    {"srv_domain", "srv-domain"},
    {"srv_record", "srv-record"},
    {"auth_token", "auth-token"},
    {"auth_type", "auth-type"},
    {"basic_auth", "basic-auth"},
    {"app_id", "app-id"},
    {"user_id", "user-id"},
    {"role_id", "role-id"},
    {"secret_id", "secret-id"},
};

static const char *option_of(const struct opt_set *set, const char *key)
{
    for (size_t i = 0; i < ARRAY_LEN(toml_names); i++)
        if (strcasecmp(key, toml_names[i].key) == 0)
            return toml_names[i].option;
    for (const struct opt *o = set->rows; o->type != OPT_TYPE_END; o++)
        if (strcasecmp(key, o->name) == 0)
            return o->name;
    return NULL;
}

static int set_text(struct opt_set *set, const char *option, const struct json *v, struct arena *a,
                    struct err *e)
{
    const char *text =
        v->kind == JSON_BOOL ? (v->truth ? "true" : "false") : arena_dup(a, v->text.p, v->text.n);

    if (v->kind == JSON_ARR || v->kind == JSON_OBJ)
        return err_say(e, ERR_CONFIG, "line %u: %s: expected a single value", v->line, option);
    if (v->kind == JSON_STR && text && strlen(text) != v->text.n)
        return err_say(e, ERR_CONFIG, "line %u: %s: expected a string without NUL", v->line,
                       option);
    return opt_set_value(set, option, text ? text : "", OPT_FROM_FLAG, e);
}

static bool is_list(const struct opt_set *set, const char *option)
{
    return opt_find(set, option)->type == OPT_TYPE_LIST;
}

/* A list of the file takes the place of what flags gave. */
static void forget_list(struct opt_set *set, const char *option)
{
    char ***list = (char ***)(void *)((char *)set->target + opt_find(set, option)->offset);

    for (char **at = *list; at && *at; at++)
        free(*at);
    free(take_ptr(list));
}

static int take_setting(struct opt_set *set, const struct json *v, struct arena *a, struct err *e)
{
    const char *key = arena_dup(a, v->key.p, v->key.n);
    const char *option = key ? option_of(set, key) : NULL;
    int r = 0;

    if (!option) {
        log_printf(LOG_WARN, "confd.toml: '%s' is no setting and has no effect", key ? key : "");
        return 0;
    }
    if (opt_given(set, option))
        log_printf(LOG_WARN, "-%s has no effect: confd.toml sets it too, and counts more", option);
    if (!is_list(set, option) || v->kind != JSON_ARR)
        return set_text(set, option, v, a, e);
    forget_list(set, option);
    json_each (it, v)
        if (r == 0)
            r = set_text(set, option, it, a, e);
    return r;
}

int conf_take(struct opt_set *set, struct slice text, struct err *e)
{
    struct json *root;
    struct arena a;

    arena_init(&a, MEMORY_MAX);
    int r = toml_parse(&a, text, &root, e);
    json_each (v, r == 0 ? root : NULL)
        if (r == 0)
            r = take_setting(set, v, &a, e);
    arena_deinit(&a);
    return r;
}

static int read_file(struct conf *c, struct opt_set *set, struct err *e)
{
    cleanup_buf struct buf text = {.max = TOML_BYTES_MAX};
    cleanup_free char *path = xstrdup(c->config_file);
    int r = file_read(AT_FDCWD, path, &text);

    if (r == -ENOENT) {
        log_printf(LOG_DEBUG, "Skipping confd config file.");
        return 0;
    }
    if (r < 0)
        return err_set(e, r, "%s", path);
    log_printf(LOG_DEBUG, "Loading %s", path);
    r = conf_take(set, utf8_unify_lines(text.p, text.n), e);
    return r < 0 ? err_wrap(e, ERR_CONFIG, "%s", path) : 0;
}

static void read_environment(struct conf *c, struct opt_set *set)
{
    const struct {
        const char *variable, *option, *now;
    } rows[] = {{"CONFD_CLIENT_CAKEYS", "client-ca-keys", c->client_ca},
                {"CONFD_CLIENT_CERT", "client-cert", c->client_cert},
                {"CONFD_CLIENT_KEY", "client-key", c->client_key}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *v = getenv(rows[i].variable);
        if (v && *v && !*rows[i].now)
            opt_set_value(set, rows[i].option, v, OPT_FROM_FLAG, NULL);
    }
}

static int take_words(struct conf *c, char **words, int n, struct err *e)
{
    for (int i = 0; i < n; i++) {
        if (strcmp(words[i], "validate") != 0)
            return err_set(e, ERR_USAGE, "'%s' is no command; validate is the only one", words[i]);
        c->validate = true;
    }
    return 0;
}

int conf_read(struct conf *c, struct opt_set *set, int argc, char **argv, struct err *e)
{
    char **words = xcalloc((size_t)argc + 1, sizeof *words);
    int n = 0;

    *c = (struct conf){0};
    opt_init(set, conf_rows, c, NULL);
    int r = opt_parse_args(set, argc, argv, false, words, &n, &c->help, e);
    if (r == 0)
        r = take_words(c, words, n, e);
    free(words);
    if (r < 0 || c->help || c->version)
        return r;
    r = read_file(c, set, e);
    if (r < 0)
        return r;
    read_environment(c, set);
    c->noop = c->noop || c->diff;
    enum log_level level = log_get_level();
    if (*c->log_level && log_level_parse(LOG_CONFD, c->log_level, &level) < 0)
        return err_set(e, ERR_CONFIG, "not a valid level: \"%s\"", c->log_level);
    log_set_level(level);
    if (c->interval_s == 0 && !c->onetime)
        log_printf(LOG_WARN, "an interval of 0 counts as 1 second");
    c->interval_s = MAX(c->interval_s, 1);
    if (opt_given(set, "secret-keyring"))
        log_printf(LOG_WARN, "-secret-keyring has no effect: keep secrets in Vault");
    return 0;
}

void conf_free(struct opt_set *set)
{
    opt_free(set);
}

/*
 * Nodes.
 */

static void add_node(struct conf *c, char *node)
{
    size_t n = 0;

    while (c->nodes && c->nodes[n])
        n++;
    c->nodes = xrealloc(c->nodes, (n + 2) * sizeof *c->nodes);
    c->nodes[n] = node;
    c->nodes[n + 1] = NULL;
}

static void drop_nodes(struct conf *c)
{
    for (char **at = c->nodes; at && *at; at++)
        free(*at);
    free(take_ptr(&c->nodes));
}

static int find_in_dns(struct conf *c, struct err *e)
{
    cleanup_free char *record =
        *c->srv_record
            ? xstrdup(c->srv_record)
            : xasprintf("_%s._tcp.%s.", strcmp(c->backend, "etcdv2") == 0 ? "etcd" : c->backend,
                        c->srv_domain);
    struct srv found[SRV_MAX];
    struct arena a;
    size_t n;

    log_printf(LOG_INFO, "SRV record set to %s", record);
    arena_init(&a, MEMORY_MAX);
    int r = srv_lookup(&a, record, found, &n, e);
    if (r == 0)
        drop_nodes(c);
    for (size_t i = 0; r == 0 && i < n; i++) {
        int len = (int)strlen(found[i].target) - 1; /* the dot */
        add_node(c, xasprintf("%s://%.*s:%u", c->scheme, len, found[i].target, found[i].port));
    }
    arena_deinit(&a);
    return r < 0 ? err_wrap(e, r, "Cannot get nodes from SRV records") : 0;
}

/* ETCDCTL_PEERS: a list with commas. */
static void take_peers(struct conf *c, const char *peers)
{
    while (*peers) {
        size_t n = strcspn(peers, ",");
        add_node(c, xasprintf("%.*s", (int)n, peers));
        peers += n + (peers[n] == ',');
    }
}

static int add_client_settings(struct conf *c, enum client_env_service service, struct err *e)
{
    const struct client_env_given given = {.service = service,
                                           .addresses = (const char *const *)c->nodes,
                                           .ca = *c->client_ca,
                                           .cert = *c->client_cert || *c->client_key,
                                           .unverified = c->client_insecure,
                                           .login = *c->username};

    return client_env_fill(&given, &c->nodes, &c->client_ca, &c->client_cert, &c->client_key, e);
}

int conf_find_nodes(struct conf *c, struct err *e)
{
    bool etcd = strncmp(c->backend, "etcd", 4) == 0;
    const char *peers = getenv("ETCDCTL_PEERS");

    if ((*c->srv_domain || *c->srv_record) && strcmp(c->backend, "env") != 0)
        return find_in_dns(c, e);
    if (!etcd && strcmp(c->backend, "vault") != 0)
        return 0;
    if (!c->nodes && etcd && peers)
        take_peers(c, peers);
    const int r = add_client_settings(c, etcd ? CLIENT_ENV_ETCD : CLIENT_ENV_VAULT, e);
    if (r < 0 || c->nodes)
        return r;
    if (etcd) {
        /* 4001 is what confd has always asked; etcd has long moved to 2379. */
        const char *scheme = *c->client_ca || *c->client_cert ? "https" : "http";
        add_node(c, xasprintf("%s://127.0.0.1:2379", scheme));
        add_node(c, xasprintf("%s://127.0.0.1:4001", scheme));
    } else {
        add_node(c, xstrdup("http://127.0.0.1:8200"));
    }
    return 0;
}
