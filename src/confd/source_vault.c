/* Vault: a key is a path, read and listed downwards. A secret with the one field "value" is that
 * text; any other is its JSON, and each field a key below it. */
#include "confd/source_internal.h"

#include <signal.h>

#include "base/log.h"
#include "template/paths.h"
#include "vault-client/vault.h"

#define MEMORY_MAX ((size_t)256 << 20) /* of one key and all below it */
#define DEEP_MAX   64                  /* folders in folders */

/* The reading of one key of the settings. */
struct round {
    struct vault *v;
    struct arena a;
    struct keys *fresh;
    struct err *e;
    struct vault_mount mount;
    const char *endpoint; /* of kv version 2, if the key names one */
};

/* The signals that end confd are blocked until its loop takes them. */
static bool is_signalled(void *ctx)
{
    sigset_t set;

    return sigpending(&set) == 0 && (sigismember(&set, SIGINT) || sigismember(&set, SIGTERM));
}

static int open_vault(struct source *s, void **ret, struct err *e)
{
    const struct conf *c = s->conf;
    const struct vault_conf conf = {.address = c->nodes[0],
                                    .ca_cert = c->client_ca,
                                    .client_cert = c->client_cert,
                                    .client_key = c->client_key,
                                    .insecure = c->client_insecure,
                                    .type = c->auth_type,
                                    .mount = c->path,
                                    .token = c->auth_token,
                                    .jwt = strcmp(c->auth_type, "jwt") == 0 ? c->auth_token : NULL,
                                    .username = c->username,
                                    .password = c->password,
                                    .role_id = c->role_id,
                                    .secret_id = c->secret_id,
                                    .app_id = c->app_id,
                                    .user_id = c->user_id,
                                    .gives_up = is_signalled};
    struct vault *v;

    log_printf(LOG_INFO, "Vault authentication backend set to %s", c->auth_type);
    int r = vault_open(&conf, &v, e);
    *ret = r < 0 ? NULL : v;
    return r;
}

/* The token may have been revoked, or have had only a few uses. */
static void reset_vault(void *state)
{
    vault_check_login(state);
}

static void close_vault(void *state)
{
    vault_close(state);
}

/*
 * What is read.
 */

static void put(struct round *rd, struct slice key, struct slice value)
{
    keys_put(rd->fresh, key, value, 0, 0);
}

static void flatten(struct round *rd, struct slice key, struct json *v, int deep,
                    enum log_level level)
{
    if (v->kind == JSON_STR) {
        put(rd, key, v->text);
        return;
    }
    if (v->kind != JSON_OBJ || deep > DEEP_MAX) {
        log_printf(level, "%.*s is neither text nor a map and is left out", (int)key.n,
                   (const char *)key.p);
        return;
    }
    json_each (it, v)
        flatten(rd, path_join(&rd->a, key, it->key), it, deep + 1, level);
}

static bool is_one_value(const struct json *data)
{
    const struct json *value = json_get(data, "value");

    return data->n == 1 && value && value->kind == JSON_STR;
}

/* As Go's json.Marshal writes it, which escapes <, > and &. */
static void put_json(struct round *rd, struct slice key, struct json *data)
{
    cleanup_buf struct buf text = {.max = MEMORY_MAX};
    struct json_writer w;

    json_sort(data);
    json_write_init(&w, &text, JSON_HTML);
    json_write_tree(&w, data);
    if (json_write_finish(&w) < 0)
        rd->a.failed = true;
    else
        put(rd, key, buf_slice(&text));
    buf_wipe(&text);
}

static void take_secret(struct round *rd, struct slice key, struct json *data)
{
    if (is_one_value(data)) {
        put(rd, key, json_get_str(data, "value"));
        return;
    }
    put_json(rd, key, data);
    flatten(rd, key, data, 0, LOG_WARN);
}

/* Upstream's confd knows no versions. Templates for it name the endpoint "data" in their keys, and
 * find the members "data" and "metadata" of the response below the key and in its JSON. */
static void take_envelope(struct round *rd, struct slice key, struct json *envelope,
                          const struct json *fields)
{
    flatten(rd, key, envelope, 0, LOG_DEBUG);
    if (is_one_value(fields))
        return;
    json_each (it, fields)
        if (!json_get_slice(envelope, it->key))
            json_set(envelope, it->key, json_clone(&rd->a, it));
    put_json(rd, key, envelope);
}

/* name: below the mount and the endpoint. 1, also if its latest version is deleted; 0: Vault says
 * that there is no such secret. */
