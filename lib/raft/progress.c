#include "raft/progress.h"

/* --- window (etcd-io/raft: tracker.Inflights) --- */

bool window_full(const struct window *w)
{
    return w->n == w->max || w->bytes >= w->bytes_max;
}

void window_add(struct window *w, uint64_t last, uint64_t bytes)
{
    assert(!window_full(w));
    if (!w->ring)
        w->ring = xmalloc(w->max * sizeof w->ring[0]);
    w->ring[(w->start + w->n++) % w->max] = (struct window_message){last, bytes};
    w->bytes += bytes;
}

void window_free_to(struct window *w, uint64_t index)
{
    while (w->n && w->ring[w->start].last <= index) {
        w->bytes -= w->ring[w->start].bytes;
        w->start = (w->start + 1) % w->max;
        w->n--;
    }
}

/* --- progress (etcd-io/raft: tracker.Progress) --- */

void progress_init(struct progress *p, uint64_t next, size_t window_max, uint64_t bytes_max)
{
    *p = (struct progress){
        .next = MAX(next, 1ULL),
        .recent = true,
        .due = true,
        .window = {.max = window_max, .bytes_max = bytes_max},
    };
}

void progress_deinit(struct progress *p)
{
    free(take_ptr(&p->window.ring));
}

static void enter(struct progress *p, enum progress_state state)
{
    p->state = state;
    p->paused = p->fetching = false;
    p->snapshot = 0;
    p->window.start = p->window.n = 0;
    p->window.bytes = 0;
}

void progress_reset(struct progress *p, uint64_t next)
{
    enter(p, PROGRESS_PROBE);
    p->match = p->sent_commit = p->awaited = p->read_round = 0;
    p->next = next;
    p->recent = false;
    p->due = true;
}

void progress_probe(struct progress *p)
{
    uint64_t installed = p->state == PROGRESS_SNAPSHOT ? p->snapshot : 0;

    enter(p, PROGRESS_PROBE);
    p->next = MAX(p->match, installed) + 1;
    p->sent_commit = MIN(p->sent_commit, p->next - 1);
}

void progress_replicate(struct progress *p)
{
    enter(p, PROGRESS_REPLICATE);
    p->next = p->match + 1;
}

void progress_snapshot(struct progress *p, uint64_t index)
{
    enter(p, PROGRESS_SNAPSHOT);
    p->snapshot = p->sent_commit = index;
    p->next = index + 1;
}

bool progress_paused(const struct progress *p)
{
    return p->paused || p->fetching || p->state == PROGRESS_SNAPSHOT;
}

void progress_sent(struct progress *p, size_t n, uint64_t bytes, uint64_t commit)
{
    assert(p->state != PROGRESS_SNAPSHOT);
    p->due = false;
    p->sent_commit = commit;
    if (p->state == PROGRESS_PROBE) {
        p->paused = true;
        return;
    }
    if (n) {
        p->next += n;
        window_add(&p->window, p->next - 1, bytes);
    }
    p->paused = window_full(&p->window);
}

bool progress_matched(struct progress *p, uint64_t index)
{
    if (index <= p->match)
        return false;
    p->match = index;
    p->next = MAX(p->next, index + 1);
    p->paused = false;
    return true;
}

bool progress_rejected(struct progress *p, uint64_t rejected, uint64_t hint)
{
    if (p->state == PROGRESS_SNAPSHOT)
        return false; /* from before */
    if (p->state == PROGRESS_REPLICATE) {
        if (rejected <= p->match)
            return false; /* sent before it matched */
        progress_probe(p);
        return true;
    }
    if (rejected != p->next - 1)
        return false; /* not the answer to this probe */
    p->next = MAX(MIN(rejected, hint + 1), p->match + 1);
    p->sent_commit = MIN(p->sent_commit, p->next - 1);
    p->paused = false;
    return true;
}

bool progress_wants_commit(const struct progress *p, uint64_t commit)
{
    return commit > p->sent_commit && p->sent_commit < p->next - 1;
}
