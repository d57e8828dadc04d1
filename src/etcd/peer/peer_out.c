/*
 * The streams we write: each the answer to a long GET of a member.
 */
#include "etcd/peer/peers_internal.h"

#define WAITING_MAX                                                                                \
    (32u * 1024 * 1024) /* for one member: twice what consensus lets be on its way there */
#define NOW_KEEP (64u * 1024)

/* The member is gone, or does not take anything. What it had not taken is lost. */
static void lose(struct stream_out *s)
{
    s->x = NULL;
    buf_shrink(&s->now, 0);
    peer_lost(s->member);
}

static void on_abort(struct http_exchange *x)
{
    lose(x->user);
}

void stream_out_attach(struct stream_out *s, struct http_exchange *x)
{
    uint64_t now = peers_now_ns(s->member->peers);

    stream_out_close(s);
    s->x = x;
    x->user = s;
    x->on_abort = on_abort;
    s->waiting = 0;
    s->taken_ns = s->written_ns = now;
    frames_writer_init(&s->frames, s->frames.kind);
}

bool stream_out_add(struct stream_out *s, const struct raft_message *m)
{
    return s->waiting + s->now.n < WAITING_MAX && frames_write(&s->frames, m, &s->now) == 0;
}

/* Records whether the member has taken bytes since the last call. It must also run before each
 * write, because the new bytes hide that the earlier ones have left. */
static void note_progress(struct stream_out *s, uint64_t now_ns)
{
    const size_t waiting = s->x->ops->waiting(s->x);

    if (!waiting || waiting < s->waiting)
        s->taken_ns = now_ns;
    s->waiting = waiting;
}

void stream_out_flush(struct stream_out *s)
{
    if (!s->now.n || !s->x)
        return;
    note_progress(s, peers_now_ns(s->member->peers));
    int r = s->x->ops->send(s->x, buf_slice(&s->now));
    s->member->counts.sent += r < 0 ? 0 : s->now.n;
    buf_shrink(&s->now, NOW_KEEP);
    if (r < 0) { /* what follows would not go on where the last frame ended */
        stream_out_close(s);
        peer_lost(s->member);
        return;
    }
    s->waiting = s->x->ops->waiting(s->x);
    s->written_ns = peers_now_ns(s->member->peers);
}

void stream_out_tick(struct stream_out *s, uint64_t now_ns)
{
    if (!s->x)
        return;
    note_progress(s, now_ns);
    if (now_ns - s->taken_ns > PEER_SILENCE_MS * NS_PER_MS) {
        log_warn(COMPONENT, "a member takes nothing that is sent to it",
                 LOG_HEX("remote-peer-id", s->member->id), LOG_U64("bytes-waiting", s->waiting));
        stream_out_close(s);
        peer_lost(s->member);
        return;
    }
    if (now_ns - s->written_ns < PEER_HEARTBEAT_MS * NS_PER_MS)
        return;
    if (frames_write_heartbeat(&s->frames, &s->now) == 0)
        stream_out_flush(s);
}

void stream_out_close(struct stream_out *s)
{
    struct http_exchange *x = take_ptr(&s->x);

    buf_shrink(&s->now, 0);
    if (x)
        x->ops->end(x);
}
