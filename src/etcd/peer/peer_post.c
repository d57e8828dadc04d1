/*
 * Single messages by POST /raft, for whoever has opened no stream to us, and small questions.
 */
#include "etcd/peer/peers_internal.h"

#define POSTS_AT_ONCE 4                     /* connections to one member: upstream's */
#define POSTS_MAX     (64u + POSTS_AT_ONCE) /* waiting, and under way: likewise */
#define POST_MS       5000                  /* nobody waits longer for a message of consensus */

struct post {
    struct member *member;
    struct list node;
    struct http_call *call; /* NULL: it waits */
    struct buf body;        /* while it waits */
    size_t url;
    int status;
    char answer[PEER_ANSWER_MAX];
    size_t answer_n;
};

static void post_free(struct post *o)
{
    list_del(&o->node);
    o->member->nposts--;
    buf_deinit(&o->body);
    free(o);
}

static void on_head(struct http_call *c, const struct http1_answer *a)
{
    struct post *o = http_call_user(c);

    o->status = a->status;
}

static void on_piece(struct http_call *c, struct slice piece)
{
    struct post *o = http_call_user(c);
    size_t n = MIN(piece.n, sizeof o->answer - o->answer_n);

    memcpy(o->answer + o->answer_n, piece.p, n);
    o->answer_n += n;
}

void peer_refusal_text(int status, struct slice body, char ret[PEER_WHY_MAX])
{
    snprintf(ret, PEER_WHY_MAX, "refused with status %d: %.*s", status,
             (int)MIN(body.n, (size_t)PEER_ANSWER_MAX), body.n ? (const char *)body.p : "");
    ret[strcspn(ret, "\r\n")] = 0;
}

static void begin_some(struct member *m);

static void on_done(struct http_call *c, int r, const char *why)
{
    struct post *o = http_call_user(c);
    struct member *m = o->member;
    int status = r < 0 ? 0 : o->status;
    char no[PEER_WHY_MAX];

    if (status != 204) {
        peer_refusal_text(status, slice_of(o->answer, o->answer_n), no);
        log_debug(COMPONENT, "a message was not taken", LOG_HEX("remote-peer-id", m->id),
                  LOG_STR("error", status ? no : why));
        peer_other_url(m, o->url);
        peer_lost(m);
    }
    post_free(o);
    begin_some(m);
}

static void begin(struct post *o)
{
    struct http_header headers[PEER_HEADERS_MAX];
    struct member *m = o->member;
    cleanup_free char *url = xasprintf("%s/raft", m->urls[m->url]);
    struct http_ask ask = {
        .method = "POST",
        .url = url,
        .headers = headers,
        .nheaders = peers_headers(m, "Content-Type", "application/protobuf", headers),
        .body = buf_slice(&o->body),
        .connect_ms = peers_connect_ms(m->peers),
        .handshake_ms = PEER_HANDSHAKE_MS,
        .head_ms = POST_MS,
        .silence_ms = POST_MS,
        .on_head = on_head,
        .on_piece = on_piece,
        .on_done = on_done,
        .user = o,
    };

    m->counts.sent += o->body.n;
    o->url = m->url;
    o->call = http_client_ask(m->peers->client, &ask);
    buf_deinit(&o->body);
}

static void begin_some(struct member *m)
{
    size_t open = 0;

    list_for_each (it, &m->posts) {
        struct post *o = container_of(it, struct post, node);
        if (open == POSTS_AT_ONCE)
            return;
        open++;
        if (!o->call)
            begin(o);
    }
}

void peer_post(struct member *m, const struct raft_message *msg)
{
    if (m->nposts == POSTS_MAX || !m->nurls) {
        peer_lost(m);
        return;
    }
    struct post *o = xcalloc(1, sizeof *o);
    o->member = m;
    buf_init(&o->body, FRAME_MAX);
    list_add_tail(&m->posts, &o->node);
    m->nposts++;
    if (raft_message_encode(msg, SLICE_EMPTY, &o->body) < 0) {
        post_free(o);
        peer_lost(m);
        return;
    }
    begin_some(m);
}

void peer_posts_cancel(struct member *m)
{
    list_for_each (it, &m->posts) {
        struct post *o = container_of(it, struct post, node);
        if (o->call)
            http_call_cancel(o->call);
        post_free(o);
    }
}

/* --- questions --- */

struct peers_question {
    struct list node;
    struct http_fetch *fetch;
    void (*done)(void *ctx, int status, struct slice body);
    void *ctx;
};

static void question_free(struct peers_question *q)
{
    list_del(&q->node);
    free(q);
}

static void on_answer(void *ctx, int status, struct slice body)
{
    struct peers_question *q = ctx;

    q->fetch = NULL;
    list_del(&q->node);
    q->done(q->ctx, status, body);
    question_free(q);
}

struct peers_question *peers_ask_as(struct peers *p, const char *token, uint64_t id,
                                    const char *method, const char *path, struct slice body,
                                    uint32_t timeout_ms,
                                    void (*done)(void *ctx, int status, struct slice body),
                                    void *ctx)
{
    struct http_header headers[PEER_HEADERS_MAX];
    struct member *m = peers_find(p, id);

    if (!m)
        return NULL;
    struct peers_question *q = xcalloc(1, sizeof *q);
    *q = (struct peers_question){.done = done, .ctx = ctx};
    list_add_tail(&p->questions, &q->node);
    q->fetch = http_fetch(
        p->client, &(struct http_fetch_conf){
                       .method = method,
                       .urls = m->urls,
                       .path = path,
                       .headers = headers,
                       .nheaders = peers_headers(m, token ? "Authorization" : NULL, token, headers),
                       .body = body,
                       .timeout_ms = timeout_ms,
                       .done = on_answer,
                       .ctx = q});
    return q;
}

struct peers_question *peers_ask(struct peers *p, uint64_t id, const char *method, const char *path,
                                 struct slice body, uint32_t timeout_ms,
                                 void (*done)(void *ctx, int status, struct slice body), void *ctx)
{
    return peers_ask_as(p, NULL, id, method, path, body, timeout_ms, done, ctx);
}

void peers_ask_cancel(struct peers_question *q)
{
    http_fetch_cancel(q->fetch);
    question_free(q);
}

void peer_questions_cancel(struct peers *p)
{
    list_for_each (it, &p->questions)
        peers_ask_cancel(container_of(it, struct peers_question, node));
}
