/*
 * What other members ask of us. Each page checks in the order and answers in the words that
 * upstream's members know (rafthttp, http.go).
 */
#include "base/clock.h"
#include "base/rfc3339.h"
#include "etcd/peer/peers_internal.h"
#include "wire/etcd_version.h"

/* As Go's http.Error has it. */
void peers_log_refusal(const struct http_exchange *x, const char *why, uint64_t now_ns)
{
    static struct rate lines; /* like the log, one for the process */
    struct slice from = http_header_get(x->req, "x-server-from");
    char who[PEER_ID_CHARS];

    snprintf(who, sizeof who, "%.*s", (int)MIN(from.n, sizeof who - 1),
             from.n ? (const char *)from.p : "");
    if (rate_take(&lines, 1, 10, now_ns))
        log_warn(COMPONENT, "refused what another member asked", LOG_STR("remote-peer-id", who),
                 LOG_STR("remote-addr", x->peer ? x->peer->addr : ""), LOG_STR("error", why));
}

static void reply_refusal(const struct peers *p, struct http_exchange *x, int status,
                          const char *why)
{
    char text[PEER_WHY_MAX];
    const struct http_header h[] = {
        {SLICE_LIT("X-Etcd-Cluster-ID"), slice_str(p->cluster)},
        {SLICE_LIT("X-Server-Version"), SLICE_LIT(ETCD_VERSION)},
        {SLICE_LIT("X-Server-From"), slice_str(p->id)},
        {SLICE_LIT("Content-Type"), SLICE_LIT("text/plain; charset=utf-8")},
        {SLICE_LIT("Allow"),
         slice_eq_str(x->req->method, "GET") ? SLICE_LIT("POST") : SLICE_LIT("GET")},
    };

    snprintf(text, sizeof text, "%s\n", why);
    x->ops->reply(x, status, h, ARRAY_LEN(h) - (status != 405), slice_str(text));
}

void peer_refuse(const struct peers *p, struct http_exchange *x, int status, const char *why)
{
    peers_log_refusal(x, why, peers_now_ns(p));
    reply_refusal(p, x, status, why);
}

static struct peer_sender sender_of(const struct http_exchange *x)
{
    return peer_sender_of(x->req->headers, x->req->nheaders);
}

/* The status must not be 403 or 410, at which upstream's members and release 0.2 stop. */
static void refuse_misdirected(struct peers *p, struct http_exchange *x, uint64_t to, int status,
                               const char *why)
{
    if (rate_take(&p->refusals_log, 1, 5, peers_now_ns(p))) {
        struct slice host = http_header_get(x->req, "host");
        cleanup_free char *address =
            xasprintf("%.*s", (int)host.n, host.n ? (const char *)host.p : "");
        log_warn(COMPONENT, "refused a request that is meant for another member",
                 LOG_STR("address", address), LOG_HEX("expected-member-id", to),
                 LOG_HEX("answering-member-id", p->conf.member_id),
                 LOG_HEX("remote-peer-id", sender_of(x).member_id),
                 LOG_STR("remote-addr", x->peer ? x->peer->addr : ""));
    }
    reply_refusal(p, x, status, why);
}

/* Whether another process answers at the sender's address under the same id. The sender then runs
 * on a copy of that member's data, and must neither take its streams nor acknowledge for it. */
static bool is_duplicate(const struct peers *p, const struct peer_sender *from)
{
    const struct member *m = peers_find(p, from->member_id);
    const struct stream_in *s = m ? &m->in[FRAMES_MESSAGE] : NULL;

    return s && s->up && s->sender.instance && from->instance &&
           s->sender.instance != from->instance;
}

/* Refuses a request of our cluster that is for another member or from a duplicate of one. */
static bool refuse_wrong_member(struct peers *p, struct http_exchange *x)
{
    struct peer_sender from = sender_of(x);
    uint64_t to;

    if (from.cluster_id != p->conf.cluster_id)
        return false;
    if (peer_id_parse(http_header_get(x->req, "x-raft-to"), &to) == 0 && to != p->conf.member_id)
        refuse_misdirected(p, x, to, 412, PEER_MISMATCH_TEXT);
    else if (is_duplicate(p, &from))
        peer_refuse(p, x, 412, "another process with this member ID answers at its address");
    else
        return false;
    return true;
}

/* Method, versions and cluster; answers if something is wrong. */
bool peer_may_speak(struct peers *p, struct http_exchange *x, const char *method)
{
    struct http_refusal no = {0};

    if (!slice_eq_str(x->req->method, method))
        peer_refuse(p, x, 405, "Method Not Allowed");
    else if (peer_check_cluster(x->req->headers, x->req->nheaders, p->conf.cluster_id, &no) < 0)
        peer_refuse(p, x, no.status, no.why);
    else
        return true;
    return false;
}

/* --- streams --- */

static void serve_stream(struct peers *p, struct http_exchange *x, enum frames_kind kind,
                         struct slice id)
{
    struct slice urls = http_header_get(x->req, "x-peerurls");
    const struct http_header h[] = {{SLICE_LIT("X-Etcd-Cluster-ID"), slice_str(p->cluster)},
                                    {SLICE_LIT("X-Server-Version"), SLICE_LIT(ETCD_VERSION)},
                                    {SLICE_LIT("X-Server-Instance"), slice_str(p->instance)}};
    uint64_t from;

