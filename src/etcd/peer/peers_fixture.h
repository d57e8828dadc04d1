/*
 * peers_fixture: members on one loop over loopback, each with a server and peers of its own, for
 * tests. Included after cmocka.
 */
#ifndef ETCD_PEER_PEERS_FIXTURE_H
#define ETCD_PEER_PEERS_FIXTURE_H

#include "base/clock.h"
#include "base/log.h"
#include "etcd/peer/peers.h"
#include "io/server.h"

#define WAIT_MS 8000 /* for what should happen at once or within a timeout of 5 s */
#define CLUSTER 0xc1

struct node {
    uint64_t id, removed; /* removed: this one may not speak */
    uint64_t cluster;     /* 0: CLUSTER */
    void (*answer)(struct node *n, const struct raft_message *m); /* NULL: nothing */
    struct io_server *server;
    struct peers *peers;
    uint16_t port;
    char url[40];
    const char *dir;
    /* What came. */
    int heard, snapshots, unreachable, sent_well, sent_badly, told_removed;
    uint64_t entries, last; /* of appends; last: the index that must be continued */
    uint64_t term;          /* of the last message */
    bool gap;
    char text[200]; /* of the last message: "TYPE from INDEX" */
    char path[200], v2[100];
    struct http_exchange *held;
    int stopped;
};

struct rig {
    uv_loop_t loop;
};

/* What the log said since rig_init. */
static int warnings;
static char warning[300];   /* the last one */
static const char *watched; /* lines with this text are counted too, if set */
static int watched_seen;

static inline void on_warning(struct log_tap *t, struct slice line)
{
    warnings++;
    watched_seen += watched && memmem(line.p, line.n, watched, strlen(watched));
    snprintf(warning, sizeof warning, "%.*s", (int)line.n, (const char *)line.p);
}
static struct log_tap tap = {.level = LOG_WARN, .format = LOG_KV, .line = on_warning};

static inline void rig_init(struct rig *r)
{
    warnings = watched_seen = 0;
    uv_loop_init(&r->loop);
    log_setup(LOG_FATAL, LOG_KV, 2);
    log_tap_remove(&tap); /* of a test that has failed */
    log_tap_add(&tap);
}

static inline void rig_deinit(struct rig *r)
{
    assert_int_equal(uv_loop_close(&r->loop), 0);
}

/* --- what peers ask of their user --- */

static inline bool is_removed(void *ctx, uint64_t id)
{
    const struct node *n = ctx;

    return id && id == n->removed;
}

static inline void on_message(void *ctx, const struct raft_message *m)
{
    struct node *n = ctx;

    n->heard++;
    n->term = m->term;
    if (m->type == RAFT_MSG_APP) {
        n->gap |= n->last && m->index != n->last;
        n->last = m->index + m->nentries;
        n->entries += m->nentries;
    }
    snprintf(n->text, sizeof n->text, "%d from %" PRIx64 " %" PRIu64, m->type, m->from, m->index);
    if (n->answer)
        n->answer(n, m);
}

static inline void on_snapshot(void *ctx, const struct raft_message *m, struct slice v2,
                               const char *path)
{
    struct node *n = ctx;

    n->snapshots++;
    n->term = m->term;
    n->last = m->snapshot->index;
    snprintf(n->path, sizeof n->path, "%s", path);
    snprintf(n->v2, sizeof n->v2, "%.*s", (int)v2.n, v2.n ? (const char *)v2.p : "");
}

static inline void on_unreachable(void *ctx, uint64_t id)
{
    struct node *n = ctx;

    n->unreachable++;
}

static inline void on_snapshot_sent(void *ctx, uint64_t id, bool ok)
{
    struct node *n = ctx;

    if (ok)
        n->sent_well++;
    else
        n->sent_badly++;
}

static inline void on_we_are_removed(void *ctx)
{
    struct node *n = ctx;

    n->told_removed++;
}

static inline void on_page(void *ctx, struct http_exchange *x)
{
    struct node *n = ctx;

    if (!peers_handle(n->peers, x))
        http_reply(x, 200, "text/plain", x->req->body);
}

static inline struct http_sink *on_sink(void *ctx, const struct http_request *head,
                                        const struct http_peer *peer, struct http_refusal *ret_no)
{
    struct node *n = ctx;

    return peers_sink(n->peers, head, ret_no);
}

