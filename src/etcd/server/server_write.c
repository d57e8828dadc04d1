/* The way of a write, middle part: entries and hard state gather in frames, one of which is made
 * durable at a time, while messages go out at once. */
#include "etcd/server/server_internal.h"

#include "base/log.h"

#define FRAME_BUF_KEEP (256u * 1024) /* memory an idle batch keeps */
#define BURST_MS       2 /* how much later a member may hear what nobody there has asked for */
#define BURST_SENDS    2 /* within that time are a burst */
/* Committed entries may take as much memory as uncommitted ones. */
#define BACKLOG_BYTES_MAX UNCOMMITTED_BYTES_MAX

void server_write_init(struct server *s)
{
    list_init(&s->log.gathered);
    list_init(&s->log.spare_batches);
    list_init(&s->log.revocations);
    list_init(&s->log.renewals);
    arena_init(&s->apply_arena, APPLY_ARENA_BYTES);
}

static void free_batches(struct list *l)
{
    list_for_each (it, l) {
        struct batch *b = container_of(it, struct batch, link);
        buf_deinit(&b->frame);
        free(b);
    }
    list_init(l);
}

void server_write_free(struct server *s)
{
    if (s->log.writing)
        list_add_tail(&s->log.gathered, &s->log.writing->link);
    free_batches(&s->log.gathered);
    free_batches(&s->log.spare_batches);
    server_forget_revocations(s, UINT64_MAX);
    server_forget_renewals(s);
    arena_deinit(&s->apply_arena);
}

/* --- gather and write --- */

static struct batch *new_batch(struct server *s)
{
    struct batch *b;

    if (list_empty(&s->log.spare_batches)) {
        b = xcalloc(1, sizeof *b);
        buf_init(&b->frame, s->machine->frame_bytes);
    } else {
        b = list_first(&s->log.spare_batches, struct batch, link);
        list_del(&b->link);
        b->last_index = b->last_term = 0;
        b->written_bytes = 0;
        b->awaited = false;
    }
    b->job = (struct log_job){.frame = &b->frame};
    wal_frame_begin(&b->frame);
    list_add_tail(&s->log.gathered, &b->link);
    return b;
}

static struct batch *gathering(struct server *s)
{
    return list_empty(&s->log.gathered) ? new_batch(s)
                                        : container_of(s->log.gathered.prev, struct batch, link);
}

/* Appends to the newest frame, or to a new one when it is full. One entry always fits an empty
 * frame: the request limit is far below a frame's. */
static struct batch *gather_entry(struct server *s, const struct raft_entry *e)
{
    struct batch *b = gathering(s);

    if (wal_frame_entry(&b->frame, e) < 0) {
        b = new_batch(s);
        int r = wal_frame_entry(&b->frame, e);
        assert(r == 0);
    }
    server_note_revocation(s, e);
    server_note_renewal(s, e);
    b->last_index = s->log.last = e->index;
    b->last_term = e->term;
    b->awaited = true;
    b->written_bytes += e->data.n + PROPOSE_OVERHEAD;
    return b;
}

static struct batch *gather_hard_state(struct server *s)
{
    struct batch *b = gathering(s);
    struct raft_hard_state hs = s->log.hard_state;

    /* A snapshot's commit index is written only with its mark, which may be waiting for room. */
    if (server_is_installing(s))
        hs.commit = s->log.commit;
    if (wal_frame_hard_state(&b->frame, &hs) < 0)
        b = new_batch(s), (void)wal_frame_hard_state(&b->frame, &hs);
    s->log.hard_state_dirty = false;
    s->log.commit = hs.commit;
    return b;
}

/* The log is cut behind the snapshot mark: everything up to it is durable in the store. */
static void gather_snapshot_mark(struct server *s)
{
    if (s->cut.allowed.index <= s->log.marked_index)
        return;
    struct batch *b = gathering(s);
    if (wal_frame_snapshot(&b->frame, s->cut.allowed.index, s->cut.allowed.term) < 0)
        return; /* next time */
    b->job.release_index = s->cut.allowed.index;
    s->log.marked_index = s->cut.allowed.index;
}

/* A write now and then goes to all members at once, and so does its commit. In a burst, what nobody
 * waits for is gathered. */
static void note_sent(struct server *s)
{
    if (!server_leads(s) || s->cluster.n == 1 || !s->started)
        return;
    if (!s->burst.on)
        s->machine->wake(s->machine, WAKE_BURST, BURST_MS);
    s->burst.on = true;
    if (++s->burst.sends == BURST_SENDS)
        raft_set_thrifty(s->raft, true);
}

void server_burst_step(struct server *s)
{
    bool goes_on = s->burst.sends >= BURST_SENDS;

    s->burst.sends = 0;
    s->burst.on = goes_on;
    if (!goes_on)
        s->machine->wake(s->machine, WAKE_BURST, 0);
    raft_set_thrifty(s->raft, false);
    server_turn(s);
    raft_set_thrifty(s->raft, goes_on);
}

/* Takes what raft has to say: messages to the others, entries and hard state into frames, committed
 * entries to the store. A commit index that moved alone waits for the next entries: it can be told
 * from them. */
