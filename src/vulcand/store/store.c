#include <sodium.h>

#include "base/log.h"
#include "base/notify.h"
#include "etcd-client/cache/prefix_cache.h"
#include "vulcand/store/engine.h"

/* A request of the API fails after these times if etcd is away. */
#define DIAL_TIMEOUT_NS    (2 * NS_PER_S)
#define REQUEST_TIMEOUT_NS (5 * NS_PER_S)

static void give(struct store *s, struct slice key, const struct key_entry *now)
{
    const struct slice value = now ? key_entry_value(now) : SLICE_EMPTY;

    s->conf.source->give(s->conf.source, slice_skip(key, strlen(s->prefix)), now ? &value : NULL);
}

/* Changes are held back until a list from etcd is complete. Requests run between its parts, and
 * must not find a frontend without its middlewares. */
static void on_changes(void *ctx, const struct prefix_change *changes, size_t n, bool more)
{
    struct store *s = ctx;

    for (size_t i = 0; i < n; i++) {
        const struct slice key = key_entry_key(changes[i].after ?: changes[i].before);

        if (s->is_loaded && (more || s->held.n))
            free(key_tree_put(&s->held, key_entry_new(key, SLICE_EMPTY)));
        else
            give(s, key, changes[i].after);
    }
    if (more)
        return;
    for (const struct key_entry *held = s->held.first; held; held = held->next)
        give(s, key_entry_key(held),
             key_tree_get(prefix_cache_keys(s->cache), key_entry_key(held)));
    key_tree_deinit(&s->held);
    s->is_loaded = true;
    s->conf.source->commit(s->conf.source);
}

static void on_state(void *ctx, enum prefix_cache_state state, const struct err *why)
{
    struct store *s = ctx;

    s->is_silent = why && why->code == ERR_DEADLINE;
    notify_problem(why ? why->msg : NULL);
    if (state == PREFIX_CACHE_CURRENT)
        log_info("store", "following the configuration in etcd", LOG_STR("prefix", s->prefix));
    else
        log_warn("store",
                 state == PREFIX_CACHE_STALE
                     ? "cannot follow etcd; the last configuration stays in force"
                     : "cannot load the configuration from etcd yet",
                 LOG_STR("error", why->msg));
    /* An empty batch is committed, to wake the modules that wait for store_is_current. */
    if (state == PREFIX_CACHE_CURRENT && s->is_loaded)
        s->conf.source->commit(s->conf.source);
}

/* Returns the prefix of the keys. For v3 the configured prefix is used as it is, while a v2 key
 * begins with exactly one slash. */
static char *prefix_of(const struct store_conf *conf)
{
    struct slice name = slice_trim(slice_str(conf->prefix), "/");

    if (conf->engine == STORE_ETCD_V3)
        return xasprintf("%s/", conf->prefix);
    if (conf->engine == STORE_MEMORY)
        return xstrdup("");
    return name.n ? xasprintf("/%.*s/", (int)name.n, (const char *)name.p) : xstrdup("/");
}

int store_new(uv_loop_t *loop, const struct store_conf *conf, struct store **ret, struct err *e)
{
    if (sodium_init() < 0)
        return err_set(e, ERR_INTERNAL, "cannot initialize libsodium");
    struct store *s = xmalloc(sizeof *s);
    int r = 0;

    *s = (struct store){.conf = *conf, .prefix = prefix_of(conf)};
    s->conf.etcd.dial_timeout_ns = DIAL_TIMEOUT_NS;
    s->conf.etcd.command_timeout_ns = REQUEST_TIMEOUT_NS;
    s->conf.etcd.waits_for_handshake = true;
    if (conf->engine == STORE_MEMORY) {
        randombytes_buf(&s->random_key, sizeof s->random_key);
        s->conf.seal_key = conf->seal_key ?: &s->random_key;
        s->memory = memory_new(loop, &s->conf);
    } else {
        cleanup_free char *file =
            conf->state_dir ? xasprintf("%s/etcd-copy", conf->state_dir) : NULL;
        const struct prefix_cache_conf cache = {.prefix = slice_str(s->prefix),
                                                .v2 = conf->engine == STORE_ETCD_V2,
                                                .file = file,
                                                .on_changes = on_changes,
                                                .on_state = on_state,
                                                .ctx = s};

        r = prefix_cache_new(loop, &conf->etcd, &cache, &s->cache, e);
    }
    if (r < 0)
        store_close(s);
    else
        *ret = s;
    return r;
}

void store_close(struct store *s)
{
    if (!s)
        return;
    if (s->memory)
        memory_close(s->memory);
    prefix_cache_close(s->cache);
    key_tree_deinit(&s->held);
    free(s->prefix);
    explicit_bzero(s, sizeof *s);
    free(s);
}

const struct model_seal_key *store_seal_key(const struct store *s)
{
    return s->conf.seal_key;
}

struct client_conf store_etcd(const struct store *s)
{
    return s->memory ? (struct client_conf){0} : s->conf.etcd;
}

const char *store_prefix(const struct store *s)
{
    return s->prefix;
}

bool store_is_current(const struct store *s)
{
    return s->memory || prefix_cache_state(s->cache) == PREFIX_CACHE_CURRENT;
}

bool store_is_silent(const struct store *s)
{
    return s->is_silent;
}

int64_t store_revision(const struct store *s)
{
    return s->cache ? prefix_cache_revision(s->cache) : 0;
}

bool store_flush(struct store *s)
{
    if (s->memory)
        memory_flush(s->memory);
    return s->memory != NULL;
}
