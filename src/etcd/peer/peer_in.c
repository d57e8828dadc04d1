/*
 * The streams we read: two long GETs to each member, opened again whenever they end.
 */
#include "etcd/peer/peers_internal.h"

#define SETTLED_MS      1000
#define WARN_ADDRESS_NS (30 * NS_PER_S) /* between two lines about one member's address */

static const char *const pages[] = {[FRAMES_MESSAGE] = "message", [FRAMES_MSGAPP] = "msgapp"};

/* We hear from a member as long as one of its streams is up. */
static void note_activity(struct member *m)
{
    bool up = m->in[0].up || m->in[1].up;

    m->counts.disconnected += m->counts.active && !up;
    m->counts.active = up;
    if (!up)
        m->active_ns = 0;
    else if (!m->active_ns)
        m->active_ns = uv_hrtime();
}

/* One line for each reason, however often it is tried. */
static void tell_down(struct stream_in *s, const char *why)
{
    s->settled = false;
    if (strcmp(s->told, why) == 0)
        return;
    snprintf(s->told, sizeof s->told, "%s", why);
    log_warn(COMPONENT, "no stream from a member", LOG_HEX("remote-peer-id", s->member->id),
             LOG_STR("stream", pages[s->kind]), LOG_STR("error", why));
}

/* Only a stream that lasts makes the next failure news. */
static void tell_up(struct stream_in *s, uint64_t now_ns)
{
    if (!s->up || s->settled || now_ns - s->dialled_ns < SETTLED_MS * NS_PER_MS)
        return;
    s->settled = true;
    s->told[0] = 0;
    log_info(COMPONENT, "a member's stream has begun", LOG_HEX("remote-peer-id", s->member->id),
             LOG_STR("stream", pages[s->kind]));
}

static void on_head(struct http_call *c, const struct http1_answer *a)
{
    struct stream_in *s = http_call_user(c);

    s->status = a->status;
    s->sender = peer_sender_of(a->headers, a->nheaders);
    if (a->status == 200 && !peer_has_streams(a->headers, a->nheaders))
        s->status = 0; /* a server that does not know what it answers */
    if (s->status != 200)
        return;
    s->up = true;
    note_activity(s->member);
}

/* The stream has ended, by itself or because of what came. */
static void ended(struct stream_in *s, const char *why)
{
    s->call = NULL;
    s->up = false;
    note_activity(s->member);
    tell_down(s, why);
}

static void on_piece(struct http_call *c, struct slice piece)
{
    struct stream_in *s = http_call_user(c);
    struct raft_message m;
    int r;

    if (s->status != 200) {
        size_t n = MIN(piece.n, sizeof s->answer - s->answer_n);
        memcpy(s->answer + s->answer_n, piece.p, n);
        s->answer_n += n;
        return;
    }
    s->member->counts.received += piece.n;
    while ((r = frames_read(&s->frames, &piece, &m)) > 0) {
        s->member->counts.traffic.appends_received += m.type == RAFT_MSG_APP;
        peers_hear(s->member->peers, &m);
        if (s->call != c) /* the member was dropped */
            return;
    }
    if (r < 0) {
        s->member->counts.unread++;
        http_call_cancel(c);
        ended(s, s->frames.why);
    }
}

static void warn_of_address(struct stream_in *s)
{
    struct member *m = s->member;
    uint64_t now = peers_now_ns(m->peers);
    char found[PEER_ID_CHARS] = "unknown";

    if (now < m->warn_address_at_ns || s->url >= m->nurls)
        return;
    m->warn_address_at_ns = now + WARN_ADDRESS_NS;
    if (s->sender.member_id)
        peer_id_text(s->sender.member_id, found);
    log_warn(COMPONENT, "another member answers at a member's address",
             LOG_STR("address", m->urls[s->url]), LOG_HEX("expected-member-id", m->id),
             LOG_STR("answering-member-id", found),
             LOG_STR("advice", "compare --listen-peer-urls and the data directory there with "
                               "'etcdctl member list'"));
}

/* Only here do we learn of our removal from others. A 403 for a single message is no such sign:
 * release 0.2 also sends it for a message that is misdirected, or passed on for a removed member.
 */
static void refused(struct stream_in *s)
{
    struct peers *p = s->member->peers;
    struct slice body = slice_of(s->answer, s->answer_n);
    char why[PEER_WHY_MAX];

    peer_refusal_text(s->status, body, why);
    ended(s, s->status ? why : "the server there has no streams");
    if (s->sender.cluster_id == p->conf.cluster_id &&
        peer_is_another(&s->sender, s->status, body, s->member->id))
        warn_of_address(s);
    if (peer_says_removed(&s->sender, s->status, body, p->conf.cluster_id, s->member->id))
        p->conf.we_are_removed(p->conf.ctx);
}

static void on_done(struct http_call *c, int r, const char *why)
{
    struct stream_in *s = http_call_user(c);

    if (s->up)
        ended(s, r < 0 ? why : "the member ended it");
    else if (r < 0)
        ended(s, why);
    else
        refused(s);
}

static void dial(struct stream_in *s)
{
    struct http_header headers[PEER_HEADERS_MAX];
    struct member *m = s->member;
    struct peers *p = m->peers;
    cleanup_free char *url =
        xasprintf("%s/raft/stream/%s/%s", m->urls[m->url], pages[s->kind], p->id);
    struct http_ask ask = {
        .method = "GET",
        .url = url,
        .headers = headers,
        .nheaders = peers_headers(m, NULL, NULL, headers),
        .connect_ms = peers_connect_ms(p),
        .handshake_ms = PEER_HANDSHAKE_MS,
        .head_ms = PEER_SILENCE_MS,
        .silence_ms = PEER_SILENCE_MS,
        .on_head = on_head,
        .on_piece = on_piece,
        .on_done = on_done,
        .user = s,
    };
    s->url = m->url;
    s->status = 0;
    s->answer_n = 0;
    frames_reader_deinit(&s->frames);
    frames_reader_init(&s->frames, s->kind, p->conf.member_id, m->id);
    s->call = http_client_ask(p->client, &ask);
}

void stream_in_tick(struct stream_in *s, uint64_t now_ns)
{
    struct member *m = s->member;

    tell_up(s, now_ns);
    if (s->call || !m->joined || !m->nurls ||
        (s->dialled_ns && now_ns - s->dialled_ns < PEER_REDIAL_MS * NS_PER_MS))
        return;
    if (s->dialled_ns)
        peer_other_url(m, s->url);
    s->dialled_ns = now_ns;
    dial(s);
}

void stream_in_close(struct stream_in *s)
{
    if (s->call)
        http_call_cancel(take_ptr(&s->call));
    s->up = false;
}