static int read_secret(struct round *rd, struct slice key, struct slice name)
{
    const char *endpoint = rd->endpoint ?: "data";
    const char *path = vault_path_join(&rd->a, &rd->mount, endpoint, name);
    const bool enveloped = rd->mount.versioned && strcmp(endpoint, "data") == 0;
    struct json *response;
    int r = vault_ask(rd->v, &rd->a, "GET", path, NULL, &response, rd->e);

    if (r < 0)
        return r == ERR_NOT_FOUND ? json_get(response, "data") != NULL : r;
    struct json *data = json_get(response, "data");
    struct json *fields = enveloped ? json_get(data, "data") : data;
    if (!fields || fields->kind != JSON_OBJ)
        return err_say(rd->e, ERR_MALFORMED, "the response to %s holds no secret", path);
    take_secret(rd, key, fields);
    if (enveloped && rd->endpoint)
        take_envelope(rd, key, data, fields);
    return 1;
}

static int list_folder(struct round *rd, struct slice name, struct json **ret)
{
    return vault_list(rd->v, &rd->a, vault_path_join(&rd->a, &rd->mount, "metadata", name), NULL,
                      ret, rd->e);
}

/* Reads all that a list names. The name of a folder ends with a slash. */
static int walk(struct round *rd, struct slice key, struct slice name, const struct json *list,
                int deep)
{
    if (deep > DEEP_MAX)
        return err_say(rd->e, ERR_LIMIT, "Vault has more than %d folders in each other at %.*s",
                       DEEP_MAX, (int)key.n, (const char *)key.p);
    json_each (it, list) {
        const struct slice its_key = path_join(&rd->a, key, it->text);
        const struct slice its_name = path_join(&rd->a, name, it->text);
        const bool folder = it->text.n && it->text.p[it->text.n - 1] == '/';
        struct json *below = NULL;
        int r = folder ? list_folder(rd, its_name, &below) : read_secret(rd, its_key, its_name);
        if (r == 0 && below)
            r = walk(rd, its_key, its_name, below, deep + 1);
        if (r < 0)
            return r;
    }
    return 0;
}

/* A key of the settings may be a secret, a folder, both or neither. */
static int read_key(struct round *rd, struct slice key, const char *path)
{
    const struct vault_kv_path p = vault_path_split(&rd->mount, slice_str(path), true);
    struct json *list;

    rd->endpoint = p.endpoint;
    int r = p.name.n ? read_secret(rd, key, p.name) : 0;
    if (r < 0)
        return r;
    const bool found = r || keys_get(rd->fresh, key); /* or it is a field of an earlier secret */
    r = list_folder(rd, p.name, &list);
    if (r == 0)
        return walk(rd, key, p.name, list, 0);
    if (r == ERR_UNIMPLEMENTED || (found && r == ERR_CONFIG))
        return 0; /* the engine has no folder there */
    if (r != ERR_NOT_TRUSTED)
        return r;
    /* Many policies allow reading a secret and no listing. But the token may have ended, too. */
    if (found && vault_token_is_valid(rd->v, &rd->a, path))
        return 0;
    return err_wrap(
        rd->e, r,
        found ? "cannot list %s"
              : "%s is no secret, and cannot be listed (the token needs the capability \"list\")",
        path);
}

static int read_wish(void *state, struct slice wish, struct keys *fresh, struct err *e)
{
    struct round rd = {.v = state, .fresh = fresh, .e = e};

    arena_init(&rd.a, MEMORY_MAX);
    const char *path = vault_path_clean(&rd.a, wish);
    /* This fails only when Vault cannot serve at all, and then the other wishes are not tried. */
    int r = vault_find_mount(rd.v, &rd.a, path, NULL, &rd.mount, e);
    if (r == 0 && read_key(&rd, wish, path) < 0)
        r = WISH_FAILED;
    if (r == 0 && arena_failed(&rd.a)) {
        err_set(e, ERR_LIMIT, "Vault has more below %.*s than fits in %zu MiB", (int)wish.n,
                (const char *)wish.p, MEMORY_MAX >> 20);
        r = WISH_FAILED;
    }
    arena_reset_wipe(&rd.a);
    arena_deinit(&rd.a);
    return r;
}

const struct source_ops source_vault = {.name = "vault",
                                        .open = open_vault,
                                        .close = close_vault,
                                        .reset = reset_vault,
                                        .read_wish = read_wish};
