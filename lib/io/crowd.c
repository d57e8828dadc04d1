/*
 * When there are as many connections as there may be, who has nothing to do gives way; and when
 * many have gone, so does their memory.
 */
#include <sys/resource.h>

#include "io/server_internal.h"

#define LOOK_AT      64   /* connections, of which the one that was quiet for longest is chosen */
#define QUIET_MIN_MS 1000 /* who has just come, or just asked, stays */
#define MANY         1000 /* connections and streams whose memory, some 10 MB, is worth a search */
#define FILES_KEPT   150  /* descriptors that are not for connections, as upstream */

uint32_t crowd_limit(uint32_t wanted)
{
    struct rlimit l;

    if (getrlimit(RLIMIT_NOFILE, &l) < 0 || l.rlim_cur > (rlim_t)wanted + FILES_KEPT)
        return wanted;
    return (uint32_t)MAX(l.rlim_cur / 4, l.rlim_cur - MIN(l.rlim_cur, (rlim_t)FILES_KEPT));
}

/* Nothing was asked of us that is not answered, and nothing waits to be sent. */
static bool has_nothing_to_do(const struct conn *c)
{
    if (c->writing.n > 0)
        return false;
    switch (c->state) {
    case CONN_HTTP2:
        return http2_open_streams(grpc_conn_http2(c->h2)) == 0;
    case CONN_HTTP1:
        return http1_phase(c->h1) == HTTP1_IDLE;
    default:
        return c->state != CONN_CLOSED;
    }
}

bool crowd_make_room(struct io_server *s)
{
    uint64_t quiet_ns = server_now_ns(s) - QUIET_MIN_MS * NS_PER_MS;
    struct conn *quietest = NULL;

    /* Each look begins where the last one ended, so that it costs the same however many there are.
     */
    for (size_t i = 0; i < LOOK_AT && i < s->nconns; i++) {
        struct conn *c = list_first(&s->conns, struct conn, node);
        list_del(&c->node);
        list_add_tail(&s->conns, &c->node);
        if (c->heard_ns <= quiet_ns && has_nothing_to_do(c) &&
            (!quietest || c->heard_ns < quietest->heard_ns))
            quietest = c;
    }
    if (!quietest)
        return false;
    if (quietest->state == CONN_HTTP2) { /* its client is told to come again for its next call */
        grpc_conn_stop(quietest->h2);
        conn_flush(quietest);
    }
    conn_close(quietest);
    return true;
}

bool crowd_has_gone(size_t *most, size_t now)
{
    bool gone = *most >= MANY && now < *most / 2;

    if (gone || now > *most)
        *most = now;
    return gone;
}
