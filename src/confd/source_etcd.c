#include "confd/source_internal.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/log.h"
#include "etcd-client/follow.h"

#define DIAL_NS      (3 * NS_PER_S) /* upstream's confd waits as long for an answer */
#define KEEPALIVE_NS (10 * NS_PER_S)
#define RECHECK_NS   NS_PER_S /* between checks of denied keys: less than the pause of a retry */

/* "/a" stands for itself and "/a/...": everything up to "/a0", '0' being the sign after '/'. */
static struct follow_range range_of(struct slice wish, struct buf *end)
{
    buf_init(end, wish.n + 2);
    buf_append_slice(end, wish);
    if (wish.n && wish.p[wish.n - 1] == '/')
        end->p[end->n - 1]++;
    else
        buf_append_byte(end, '/' + 1);
    return (struct follow_range){wish, buf_slice(end)};
}

static struct client_conf client_of(const struct conf *c)
{
    return (struct client_conf){
        .endpoints = (const char *const *)c->nodes,
        .dial_timeout_ns = DIAL_NS,
        .command_timeout_ns = DIAL_NS,
        .keepalive_time_ns = KEEPALIVE_NS,
        .keepalive_timeout_ns = DIAL_NS,
        .user = *c->username ? c->username : NULL,
        .password = c->password,
        .cacert = *c->client_ca ? c->client_ca : NULL,
        .cert = *c->client_cert ? c->client_cert : NULL,
        .key = *c->client_key ? c->client_key : NULL,
        .insecure_skip_tls_verify = c->client_insecure,
        .require_leader = true,
    };
}

static int follow_ranges(struct source *s, const struct slice *wishes, size_t n,
                         struct follow **ret, struct err *e)
{
    const struct client_conf conf = client_of(s->conf);
    struct follow_range *ranges = xcalloc(n + 1, sizeof *ranges);
    struct buf *ends = xcalloc(n + 1, sizeof *ends);

    for (size_t i = 0; i < n; i++)
        ranges[i] = range_of(wishes[i], &ends[i]);
    int r = follow_new(&conf, ranges, n, s->changed, s->ctx, ret, e);
    for (size_t i = 0; i < n; i++)
        buf_deinit(&ends[i]);
    free(ends);
    free(ranges);
    return r;
}

/* Follows those of the wishes that are not among the denied ones. */
static int follow_wishes(struct source *s, const struct slice *wishes, size_t n,
                         const struct keys *denied, struct follow **ret, struct err *e)
{
    const struct client_conf conf = client_of(s->conf);
    cleanup_free struct slice *allowed = xcalloc(n + 1, sizeof *allowed);
    size_t used = 0;

    for (size_t i = 0; i < n; i++)
        if (!keys_get(denied, wishes[i]))
            allowed[used++] = wishes[i];
    return s->ops == &source_etcd_v2
               ? follow_new_v2(&conf, allowed, used, s->changed, s->ctx, ret, e)
               : follow_ranges(s, allowed, used, ret, e);
}

static int open_etcd(struct source *s, void **ret, struct err *e)
{
    struct follow *follow = NULL;
    int r = follow_wishes(s, s->wishes, s->n, &s->failures, &follow, e);

    *ret = follow;
    return r;
}

static void close_etcd(void *state)
{
    follow_free(state);
}

/* Reads a wish by itself, and adds it to denied if the user lacks the right. */
static int check_right(struct source *s, struct slice wish, struct keys *denied, int wake_fd,
                       struct err *e)
{
    struct follow *follow = NULL;
    int r = follow_wishes(s, &wish, 1, &(struct keys){0}, &follow, e);

    if (r == 0)
        r = follow_wait(follow, UINT64_MAX, wake_fd, e);
    follow_free(follow);
    if (r != ERR_PERMISSION_DENIED)
        return r;
    err_wrap(e, r, "%.*s", (int)wish.n, (const char *)wish.p);
    keys_put(denied, wish, slice_str(e->msg), 0, 0);
    return 0;
}

/* Checks all wishes, or only those that were denied before. 0: they are as many as before; 1: the
 * others are followed from now on, and have to be read anew; or negative. */
static int check_rights(struct source *s, bool all, int wake_fd, struct err *e)
{
    struct follow *follow = NULL;
    struct keys denied = {0};
    int r = 0;

    for (size_t i = 0; i < s->n && r == 0; i++)
        if (all || keys_get(&s->failures, s->wishes[i]))
            r = check_right(s, s->wishes[i], &denied, wake_fd, e);
    s->read_ns = clock_mono_ns(&clock_system);
    if (r == 0 && denied.n != s->failures.n)
        r = follow_wishes(s, s->wishes, s->n, &denied, &follow, e);
    if (!follow) {
        keys_deinit(&denied);
        return r;
    }
    follow_free(s->state);
    s->state = follow;
    keys_replace(&s->failures, &denied, s->changed, s->ctx);
    for (size_t i = 0; i < s->n; i++)
        s->changed(s->ctx, s->wishes[i]);
    s->is_read = false;
    return 1;
}

static int wait_follow(struct source *s, void *state, uint64_t timeout_ns, int wake_fd,
                       struct err *e)
{
    int r = follow_wait(state, timeout_ns, wake_fd, e);

    if (r == 0 && !s->is_read && s->n && !follow_keys(state)->n && !s->failures.n &&
        strcmp(s->conf->backend, "etcd") == 0)
        log_printf(
            LOG_WARN,
            "etcd has none of the keys in its v3 API; those of v2 are read with -backend etcdv2");
    s->is_read = follow_is_read(state);
    return r;
}

/* One range that is denied fails the read or the watch of all, so it is found and left out. */
static int wait_etcd(struct source *s, void *state, uint64_t timeout_ns, int wake_fd, struct err *e)
{
    struct err ignored;

    if (s->failures.n && clock_mono_ns(&clock_system) - s->read_ns > RECHECK_NS)
        check_rights(s, false, wake_fd, &ignored);
    int r = wait_follow(s, s->state, timeout_ns, wake_fd, e);
    if ((r == ERR_PERMISSION_DENIED || r == ERR_WATCH_CANCELED) &&
        check_rights(s, true, wake_fd, &ignored) == 1)
        r = wait_follow(s, s->state, timeout_ns, wake_fd, e);
    return r;
}

static const struct keys *keys_etcd(const void *state)
{
    return follow_keys(state);
}

const struct source_ops source_etcd = {
    .name = "etcd", .open = open_etcd, .close = close_etcd, .wait = wait_etcd, .keys = keys_etcd};
const struct source_ops source_etcd_v2 = {
    .name = "etcdv2", .open = open_etcd, .close = close_etcd, .wait = wait_etcd, .keys = keys_etcd};
