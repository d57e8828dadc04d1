/*
 * The way of a message in and out, time, and life.
 */
#include "etcd/peer/peers_internal.h"
#include "wire/etcd_version.h"

#define TICK_MS   100
#define ARENA_MAX (FRAME_ENTRIES_MAX * sizeof(struct raft_entry))

size_t peers_headers(const struct member *to, const char *name, const char *value,
                     struct http_header ret[PEER_HEADERS_MAX])
{
    const struct peers *p = to->peers;
    const struct http_header all[PEER_HEADERS_MAX] = {
        {SLICE_LIT("X-Server-From"), slice_str(p->id)},
        {SLICE_LIT("X-Server-Version"), SLICE_LIT(ETCD_VERSION)},
        {SLICE_LIT("X-Min-Cluster-Version"), SLICE_LIT(PEER_MIN_CLUSTER)},
        {SLICE_LIT("X-Etcd-Cluster-ID"), slice_str(p->cluster)},
        {SLICE_LIT("X-PeerURLs"), slice_str(p->urls)},
        {SLICE_LIT("X-Server-Instance"), slice_str(p->instance)},
        {SLICE_LIT("X-Raft-To"), slice_str(to->id_text)},
        {slice_str(name), slice_str(value)},
    };

    memcpy(ret, all, sizeof all);
    return PEER_HEADERS_MAX - !name;
}

uint32_t peers_connect_ms(const struct peers *p)
{
    return 1000 + (uint32_t)(p->conf.election_ms ? p->conf.election_ms : 1000);
}

/* --- in and out --- */

/* NULL: it is for us, from somebody who may speak. */
static const char *why_not_heard(const struct peers *p, const struct raft_message *m)
{
    if (p->conf.is_removed(p->conf.ctx, m->from))
        return "cannot process message from removed member";
    if (m->to != p->conf.member_id)
        return "cannot process message to mismatch member";
    return NULL;
}

void peers_hear(struct peers *p, const struct raft_message *m)
{
    const char *no = why_not_heard(p, m);

    if (!no)
        p->conf.message(p->conf.ctx, m);
    else if (rate_take(&p->refusals_log, 1, 5, peers_now_ns(p)))
        log_warn(COMPONENT, no, LOG_HEX("from", m->from), LOG_HEX("to", m->to));
}

void peer_lost(struct member *m)
{
    if (m->gone)
        return;
    m->lost = true;
    m->counts.lost++;
    uv_timer_start(&m->peers->soon, peers_on_soon, 0, 0);
}

static void send_one(struct member *m, const struct raft_message *msg)
{
    struct stream_out *appends = &m->out[FRAMES_MSGAPP], *rest = &m->out[FRAMES_MESSAGE];
    struct stream_out *s = msg->type == RAFT_MSG_APP && appends->x ? appends : rest;

    if (!s->x)
        peer_post(m, msg);
    else if (!stream_out_add(s, msg))
        peer_lost(m);
}

void peers_send(struct peers *p, const struct raft_message *msgs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct member *m = msgs[i].to ? peers_find(p, msgs[i].to) : NULL;
        assert(msgs[i].type != RAFT_MSG_SNAP);
        if (!m)
            continue;
        m->counts.traffic.appends_sent += msgs[i].type == RAFT_MSG_APP;
        send_one(m, &msgs[i]);
    }
    list_for_each (it, &p->members) {
        struct member *m = container_of(it, struct member, node);
        stream_out_flush(&m->out[FRAMES_MSGAPP]);
        stream_out_flush(&m->out[FRAMES_MESSAGE]);
    }
}

/* --- time --- */

void peers_on_soon(uv_timer_t *timer)
{
    struct peers *p = timer->data;

    list_for_each (it, &p->gone)
        peer_free(container_of(it, struct member, node));
    for (bool again = true; again && !p->stopping;) { /* a callback may change the list */
        again = false;
        list_for_each (it, &p->members) {
            struct member *m = container_of(it, struct member, node);
            if (!m->lost)
                continue;
            m->lost = false;
            p->conf.on_unreachable(p->conf.ctx, m->id);
            again = true;
            break;
        }
    }
}

