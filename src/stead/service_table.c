#include "stead/service_table.h"

#include <fcntl.h>
#include <stdio.h>

#include "base/file.h"
#include "wire/config/hcl.h"

#define VAULT_ADDR   "http://127.0.0.1:8200"
#define SETTINGS_MAX (1 << 20) /* bytes of vault.hcl, which people write by hand */

const char *const service_log_levels[] = {"trace", "debug", "info",  "warn",
                                          "error", "panic", "fatal", NULL};
/* The finest that etcd knows, and the coarsest that vault knows. */
enum { LEVEL_DEBUG = 1, LEVEL_ERROR = 4 };

/* ---- etcd ---- */

static void etcd_command(const struct up_conf *c, const char *data_dir,
                         const char *args[SERVICE_ARGS_MAX])
{
    const char *const words[] = {"etcd",        "--name",
                                 c->name,       "--data-dir",
                                 data_dir,      "--listen-client-urls",
                                 c->client_url, "--advertise-client-urls",
                                 c->client_url, "--listen-peer-urls",
                                 c->peer_url,   "--initial-advertise-peer-urls",
                                 c->peer_url,   "--initial-cluster",
                                 c->cluster,    "--random-cluster-token",
                                 "--log-level", service_log_levels[MAX(c->log_level, LEVEL_DEBUG)],
                                 NULL};

    static_assert(ARRAY_LEN(words) <= SERVICE_ARGS_MAX, "room for every word");
    memcpy(args, words, sizeof(words));
}

static bool is_set(const char *variable)
{
    const char *value = getenv(variable);

    return value && *value;
}

static int etcd_url(const struct up_conf *c, const char *data_dir, char **ret, struct err *e)
{
    bool has_tls =
        is_set("ETCD_CERT_FILE") || is_set("ETCD_AUTO_TLS") || is_set("ETCD_CONFIG_FILE");

    if (strncmp(c->client_url, "https:", 6) == 0 && !has_tls)
        return err_set(e, ERR_USAGE,
                       "--client-url with https:// needs a certificate: set "
                       "ETCD_CERT_FILE and ETCD_KEY_FILE, or ETCD_AUTO_TLS=true");
    *ret = xstrdup(c->client_url);
    return 0;
}

/* ---- vault ---- */

static void vault_command(const struct up_conf *c, const char *data_dir,
                          const char *args[SERVICE_ARGS_MAX])
{
    const char *const words[] = {"vault",      "server",
                                 "-config",    "vault.hcl",
                                 "-log-level", service_log_levels[MIN(c->log_level, LEVEL_ERROR)],
                                 NULL};

    memcpy(args, words, sizeof(words));
}

/* The first tcp listener of the settings, or NULL. Blocks of one name are written one behind the
 * other, or as a list. */
static const struct json *tcp_listener(const struct json *settings)
{
    const struct json *found = NULL;

    json_each (stanza, settings) {
        if (found || !slice_eq_str(stanza->key, "listener"))
            continue;
        const struct json *kinds = stanza->kind == JSON_ARR ? stanza->first : stanza;
        found = kinds && kinds->kind == JSON_OBJ ? json_get(kinds, "tcp") : NULL;
        if (found && found->kind == JSON_ARR)
            found = found->first;
    }
    return found;
}

/* true, 1 or "true", as vault reads it. */
static bool is_true(const struct json *v)
{
    return v && (v->truth || slice_eq_str(v->text, "1") || slice_eq_str(v->text, "true"));
}

static char *listener_url(const struct json *listener)
{
    struct slice address = json_get_str(listener, "address");
    const char *scheme = is_true(json_get(listener, "tls_disable")) ? "http" : "https";

    if (!address.n)
        address = SLICE_LIT("127.0.0.1:8200");
    const char *at = (const char *)address.p;
    return xasprintf("%s://%s%.*s%s", scheme, at[0] == ':' ? "0.0.0.0" : "", (int)address.n, at,
                     memchr(at, ':', address.n) ? "" : ":8200");
}

/* Once vault.hcl is there, it is what holds; the flag only went into it. */
static int vault_url(const struct up_conf *c, const char *data_dir, char **ret, struct err *e)
{
    cleanup_free char *path = xasprintf("%s/vault.hcl", data_dir);
    struct arena a;
    struct buf text;
    struct json *settings;

    buf_init(&text, SETTINGS_MAX);
    arena_init(&a, 16 * (size_t)SETTINGS_MAX);
    int r = file_read(AT_FDCWD, path, &text);
    if (r == -ENOENT) {
        *ret = xstrdup(c->vault_addr ? c->vault_addr : VAULT_ADDR);
        r = 0;
    } else if (r < 0) {
        r = err_set(e, r, "read '%s'", path);
    } else if ((r = hcl_parse(&a, buf_slice(&text), &settings, e)) < 0) {
        r = err_wrap(e, ERR_CONFIG, "%s", path);
    } else {
        const struct json *listener = tcp_listener(settings);
        *ret = listener ? listener_url(listener) : xstrdup(VAULT_ADDR);
        if (c->vault_addr && strcmp(c->vault_addr, *ret) != 0)
            fprintf(stderr, "stead: --vault-addr has no effect: '%s' says %s, change it there\n",
                    path, *ret);
    }
    arena_deinit(&a);
    buf_deinit(&text);
    return r;
}

/* Settings are made once and then the operator's own: TLS, another address, whatever is wanted. */
static int vault_prepare(const struct up_conf *c, const char *data_dir, struct err *e)
{
    cleanup_free char *path = xasprintf("%s/vault.hcl", data_dir);
    const char *addr = c->vault_addr ? c->vault_addr : VAULT_ADDR;
    const char *place = strstr(addr, "://");
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0)
        return errno == EEXIST ? 0 : err_set(e, -errno, "write '%s'", path);
    cleanup_free char *whole = realpath(data_dir, NULL);
    int n = dprintf(
        fd,
        "# Made by stead up at its first start, and left alone since: change what you like.\n"
        "# For other machines: tls_cert_file and tls_key_file instead of tls_disable.\n\n"
        "storage \"file\" {\n  path = \"%s/data\"\n}\n\n"
        "listener \"tcp\" {\n  address     = \"%s\"\n  tls_disable = true\n}\n\n"
        "ui = true\n\ndisable_mlock = true # keys are locked into memory in any case\n",
        whole ? whole : data_dir, place ? place + 3 : addr);
    if (close(fd) < 0 || n < 0)
        return err_set(e, -errno, "write '%s'", path);
    return 0;
}

/* ---- the table ---- */

const struct service_row service_table[SERVICES] = {
    {"etcd", etcd_command, etcd_url, "give another --client-url",
     "the key-value store, for any etcd v3 client",
     "stead etcdctl --endpoints=%s put greeting hello", NULL},
    {"vault", vault_command, vault_url,
     "give another --vault-addr, or change vault.hcl once it is there",
     "the secrets server, for any Vault client", "VAULT_ADDR=%s stead vault operator init",
     vault_prepare, .runs_in_data_dir = true},
};
