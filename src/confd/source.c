#include "confd/source_internal.h"

#include <poll.h>

#include "base/clock.h"
#include "confd/view.h"

#define FIRST_READ_PAUSE_NS (2 * NS_PER_S) /* between tries, as upstream has it */

static const struct {
    const char *backend;
    const struct source_ops *ops;
} backends[] = {
    {"etcd", &source_etcd},   {"etcdv3", &source_etcd}, {"etcdv2", &source_etcd_v2},
    {"vault", &source_vault}, {"file", &source_file},   {"env", &source_env},
};
/* Those of upstream's confd that are not here. */
static const char *const others[] = {"consul",   "zookeeper", "redis",       "rancher",
                                     "dynamodb", "ssm",       "stackengine", NULL};

static int find_ops(const char *backend, const struct source_ops **ret, struct err *e)
{
    for (size_t i = 0; i < ARRAY_LEN(backends); i++)
        if (strcmp(backend, backends[i].backend) == 0) {
            *ret = backends[i].ops;
            return 0;
        }
    for (const char *const *at = others; *at; at++)
        if (strcmp(backend, *at) == 0)
            return err_set(e, ERR_CONFIG,
                           "backend '%s' is not there; there are etcd, vault, file and env",
                           backend);
    return err_set(e, ERR_CONFIG, "Invalid backend '%s': expected etcd, vault, file or env",
                   backend);
}

int source_open(const struct conf *c, const struct slice *wishes, size_t n,
                void (*changed)(void *ctx, struct slice key), void *ctx, struct source **ret,
                struct err *e)
{
    const struct source_ops *ops = NULL;
    int r = find_ops(c->backend, &ops, e);

    if (r < 0)
        return r;
    struct source *s = xcalloc(1, sizeof *s);
    *s = (struct source){
        .ops = ops, .conf = c, .wishes = wishes, .n = n, .changed = changed, .ctx = ctx};
    r = ops->open(s, &s->state, e);
    if (r < 0) {
        free(s);
        return r;
    }
    *ret = s;
    return 0;
}

void source_close(struct source *s)
{
    if (!s)
        return;
    s->ops->close(s->state);
    keys_deinit(&s->keys);
    keys_deinit(&s->failures);
    free(s);
}

bool source_reset(struct source *s)
{
    if (!s || !s->ops->reset)
        return false;
    s->ops->reset(s->state);
    keys_deinit(&s->keys);
    keys_deinit(&s->failures);
    *s = (struct source){
        .ops = s->ops, .state = s->state, .conf = s->conf, .changed = s->changed, .ctx = s->ctx};
    return true;
}

void source_set_wishes(struct source *s, const struct slice *wishes, size_t n)
{
    assert(!s->is_tried);
    s->wishes = wishes;
    s->n = n;
}

bool source_can_watch(const struct source *s)
{
    return s->ops->wait != NULL;
}

bool source_is_read(const struct source *s)
{
    return s && s->is_read;
}

bool source_has_failures(const struct source *s)
{
    return s->failures.n > 0;
}

int source_check(const struct source *s, const struct slice *wishes, size_t n, struct err *e)
{
    for (size_t i = 0; i < n; i++) {
        const struct keys_item *failure = keys_get(&s->failures, wishes[i]);
        if (failure)
            return err_say(e, ERR_UNAVAILABLE, "%.*s", (int)failure->value_len,
                           (const char *)keys_value(failure).p);
    }
    return 0;
}

const struct keys *source_keys(const struct source *s)
{
    return s->ops->keys ? s->ops->keys(s->state) : &s->keys;
}

bool source_by_prefix(const struct source *s)
{
    return s->ops->by_prefix;
}

static int sleep_for(uint64_t timeout_ns, int wake_fd)
{
    struct pollfd p = {.fd = wake_fd, .events = POLLIN};
    uint64_t ms = timeout_ns / NS_PER_MS + 1;

    return poll(&p, 1, timeout_ns == UINT64_MAX ? -1 : (int)MIN(ms, (uint64_t)INT32_MAX)) > 0
               ? -EINTR
               : 0;
}

static bool has_keys_of(const struct keys *k, struct slice wish)
{
    for (size_t i = keys_seek(k, wish); i < k->n && slice_starts(keys_key(k->items[i]), wish); i++)
        if (view_selects(wish, keys_key(k->items[i]), false))
            return true;
    return false;
}

/* Copies what is known of a wish, so that it need not be read again. */
static void keep_keys_of(const struct keys *k, struct slice wish, struct keys *fresh)
{
    for (size_t i = keys_seek(k, wish); i < k->n && slice_starts(keys_key(k->items[i]), wish); i++)
        if (view_selects(wish, keys_key(k->items[i]), false))
            keys_put(fresh, keys_key(k->items[i]), keys_value(k->items[i]), 0, 0);
}

/* A wish that has found nothing may be a field of a secret that another wish has failed to read. */
static void inherit_failure(struct keys *failures, struct slice wish, const struct keys *fresh)
{
    for (size_t i = 0; i < failures->n && !keys_get(failures, wish); i++)
        if (view_selects(keys_key(failures->items[i]), wish, false) && !has_keys_of(fresh, wish))
            keys_put(failures, wish, keys_value(failures->items[i]), 0, 0);
}

/* A retry leaves out the wishes that have worked: each read may make new credentials. */
static int read_wishes(struct source *s, struct keys *fresh, struct err *e)
{
    const uint64_t now = clock_mono_ns(&clock_system);
    const bool retry =
        source_has_failures(s) && now - s->read_ns < (uint64_t)s->conf->interval_s * NS_PER_S;
    struct keys failures = {0};
    int r = 0;

    for (size_t i = 0; i < s->n && r >= 0; i++) {
        if (i && slice_eq(s->wishes[i], s->wishes[i - 1]))
            continue;
        if (retry && !keys_get(&s->failures, s->wishes[i]))
            keep_keys_of(&s->keys, s->wishes[i], fresh);
        else if ((r = s->ops->read_wish(s->state, s->wishes[i], fresh, e)) == WISH_FAILED)
            keys_put(&failures, s->wishes[i], slice_str(e->msg), 0, 0);
        else
            inherit_failure(&failures, s->wishes[i], fresh);
    }
    if (r < 0) {
        keys_deinit(&failures);
        return r;
    }
    keys_replace(&s->failures, &failures, s->changed, s->ctx);
    s->read_ns = retry ? s->read_ns : now;
    return 0;
}

int source_wait(struct source *s, uint64_t timeout_ns, int wake_fd, struct err *e)
{
    struct keys fresh = {0};
    int r = 0;

    if (!s->ops->read && !s->ops->read_wish)
        return s->ops->wait(s, s->state, timeout_ns, wake_fd, e);
    if (s->is_read)
        r = s->ops->wait ? s->ops->wait(s, s->state, timeout_ns, wake_fd, e)
                         : sleep_for(timeout_ns, wake_fd);
    else if (s->is_tried)
        r = sleep_for(FIRST_READ_PAUSE_NS, wake_fd);
    s->is_tried = true;
    if (r < 0)
        return r;
    r = s->ops->read ? s->ops->read(s, s->state, &fresh, e) : read_wishes(s, &fresh, e);
    if (r < 0) {
        keys_deinit(&fresh);
        return r;
    }
    keys_replace(&s->keys, &fresh, s->changed, s->ctx);
    s->is_read = true;
    return 0;
}