static void on_tick(uv_timer_t *timer)
{
    struct peers *p = timer->data;
    uint64_t now = peers_now_ns(p);

    list_for_each (it, &p->members) {
        struct member *m = container_of(it, struct member, node);
        for (int i = 0; i < 2; i++) {
            stream_in_tick(&m->in[i], now);
            stream_out_tick(&m->out[i], now);
        }
        peer_probe_tick(m, now);
    }
    peer_snapshots_in_tick(p, now);
    peer_snapshots_out_tick(p, now);
}

/* --- life --- */

static char *join(char *const *urls)
{
    cleanup_buf struct buf b;

    buf_init(&b, PEER_URLS_MAX);
    for (size_t i = 0; urls && urls[i]; i++)
        buf_printf(&b, "%s%s", i ? "," : "", urls[i]);
    return xstrdup(buf_cstr(&b) ? buf_cstr(&b) : "");
}

int peers_new(const struct peers_conf *conf, struct peers **ret, struct err *e)
{
    struct http_client_conf client = {.loop = conf->loop,
                                      .tls = conf->tls,
                                      .idle_ms = PEER_SILENCE_MS - 1000,
                                      .source = conf->source,
                                      .awaits_renewal = true};

    if (access(conf->snap_dir, W_OK) < 0)
        return err_set(e, -errno, "write received snapshots to '%s'", conf->snap_dir);
    uint64_t instance;
    int r = uv_random(NULL, NULL, &instance, sizeof instance, 0, NULL);
    if (r < 0)
        return err_set(e, r, "get a random number");
    struct peers *p = xcalloc(1, sizeof *p);
    p->conf = *conf;
    p->snap_dir = xstrdup(conf->snap_dir);
    p->urls = join(conf->peer_urls);
    peer_id_text(conf->member_id, p->id);
    peer_id_text(conf->cluster_id, p->cluster);
    peer_id_text(instance, p->instance);
    list_init(&p->members);
    list_init(&p->gone);
    list_init(&p->questions);
    list_init(&p->snapshots);
    list_init(&p->sending);
    histogram_init(&p->saving, &peer_snapshot_bounds);
    histogram_init(&p->syncing, &histogram_disk);
    arena_init(&p->arena, ARENA_MAX);
    p->client = http_client_new(&client);
    uv_timer_init(conf->loop, &p->tick);
    uv_timer_init(conf->loop, &p->soon);
    p->tick.data = p->soon.data = p;
    p->nhandles = 3; /* both, and the client */
    uv_timer_start(&p->tick, on_tick, TICK_MS, TICK_MS);
    peer_snapshots_clean(p);
    *ret = p;
    return 0;
}

void peers_check_stopped(struct peers *p)
{
    if (--p->nhandles == 0)
        p->stopped(p->stopped_ctx);
}

static void on_closed(uv_handle_t *h)
{
    peers_check_stopped(h->data);
}

static void on_client_stopped(void *ctx)
{
    peers_check_stopped(ctx);
}

void peers_stop(struct peers *p, void (*done)(void *ctx), void *ctx)
{
    p->stopping = true;
    p->stopped = done;
    p->stopped_ctx = ctx;
    list_for_each (it, &p->members)
        peer_close(container_of(it, struct member, node));
    peer_questions_cancel(p);
    peer_snapshots_cancel(p);
    peer_snapshots_in_tick(p, UINT64_MAX); /* nobody will go on with a part */
    http_client_stop(p->client, on_client_stopped, p);
    uv_close((uv_handle_t *)&p->tick, on_closed);
    uv_close((uv_handle_t *)&p->soon, on_closed);
}

void peers_free(struct peers *p)
{
    if (!p)
        return;
    assert(p->stopping && !p->nhandles);
    list_for_each (it, &p->gone)
        peer_free(container_of(it, struct member, node));
    http_client_free(p->client);
    arena_deinit(&p->arena);
    free(p->snap_dir);
    free(p->urls);
    free(p);
}
