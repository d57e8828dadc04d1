/* A store that the leader sent takes the place of ours, while clients stay connected: the log gets
 * its mark, the old store is closed once nobody reads it, the new one opened. A crash at any moment
 * leaves one of the two (snapshot/install.h). */
#include "etcd/server/server_internal.h"

#include <fcntl.h>

#include "base/log.h"
#include "etcd/snapshot/install.h"

/* The mark replaces all entries if it stands above the last one. What we have beyond our commit
 * index is not the leader's, and goes first. */
static int mark_log(struct server *s)
{
    struct raft_hard_state hs = s->log.hard_state;
    /* After a crash the log's commit index may be older than its last mark. */
    uint64_t commit = MAX(s->log.commit, s->log.marked_index);
    struct raft_entry cut = {.index = commit + 1, .term = s->incoming.snapshot.term};
    struct batch b = {.last_index = 0};

    hs.commit = s->incoming.snapshot.index;
    buf_init(&b.frame, WAL_FRAME_BYTES_MAX);
    b.job.frame = &b.frame;
    wal_frame_begin(&b.frame);
    if (s->log.last > commit && cut.index <= s->incoming.snapshot.index) {
        wal_frame_entry(&b.frame, &cut);
        b.job.last_index = cut.index;
    }
    wal_frame_snapshot(&b.frame, s->incoming.snapshot.index, s->incoming.snapshot.term);
    wal_frame_hard_state(&b.frame, &hs);
    log_writer_inline(s->writer, &b.job);
    buf_deinit(&b.frame);
    if (b.job.result < 0 && b.job.result != -ENOSPC)
        server_die("the log cannot be written", b.job.err.msg);
    return b.job.result;
}

static void replace_store(struct server *s)
{
    int64_t last_rev = mvcc_revision(s->mvcc);
    uint64_t last_v2 = server_v2_index(s);
    struct err e = {0};
    cleanup_free char *path = xasprintf("%s/db", s->snap_dir);
    /* While the old file is open, replacing it frees no blocks on the event loop. */
    const int old_fd = server_may_free_later(s) ? open(path, O_RDWR | O_CLOEXEC) : -1;

    server_close_store(s);
    int r = install_finish(s->snap_dir, s->incoming.snapshot.index, &e);
    if (r == 0)
        r = err_set(&e, ERR_INTERNAL, "it is gone");
    if (r > 0)
        r = server_open_store(s, &e);
    if (r < 0)
        server_die("the snapshot that was received cannot take the store's place", e.msg);
    if (old_fd >= 0)
        server_close_copy(s, old_fd);
    if (s->started)
        server_fetch_tick(s);
    server_check_replaced(s);
    server_end_calls_of_deleted_users(s);
    watch_hub_replace_store(s->watches, s->mvcc, last_rev);
    server_v2_replaced(s, last_v2);
    server_know_members(s);
    log_info("snapshot", "applied snapshot", LOG_U64("index", s->incoming.snapshot.index),
             LOG_I64("revision", mvcc_revision(s->mvcc)));
}

/* Views of the old store end soon: they were told to. */
void server_install_step(struct server *s)
{
    if (!server_is_installing(s) || s->jobs.open || s->views || log_writer_busy(s->writer) ||
        !list_empty(&s->log.gathered) || mark_log(s) < 0)
        return;
    s->log.hard_state_dirty = false;
    s->log.last = s->log.commit = s->log.marked_index = s->incoming.snapshot.index;
    s->cut.allowed = s->cut.next =
        (struct log_place){s->incoming.snapshot.index, s->incoming.snapshot.term};
    s->incoming.install = INSTALL_JUST_DONE;
    replace_store(s);
    raft_installed(s->raft, s->incoming.snapshot.index);
    server_turn_soon(s);
}

void server_install(struct server *s, const struct raft_snapshot *snapshot)
{
    s->incoming.snapshot = *snapshot;
    s->incoming.install = INSTALL_WAITS;
    db_views_stop(s->db);
    server_turn_soon(s);
}
