/* What clients and a member may send, in any order. Records: who sends, a length, a message. */
#include "etcd/proxy/fanout.h"
#include "etcd/proxy/namespace.h"

#define CLIENTS 4
#define FEEDS   4096 /* more than an input has records */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct fanout_stream *streams[CLIENTS];
static struct fanout_feed *feeds[FEEDS];
static bool slow;

static void on_send(void *client, const Etcdserverpb__WatchResponse *m)
{
    assert(*(struct fanout_stream **)client && etcdserverpb__watch_response__get_packed_size(m));
}

static bool is_slow(void *client)
{
    return slow;
}

static void on_end(void *client, int status, const char *text)
{
    *(struct fanout_stream **)client = NULL;
}

static void *on_open(void *ctx, struct fanout_feed *f)
{
    Etcdserverpb__WatchCreateRequest q;
    struct fanout_feed **slot = feeds;

    while (*slot)
        slot++;
    fanout_feed_request(*slot = f, &q);
    return slot;
}

static void on_ask(void *slot)
{
    assert(*(struct fanout_feed **)slot);
}

static void on_close(void *slot)
{
    *(struct fanout_feed **)slot = NULL;
}

static void take(struct fanout *o, struct arena *a, uint8_t who, struct slice raw)
{
    struct fanout_stream **s = &streams[who % CLIENTS];
    struct fanout_feed *f = feeds[who % 8];
    Etcdserverpb__WatchCreateRequest again;
    ProtobufCMessage *m;

    slow = who & 0x20;
    if (who >> 6 == 0 && (m = pb_unpack(&etcdserverpb__watch_request__descriptor, a, raw)) &&
        namespace_enter(SLICE_LIT("p"), m, a) == 0) {
        *s = *s ?: fanout_stream_new(o, SLICE_EMPTY, s);
        fanout_stream_request(*s, (void *)m);
    } else if (who >> 6 == 1 && f &&
               (m = pb_unpack(&etcdserverpb__watch_response__descriptor, a, raw))) {
        namespace_leave(SLICE_LIT("p"), m);
        fanout_feed_answer(f, (void *)m);
    } else if (who >> 6 == 2 && f) {
        fanout_feed_request(f, &again);
    } else if (who >> 6 == 3 && *s) {
        fanout_stream_writable(*s);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct fanout_ops ops = {on_send, is_slow, on_end, on_open, on_ask, on_close};
    struct fanout *o = fanout_new(&(struct fanout_conf){.ops = &ops, .fragment_bytes = 20});
    struct slice in = slice_of(data, MIN(size, (size_t)FEEDS));
    struct arena a;

    arena_init(&a, 1u << 20);
    while (in.n >= 2 && in.p[1] <= in.n - 2) {
        take(o, &a, in.p[0], slice_of(in.p + 2, in.p[1]));
        in = slice_skip(in, 2 + (size_t)in.p[1]);
        arena_reset(&a);
    }
    for (size_t i = 0; i < CLIENTS; i++)
        fanout_stream_free(take_ptr(&streams[i]));
    fanout_free(o);
    arena_deinit(&a);
    return 0;
}
