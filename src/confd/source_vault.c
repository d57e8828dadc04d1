/* Vault: a key is a path, read and listed downwards. A secret with the one field "value" is that
 * text; any other is its JSON, and each field a key below it. */
#include "confd/source_internal.h"

#include <signal.h>

#include "confd/paths.h"
#include "confd/say.h"
#include "ring/vault.h"

#define MEMORY_MAX ((size_t)256 << 20) /* of one round */
#define DEEP_MAX   64                  /* folders in folders */

struct round {
    struct vault *v;
    struct arena a;
    struct keys *fresh;
    struct err *e;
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

    say(SAY_INFO, "Vault authentication backend set to %s", c->auth_type);
    int r = vault_open(&conf, &v, e);
    *ret = r < 0 ? NULL : v;
    return r;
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

static void flatten(struct round *rd, struct slice key, struct json *v, int deep)
{
    if (v->kind == JSON_STR) {
        put(rd, key, v->text);
        return;
    }
    if (v->kind != JSON_OBJ || deep > DEEP_MAX) {
        say(SAY_WARNING, "%.*s is neither text nor a map and is left out", (int)key.n,
            (const char *)key.p);
        return;
    }
    json_each (it, v)
        flatten(rd, path_join(&rd->a, key, it->key), it, deep + 1);
}

static void take_secret(struct round *rd, struct slice key, struct json *data)
{
    struct json *value = json_get(data, "value");

    if (data->n == 1 && value && value->kind == JSON_STR) {
        put(rd, key, value->text);
        return;
    }
    json_sort(data);
    put(rd, key, json_text(&rd->a, data));
    json_each (it, data)
        flatten(rd, path_join(&rd->a, key, it->key), it, 1);
}

static int read_one(struct round *rd, const struct vault_mount *m, struct slice key)
{
    struct json *data;
    int r = vault_get(rd->v, &rd->a, "GET", vault_path(&rd->a, m, "data", key), &data, rd->e);

    if (r < 0 || !data)
        return r;
    struct json *inner = json_get(data, "data");
    if (m->versioned && json_get(data, "metadata"))
        data = inner;
    if (data && data->kind == JSON_OBJ)
        take_secret(rd, key, data);
    return 0;
}

/* The key, and all below it. */
static int walk(struct round *rd, const struct vault_mount *m, struct slice key, int deep)
{
    struct json *listed;
    int r = read_one(rd, m, key);

    if (r < 0 || deep > DEEP_MAX)
        return r;
    r = vault_get(rd->v, &rd->a, "LIST", vault_path(&rd->a, m, "metadata", key), &listed, rd->e);
    if (r < 0) /* what may be read but not listed ends here */
        return r == ERR_UNAVAILABLE ? r : 0;
    json_each (it, json_get(listed, "keys"))
        if (r == 0 && it->kind == JSON_STR)
            r = walk(rd, m, path_join(&rd->a, key, it->text), deep + 1);
    return r;
}

static int read_vault(struct source *s, void *state, struct keys *fresh, struct err *e)
{
    struct round rd = {.v = state, .fresh = fresh, .e = e};
    int r = 0;

    arena_init(&rd.a, MEMORY_MAX);
    for (size_t i = 0; i < s->n && r == 0; i++) {
        struct vault_mount m;
        r = vault_find_mount(state, &rd.a, s->wishes[i], &m, e);
        if (r == 0)
            r = walk(&rd, &m, s->wishes[i], 0);
    }
    if (r == 0 && arena_failed(&rd.a))
        r = err_set(e, ERR_LIMIT, "Vault has more below these keys than fits in %zu MiB",
                    MEMORY_MAX >> 20);
    arena_reset_wipe(&rd.a);
    arena_deinit(&rd.a);
    return r;
}

const struct source_ops source_vault = {
    .name = "vault", .open = open_vault, .close = close_vault, .read = read_vault};
