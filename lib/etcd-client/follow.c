#include "etcd-client/follow_view.h"

#include <poll.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "etcd-client/client_internal.h"
#include "etcd-client/follow_v2.h"

/*
 *   READ ----> OPEN ----> WATCH
 *    ^  ^       | ^         |  |
 *    |  +-------+ +---------+  |      OPEN -> READ: the store is not the one that was read
 *    +-------------------------+      WATCH -> OPEN: the connection is lost; -> READ: compacted
 *
 * On the v2 API a watch is one request: READ and OPEN take turns.
 */
enum state { READ, OPEN, WATCH };

struct follow {
    struct follow_v2 *v2; /* either this, or: */
    struct client *c;
    struct client_stream *stream;
    struct view view;
    enum state state;
    bool is_read;
    uint64_t retry_ns; /* the last pause */
    uint64_t next_ns;  /* no try before */
    struct rng rng;
};

static struct follow *make(const struct follow_range *ranges, size_t n,
                           void (*changed)(void *ctx, struct slice key), void *ctx)
{
    struct follow *f = xcalloc(1, sizeof *f);

    view_init(&f->view, ranges, n);
    f->view.changed = changed;
    f->view.ctx = ctx;
    rng_seed_os(&f->rng);
    return f;
}

int follow_new(const struct client_conf *conf, const struct follow_range *ranges, size_t n,
               void (*changed)(void *ctx, struct slice key), void *ctx, struct follow **ret,
               struct err *e)
{
    *ret = make(ranges, n, changed, ctx);
    int r = client_new(conf, &(*ret)->c, e);
    if (r < 0)
        follow_free(take_ptr(ret));
    return r;
}

int follow_new_v2(const struct client_conf *conf, const struct slice *roots, size_t n,
                  void (*changed)(void *ctx, struct slice key), void *ctx, struct follow **ret,
                  struct err *e)
{
    *ret = make(&(struct follow_range){0}, 0, changed, ctx);
    int r = follow_v2_new(conf, roots, n, &(*ret)->v2, e);
    if (r < 0)
        follow_free(take_ptr(ret));
    return r;
}

void follow_free(struct follow *f)
{
    if (!f)
        return;
    client_stream_close(f->stream);
    client_free(f->c);
    follow_v2_free(f->v2);
    view_deinit(&f->view);
    free(f);
}

const struct keys *follow_keys(const struct follow *f)
{
    return &f->view.keys;
}

bool follow_is_read(const struct follow *f)
{
    return f->is_read;
}

static ProtobufCBinaryData bytes_of(const struct buf *b)
{
    return (ProtobufCBinaryData){b->n, b->p};
}

static int call_range(struct follow *f, const Etcdserverpb__RangeRequest *q,
                      Etcdserverpb__RangeResponse **ret, struct err *e)
{
    ProtobufCMessage *m;
    int r = client_call(f->c, "/etcdserverpb.KV/Range", &q->base,
                        &etcdserverpb__range_response__descriptor, true, &m, NULL, e);

    *ret = (void *)m;
    if (r == 0 && !(*ret)->header) {
        client_response_free(m);
        return err_set(e, ERR_MALFORMED, "an answer without a revision");
    }
    /* To our caller ERR_DEADLINE would say that all is well and nothing has changed. */
    return r == ERR_DEADLINE ? ERR_UNAVAILABLE : r;
}

/* One range at a revision (0: the newest, which it becomes), page by page. */
static int read_range(struct follow *f, const struct view_range *range, int64_t *revision,
                      uint64_t *cluster, struct err *e)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct buf from = {.max = SIZE_MAX};
    bool more = true;
    int r = buf_append_slice(&from, buf_slice(&range->key));

    while (r == 0 && more) {
        Etcdserverpb__RangeResponse *page;
        q.key = bytes_of(&from);
        q.range_end = bytes_of(&range->end);
        q.limit = FOLLOW_PAGE_KEYS;
        q.revision = *revision;
        r = call_range(f, &q, &page, e);
        if (r < 0)
            break;
        view_take_page(&f->view, page);
        *revision = *revision ? *revision : page->header->revision;
        *cluster = page->header->cluster_id;
        more = page->more && page->n_kvs > 0;
        if (more) {
            const ProtobufCBinaryData *last = &page->kvs[page->n_kvs - 1]->key;
            buf_clear(&from);
            buf_append(&from, last->data, last->len);
            r = buf_append_byte(&from, 0);
        }
        client_response_free(&page->base);
    }
    buf_deinit(&from);
    return r;
}

static int read_all(struct follow *f, struct err *e)
{
    int64_t revision = 0;
    uint64_t cluster = 0;
    int r = 0;

    keys_deinit(&f->view.fresh);
    for (size_t i = 0; i < f->view.n && r == 0; i++)
        r = read_range(f, &f->view.ranges[i], &revision, &cluster, e);
    if (r < 0)
        return r;
    view_finish_read(&f->view, revision, cluster);
    return 0;
}

/* Whether the store still is the one that was read. A read finds a member that can answer, too: a
 * watch alone would stay with one that has lost the others. */
static int check_store(struct follow *f, struct err *e)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *answer;

    q.key = bytes_of(&f->view.ranges[0].key);
    q.count_only = true;
    int r = call_range(f, &q, &answer, e);
    if (r < 0)
        return r;
    if (!view_knows(&f->view, answer->header))
        f->state = READ;
    client_response_free(&answer->base);
    return 0;
}