    if (peer_id_parse(id, &from) < 0) {
        peer_refuse(p, x, 404, "invalid from");
        return;
    }
    if (p->conf.is_removed(p->conf.ctx, from)) {
        peer_refuse(p, x, 410, PEER_REMOVED_TEXT);
        return;
    }
    struct member *m = peers_find(p, from);
    if (!m || !m->joined) {
        peers_remember(p, from, urls);
        peer_refuse(p, x, 404, "error sender not found");
        return;
    }
    if (!slice_eq_str(http_header_get(x->req, "x-raft-to"), p->id)) {
        peer_refuse(p, x, 412, PEER_MISMATCH_TEXT);
        return;
    }
    x->ops->begin(x, 200, h, ARRAY_LEN(h));
    stream_out_attach(&m->out[kind], x);
}

static void stream_page(struct peers *p, struct http_exchange *x)
{
    static const struct slice kinds[] = {[FRAMES_MESSAGE] = SLICE_LIT("/raft/stream/message/"),
                                         [FRAMES_MSGAPP] = SLICE_LIT("/raft/stream/msgapp/")};

    if (!peer_may_speak(p, x, "GET"))
        return;
    for (enum frames_kind kind = FRAMES_MESSAGE; kind <= FRAMES_MSGAPP; kind++) {
        if (slice_starts(x->req->path, kinds[kind])) {
            serve_stream(p, x, kind, slice_skip(x->req->path, kinds[kind].n));
            return;
        }
    }
    peer_refuse(p, x, 404, "invalid path");
}

/* --- single messages --- */

/* In the form of upstream's HTTPError, by which members learn that they were removed. */
static void forbid(const struct peers *p, struct http_exchange *x, const char *why)
{
    const struct http_header h[] = {{SLICE_LIT("X-Etcd-Cluster-ID"), slice_str(p->cluster)},
                                    {SLICE_LIT("Content-Type"), SLICE_LIT("application/json")}};
    char text[PEER_WHY_MAX];

    snprintf(text, sizeof text, "{\"message\":\"%s\"}", why);
    x->ops->reply(x, 403, h, ARRAY_LEN(h), slice_str(text));
}

bool peer_may_post(struct peers *p, struct http_exchange *x, const struct raft_message *m)
{
    static const char removed[] = "cannot process message from removed member";

    if (m->to != p->conf.member_id) {
        refuse_misdirected(p, x, m->to, 500, "cannot process message to mismatch member");
        return false;
    }
    if (!p->conf.is_removed(p->conf.ctx, m->from))
        return true;
    peers_log_refusal(x, removed, peers_now_ns(p));
    if (sender_of(x).member_id == m->from)
        forbid(p, x, removed);
    else /* The sender has only passed the message on, and is not removed itself. */
        reply_refusal(p, x, 500, removed);
    return false;
}

void peer_answer_heard(struct peers *p, struct http_exchange *x)
{
    const struct http_header h = {SLICE_LIT("X-Etcd-Cluster-ID"), slice_str(p->cluster)};

    x->ops->reply(x, 204, &h, 1, SLICE_EMPTY);
}

static void remember_sender(struct peers *p, const struct http_request *req)
{
    uint64_t from;

    if (peer_id_parse(http_header_get(req, "x-server-from"), &from) == 0)
        peers_remember(p, from, http_header_get(req, "x-peerurls"));
}

static void message_page(struct peers *p, struct http_exchange *x)
{
    struct raft_message m;
    struct slice v2;

    if (!peer_may_speak(p, x, "POST"))
        return;
    remember_sender(p, x->req);
    arena_reset(&p->arena);
    if (raft_message_decode(x->req->body, &p->arena, &m, &v2) < 0 || m.type == RAFT_MSG_SNAP) {
        peer_refuse(p, x, 400, "error unmarshalling raft message");
        return;
    }
    struct member *from = peers_find(p, m.from);
    if (from)
        from->counts.received += x->req->body.n;
    if (!peer_may_post(p, x, &m))
        return;
    p->conf.message(p->conf.ctx, &m);
    peer_answer_heard(p, x);
}

/* --- */

static void probing_page(struct peers *p, struct http_exchange *x)
{
    char now[RFC3339_CHARS], text[80];

    rfc3339_write_fixed(clock_wall_ns(&clock_system), 9, now);
    snprintf(text, sizeof text, "{\"OK\":true,\"Now\":\"%s\"}\n", now);
    http_reply(x, 200, "text/plain; charset=utf-8", slice_str(text));
}

bool peers_handle(struct peers *p, struct http_exchange *x)
{
    static const struct {
        struct slice path;
        bool below; /* and all that begins with it */
        void (*page)(struct peers *p, struct http_exchange *x);
    } pages[] = {
        {SLICE_LIT("/raft"), false, message_page},
        {SLICE_LIT("/raft/probing"), false, probing_page},
        {SLICE_LIT("/raft/snapshot"), false, peer_snapshot_page},
        {SLICE_LIT(SNAPSHOT_PART_PATH), false, peer_snapshot_part_page},
        {SLICE_LIT("/raft/stream/"), true, stream_page},
    };

    if (refuse_wrong_member(p, x))
        return true;
    for (size_t i = 0; i < ARRAY_LEN(pages); i++) {
        struct slice path = x->req->path;
        if (pages[i].below ? slice_starts(path, pages[i].path) : slice_eq(path, pages[i].path)) {
            if (p->stopping)
                peer_refuse(p, x, 503, "etcdserver: server stopped");
            else
                pages[i].page(p, x);
            return true;
        }
    }
    return false;
}
