#include "confd/source_internal.h"

#include "base/buf.h"
#include "base/clock.h"
#include "client/follow.h"
#include "confd/say.h"

#define DIAL_NS      (3 * NS_PER_S) /* upstream's confd waits as long for an answer */
#define KEEPALIVE_NS (10 * NS_PER_S)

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

static int open_v2(struct source *s, void **ret, struct err *e)
{
    const struct client_conf conf = client_of(s->conf);
    struct follow *follow = NULL;
    int r = follow_new_v2(&conf, s->wishes, s->n, s->changed, s->ctx, &follow, e);

    *ret = follow;
    return r;
}

static int open_etcd(struct source *s, void **ret, struct err *e)
{
    const struct client_conf conf = client_of(s->conf);
    struct follow_range *ranges = xcalloc(s->n + 1, sizeof *ranges);
    struct follow *follow = NULL;
    struct buf *ends = xcalloc(s->n + 1, sizeof *ends);

    for (size_t i = 0; i < s->n; i++)
        ranges[i] = range_of(s->wishes[i], &ends[i]);
    int r = follow_new(&conf, ranges, s->n, s->changed, s->ctx, &follow, e);
    for (size_t i = 0; i < s->n; i++)
        buf_deinit(&ends[i]);
    free(ends);
    free(ranges);
    *ret = follow;
    return r;
}

static void close_etcd(void *state)
{
    follow_free(state);
}

static int wait_etcd(struct source *s, void *state, uint64_t timeout_ns, int wake_fd, struct err *e)
{
    int r = follow_wait(state, timeout_ns, wake_fd, e);

    if (r == 0 && !s->is_read && s->n && !follow_keys(state)->n &&
        strcmp(s->conf->backend, "etcd") == 0)
        say(SAY_WARNING,
            "etcd has none of the keys in its v3 API; those of v2 are read with -backend etcdv2");
    s->is_read = follow_is_read(state);
    return r;
}

static const struct keys *keys_etcd(const void *state)
{
    return follow_keys(state);
}

const struct source_ops source_etcd = {
    .name = "etcd", .open = open_etcd, .close = close_etcd, .wait = wait_etcd, .keys = keys_etcd};
const struct source_ops source_etcd_v2 = {
    .name = "etcdv2", .open = open_v2, .close = close_etcd, .wait = wait_etcd, .keys = keys_etcd};