static void drain_ready(struct server *s)
{
    struct raft_ready rd;

    server_pass_held(s);
    server_ask_reads(s);
    while (raft_ready(s->raft, &rd)) {
        server_send(s, &rd);
        if (rd.hard_state_changed) {
            s->log.hard_state = rd.hard_state;
            s->log.hard_state_dirty = true;
        }
        if (rd.snapshot)
            server_install(s, rd.snapshot);
        if (s->log.hard_state_dirty && (rd.must_sync || rd.nentries))
            gather_hard_state(s)->awaited = true;
        for (size_t i = 0; i < rd.nentries; i++)
            gather_entry(s, &rd.entries[i]);
        if (rd.nentries) {
            gather_snapshot_mark(s);
            note_sent(s);
        }
        if (rd.ncommitted)
            server_apply(s, rd.committed, rd.ncommitted);
        server_answer_reads(s, rd.reads, rd.nreads);
        server_note_leader(s);
    }
    server_renewals_committed(s);
    if (s->spare.failed &&
        s->cut.allowed.index > s->log.marked_index) { /* no entry may come to take it along */
        if (s->log.hard_state_dirty)
            gather_hard_state(s);
        gather_snapshot_mark(s);
    }
}

/* Nothing of the batch was written because no new segment was to be had yet: it waits for one. */
static bool put_back(struct server *s, struct batch *b)
{
    if (b->job.result != -ENOSPC)
        return false;
    list_add_head(&s->log.gathered, &b->link);
    s->spare.awaited = true;
    server_spare_maybe(s);
    return true;
}

static void batch_written(struct server *s, struct batch *b)
{
    if (b->job.result < 0)
        server_die("the log cannot be written", b->job.err.msg);
    histogram_observe_ns(&s->metrics.wal_write, b->job.duration_ns - b->job.sync_ns);
    histogram_observe_ns(&s->metrics.wal_fsync, b->job.sync_ns);
    s->log.last_sync_ns = b->job.duration_ns;
    s->stats.wal_bytes += b->frame.n;
    if (b->awaited)
        raft_persisted(s->raft, b->last_index, b->last_term);
    if (b->job.release_index)
        raft_compacted(s->raft, b->job.release_index);
    buf_shrink(&b->frame, FRAME_BUF_KEEP);
    list_add_tail(&s->log.spare_batches, &b->link);
    s->log.unwritten_bytes -= MIN(s->log.unwritten_bytes, (uint64_t)b->written_bytes);
    server_spare_maybe(s);
}

/* The log runs ahead of a slow backend, until the entries between them take too much memory. A
 * leader whose log waits loses its office, which one long apply must not cause. */
static bool backlog_is_full(const struct server *s)
{
    struct raft_status st;

    raft_status(s->raft, &st);
    return st.committed_bytes > BACKLOG_BYTES_MAX && st.applied < MIN(st.commit, st.persisted) &&
           (st.state != RAFT_LEADER || server_store_lags(s));
}

static bool may_write(const struct server *s)
{
    return !list_empty(&s->log.gathered) && !log_writer_busy(s->writer) && !s->spare.awaited &&
           !backlog_is_full(s);
}

static struct batch *next_batch(struct server *s)
{
    struct batch *b = list_first(&s->log.gathered, struct batch, link);

    list_del(&b->link);
    b->job.last_index = b->last_index;
    return b;
}

static bool prefer_inline(const struct server *s)
{
    if (!s->started) /* a start, which waits for the log to be applied */
        return true;
    if (s->cluster.n != 1) /* heartbeats and their answers never wait for a disk */
        return false;
    struct log_load l = {.calls = s->io ? io_server_unary_open(s->io) : s->proposals.n,
                         .writes = s->proposals.n,
                         .events = s->timers.feed_on,
                         .last_sync = s->log.last_sync_ns};
    return log_better_inline(&l);
}

void server_turn(void *server)
{
    struct server *s = server;

    server_feed_maybe(s);
    server_install_step(s);
    server_aside_step(s);
    drain_ready(s);
    while (may_write(s)) {
        struct batch *b = next_batch(s);
        if (!prefer_inline(s)) {
            s->log.writing = b;
            log_writer_submit(s->writer, &b->job);
            return;
        }
        log_writer_inline(s->writer, &b->job);
        if (put_back(s, b))
            return;
        batch_written(s, b);
        drain_ready(s);
    }
}

void server_log_done(void *server, struct log_job *job)
{
    struct server *s = server;
    struct batch *b = take_ptr(&s->log.writing);

    assert(b && &b->job == job);
    if (put_back(s, b))
        return;
    batch_written(s, b);
    server_turn(s);
}

int server_catch_up(struct server *s, struct err *e)
{
    struct raft_status st;

    server_turn(s);
    if (cluster_voters(&s->cluster) == 1 && cluster_member(&s->cluster, s->member_id)) {
        raft_campaign(s->raft);
        server_turn(s);
    }
    raft_status(s->raft, &st);
    if (s->cluster.begun && s->cluster.begun <= st.applied)
        raft_compacted(s->raft, s->cluster.begun);
    if (s->spare.awaited)
        return err_set(e, ERR_NO_SPACE,
                       "no space on the disk for a new log segment: free at least %u MiB for the "
                       "log and start again",
                       WAL_SEGMENT_BYTES >> 20);
    return st.applied == st.commit ? 0
                                   : err_set(e, ERR_INTERNAL, "the log was not applied to its end");
}