static int send_create(struct follow *f, struct view_range *range, struct err *e)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;

    create.key = bytes_of(&range->key);
    create.range_end = bytes_of(&range->end);
    create.start_revision = range->next;
    create.progress_notify = true; /* or a quiet range would fall behind a compaction */
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    q.create_request = &create;
    range->watch_id = -1;
    return client_stream_send(f->stream, &q.base, e);
}

static int open_watch(struct follow *f, struct err *e)
{
    int r = f->view.n ? check_store(f, e) : 0;

    if (r < 0 || f->state == READ)
        return r;
    r = client_stream_open(f->c, "/etcdserverpb.Watch/Watch",
                           &etcdserverpb__watch_response__descriptor, &f->stream, e);
    for (size_t i = 0; i < f->view.n && r == 0; i++)
        r = send_create(f, &f->view.ranges[i], e);
    if (r == 0)
        f->state = WATCH;
    return r;
}

/* One message, if there is any. ret_changed is set when it changed something. */
static int take_message(struct follow *f, uint64_t timeout_ns, int wake_fd, bool *ret_changed,
                        struct err *e)
{
    ProtobufCMessage *m = NULL;
    int r = client_stream_recv(f->stream, timeout_ns, wake_fd, &m, e);

    if (r == 1)
        return err_set(e, ERR_UNAVAILABLE, "the watch has ended");
    if (r < 0)
        return r;
    const Etcdserverpb__WatchResponse *answer = (void *)m;
    enum view_outcome outcome = view_take_watch(&f->view, answer);
    *ret_changed |= outcome == VIEW_CHANGED;
    f->retry_ns = 0;
    if (outcome == VIEW_STALE) {
        client_stream_close(take_ptr(&f->stream));
        f->state = READ;
    } else if (outcome == VIEW_CANCELED) {
        r = err_say(e, ERR_WATCH_CANCELED, "the server has ended the watch: %s",
                    *answer->cancel_reason ? answer->cancel_reason : "no reason given");
    }
    client_response_free(m);
    return r;
}

/* After a failure: from the beginning of the watch, later. */
static void fall_back(struct follow *f)
{
    /* With the jitter, many followers of one store do not come back at the same moment. */
    static const struct backoff retry = {.first = FOLLOW_RETRY_MIN_NS,
                                         .max = FOLLOW_RETRY_MAX_NS,
                                         .factor = 2,
                                         .jitter_percent = 50};

    client_stream_close(take_ptr(&f->stream));
    if (f->v2)
        f->state = READ;
    else if (f->state == WATCH)
        f->state = OPEN;
    f->retry_ns = backoff_next(&retry, f->retry_ns);
    f->next_ns = clock_mono_ns(&clock_system) + backoff_jitter(&retry, f->retry_ns, &f->rng);
}

/* The pause after a failure. 0, ERR_DEADLINE, -EINTR. */
static int wait_for_retry(const struct follow *f, uint64_t deadline_ns, int wake_fd)
{
    struct pollfd p = {.fd = wake_fd, .events = POLLIN};

    while (clock_mono_ns(&clock_system) < f->next_ns) {
        if (clock_mono_ns(&clock_system) >= deadline_ns)
            return ERR_DEADLINE;
        if (poll(&p, 1, client_wait_ms(MIN(f->next_ns, deadline_ns))) > 0)
            return -EINTR;
    }
    return 0;
}

static int read_anew(struct follow *f, bool *ret_changed, struct err *e)
{
    const uint64_t before = f->view.changes;
    int r = f->v2 ? follow_v2_read(f->v2, &f->view, e) : read_all(f, e);

    if (r < 0)
        return r;
    *ret_changed |= !f->is_read || f->view.changes > before;
    f->is_read = true;
    f->state = OPEN;
    return 0;
}

static int watch_v2(struct follow *f, uint64_t deadline_ns, int wake_fd, struct err *e)
{
    int r = follow_v2_watch(f->v2, deadline_ns, wake_fd, e);

    if (r == 0) {
        f->state = READ;
        f->retry_ns = 0;
    }
    return r;
}

static int step(struct follow *f, uint64_t deadline_ns, int wake_fd, bool *ret_changed,
                struct err *e)
{
    uint64_t now = clock_mono_ns(&clock_system);
    int r = wait_for_retry(f, deadline_ns, wake_fd);

    if (r < 0)
        return r;
    if (f->state == READ)
        return read_anew(f, ret_changed, e);
    if (f->v2)
        return watch_v2(f, deadline_ns, wake_fd, e);
    if (f->state == OPEN)
        return open_watch(f, e);
    /* What has arrived behind a change is taken along. */
    uint64_t timeout_ns = *ret_changed                ? 0
                          : deadline_ns == UINT64_MAX ? UINT64_MAX
                          : deadline_ns > now         ? deadline_ns - now
                                                      : 0;
    return take_message(f, timeout_ns, wake_fd, ret_changed, e);
}

int follow_wait(struct follow *f, uint64_t timeout_ns, int wake_fd, struct err *e)
{
    uint64_t now = clock_mono_ns(&clock_system);
    uint64_t deadline_ns = timeout_ns > UINT64_MAX - now ? UINT64_MAX : now + timeout_ns;
    uint64_t until_ns = 0; /* while changes are gathered */
    bool changed = false;
    int r;

    do {
        r = step(f, deadline_ns, wake_fd, &changed, e);
        if (changed && until_ns == 0)
            until_ns = clock_mono_ns(&clock_system) + FOLLOW_BATCH_NS;
    } while (r == 0 && !(changed && (f->state == OPEN || clock_mono_ns(&clock_system) > until_ns)));
    if (r < 0 && r != ERR_DEADLINE && r != -EINTR)
        fall_back(f);
    return changed ? 0 : r;
}
