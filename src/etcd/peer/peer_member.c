/*
 * Members, and others who made themselves known.
 */
#include "etcd/peer/peers_internal.h"
#include "io/unix_socket.h"
#include "wire/http/http_url.h"

#define REMEMBERED_MAX 32 /* who is no member yet: as many as a cluster may have */

struct member *peers_find(const struct peers *p, uint64_t id)
{
    list_for_each (it, &p->members) {
        struct member *m = container_of(it, struct member, node);
        if (m->id == id)
            return m;
    }
    return NULL;
}

static void set_urls(struct member *m, char *const *urls)
{
    for (size_t i = 0; i < m->nurls; i++)
        free(m->urls[i]);
    free(m->urls);
    m->nurls = m->url = 0;
    while (urls[m->nurls])
        m->nurls++;
    m->urls = xcalloc(m->nurls + 1, sizeof *m->urls);
    for (size_t i = 0; i < m->nurls; i++)
        m->urls[i] = xstrdup(urls[i]);
}

static struct member *member_new(struct peers *p, uint64_t id)
{
    struct member *m = xcalloc(1, sizeof *m);

    m->peers = p;
    m->id = id;
    peer_id_text(id, m->id_text);
    list_init(&m->posts);
    histogram_init(&m->counts.trips, &peer_trip_bounds);
    histogram_init(&m->counts.sending, &peer_snapshot_bounds);
    histogram_init(&m->counts.receiving, &peer_snapshot_bounds);
    for (enum frames_kind kind = FRAMES_MESSAGE; kind <= FRAMES_MSGAPP; kind++) {
        m->in[kind] = (struct stream_in){.member = m, .kind = kind};
        m->out[kind] = (struct stream_out){.member = m};
        frames_reader_init(&m->in[kind].frames, kind, p->conf.member_id, id);
        frames_writer_init(&m->out[kind].frames, kind);
        buf_init(&m->out[kind].now, FRAME_MAX);
    }
    list_add_tail(&p->members, &m->node);
    return m;
}

void peer_free(struct member *m)
{
    for (int i = 0; i < 2; i++) {
        frames_reader_deinit(&m->in[i].frames);
        buf_deinit(&m->out[i].now);
    }
    set_urls(m, (char *const[]){NULL});
    free(m->urls);
    list_del(&m->node);
    free(m);
}

/* It may be one of its own callbacks that got us here. */
void peer_close(struct member *m)
{
    for (int i = 0; i < 2; i++) {
        stream_in_close(&m->in[i]);
        stream_out_close(&m->out[i]);
    }
    peer_posts_cancel(m);
    if (m->probe)
        http_fetch_cancel(take_ptr(&m->probe));
    m->gone = true;
    m->lost = false;
    list_del(&m->node);
    list_add_tail(&m->peers->gone, &m->node);
    if (!m->peers->stopping)
        uv_timer_start(&m->peers->soon, peers_on_soon, 0, 0);
}

void peers_set(struct peers *p, uint64_t id, char *const *urls)
{
    struct member *m = peers_find(p, id);

    if (id == p->conf.member_id)
        return;
    if (!m)
        m = member_new(p, id);
    set_urls(m, urls);
    m->joined = true;
    for (int i = 0; i < 2; i++)
        stream_in_tick(&m->in[i], peers_now_ns(p));
}

void peers_drop(struct peers *p, uint64_t id)
{
    struct member *m = peers_find(p, id);

    if (m)
        peer_close(m);
}

/* The first of those that only told us their URLs, when there are too many. */
static void forget_one(struct peers *p)
{
    struct member *oldest = NULL;
    size_t n = 0;

    list_for_each (it, &p->members) {
        struct member *m = container_of(it, struct member, node);
        if (m->joined)
            continue;
        oldest = oldest ? oldest : m;
        n++;
    }
    if (n >= REMEMBERED_MAX)
        peer_close(oldest);
}

void peers_remember(struct peers *p, uint64_t id, struct slice urls)
{
    char *list[8] = {0}; /* more URLs than anybody listens at */
    cleanup_free char *text = xmalloc(urls.n + 1);
    struct http_url url;
    char *rest = text;
    size_t n = 0;

    if (!urls.n || urls.n > PEER_URLS_MAX || id == p->conf.member_id || peers_find(p, id) ||
        p->conf.is_removed(p->conf.ctx, id))
        return;
    memcpy(text, urls.p, urls.n);
    text[urls.n] = 0;
    for (char *one; n < ARRAY_LEN(list) - 1 && (one = strsep(&rest, ","));)
        if (http_url_parse(one, &url) == 0 || unix_url_is(one))
            list[n++] = one;
    if (!n)
        return;
    forget_one(p);
    set_urls(member_new(p, id), list);
}

void peer_other_url(struct member *m, size_t url)
{
    if (m->url == url && m->nurls)
        m->url = (url + 1) % m->nurls;
}

uint64_t peers_active_since_ns(const struct peers *p, uint64_t id)
{
    const struct member *m = peers_find(p, id);

    return m ? m->active_ns : 0;
}