/* port 0: any. */
static inline void node_start_tls(struct rig *r, struct node *n, uint64_t id, uint16_t port,
                                  struct tls_context *server, struct tls_context *client)
{
    char *urls[] = {n->url, NULL};
    struct err e = {0};

    *n = (struct node){.id = id,
                       .cluster = n->cluster ? n->cluster : CLUSTER,
                       .answer = n->answer,
                       .dir = n->dir ? n->dir : "/tmp"};
    assert_int_equal(io_server_new(&(struct io_server_conf){.loop = &r->loop,
                                                            .http = on_page,
                                                            .sinks = on_sink,
                                                            .endpoint = "peer",
                                                            .http_ctx = n},
                                   &n->server, &e),
                     0);
    if (io_server_listen(n->server, "127.0.0.1", port, server, &n->port, &e) < 0)
        fail_msg("%s", e.msg);
    snprintf(n->url, sizeof n->url, "%s://127.0.0.1:%u", server ? "https" : "http", n->port);
    struct peers_conf conf = {
        .loop = &r->loop,
        .cluster_id = n->cluster,
        .member_id = id,
        .peer_urls = urls,
        .tls = client,
        .snap_dir = n->dir,
        .is_removed = is_removed,
        .message = on_message,
        .snapshot = on_snapshot,
        .on_unreachable = on_unreachable,
        .snapshot_sent = on_snapshot_sent,
        .we_are_removed = on_we_are_removed,
        .ctx = n,
    };
    assert_int_equal(peers_new(&conf, &n->peers, &e), 0);
}

static inline void node_start(struct rig *r, struct node *n, uint64_t id, uint16_t port)
{
    node_start_tls(r, n, id, port, NULL, NULL);
}

static inline void on_stopped(void *ctx)
{
    struct node *n = ctx;

    n->stopped++;
}

static inline void on_late(uv_timer_t *t)
{
    fail_msg("it did not happen");
}

/* Runs the loop until *what is at least n. */
static inline void run_until(struct rig *r, const int *what, int n)
{
    uv_timer_t late;

    uv_timer_init(&r->loop, &late);
    uv_timer_start(&late, on_late, WAIT_MS, 0);
    while (*what < n)
        uv_run(&r->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&late, NULL);
    uv_run(&r->loop, UV_RUN_NOWAIT);
}

static inline void node_stop(struct rig *r, struct node *n)
{
    n->stopped = 0;
    peers_stop(n->peers, on_stopped, n);
    io_server_stop(n->server, 0, on_stopped, n);
    run_until(r, &n->stopped, 2);
    io_server_free(n->server);
    peers_free(n->peers);
}

/* Runs the loop for so long. */
static inline void on_time(uv_timer_t *t)
{
    *(int *)t->data = 1;
}
static inline void run_for(struct rig *r, unsigned ms)
{
    int over = 0;
    uv_timer_t t;

    uv_timer_init(&r->loop, &t);
    t.data = &over;
    uv_timer_start(&t, on_time, ms, 0);
    while (!over)
        uv_run(&r->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&t, NULL);
    uv_run(&r->loop, UV_RUN_NOWAIT);
}

static inline void know(struct node *n, const struct node *other)
{
    char url[40];
    char *urls[] = {url, NULL};

    memcpy(url, other->url, sizeof url);
    peers_set(n->peers, other->id, urls);
}

/* Runs until n hears from the other. */
static inline void run_until_active(struct rig *r, struct node *n, uint64_t id)
{
    for (int i = 0; !peers_active_since_ns(n->peers, id); i++) {
        assert_true(i < WAIT_MS / 20);
        run_for(r, 20);
    }
}

static inline void say(struct node *n, uint64_t to, enum raft_message_type type, uint64_t index)
{
    const struct raft_message m = {
        .type = type, .from = n->id, .to = to, .term = 1, .log_term = 1, .index = index};

    peers_send(n->peers, &m, 1);
}

/* A few appends of one entry each, from index on. */
static inline void append(struct node *n, uint64_t to, uint64_t index, size_t count)
{
    for (size_t i = 0; i < count; i++, index++) {
        const struct raft_entry e = {.term = 1, .index = index + 1, .data = SLICE_LIT("a value")};
        const struct raft_message m = {.type = RAFT_MSG_APP,
                                       .from = n->id,
                                       .to = to,
                                       .term = 1,
                                       .log_term = 1,
                                       .index = index,
                                       .entries = &e,
                                       .nentries = 1};
        peers_send(n->peers, &m, 1);
    }
}

#endif
