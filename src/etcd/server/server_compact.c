/* Compaction beside everything else: small steps with pauses between them, so that nobody waits for
 * long. The pauses get shorter when writers are about as fast, and all but end when a new
 * compaction overtakes the one under way: the file would otherwise grow for ever.
 *
 * Members of upstream and of release 0.3 compare a hash for the revision at which a compaction
 * ended. If there is such a member, a view is taken before anything goes, of which another thread
 * makes that hash. */
#include "etcd/server/server_internal.h"

#include "base/log.h"

/* A step with a commit is long, but one that is longer than this has waited for something else. */
#define LONG_STEP_NS (25 * NS_PER_MS)

#define RETRY_MS   10 /* A step that could not be taken is tried again after so long. */
#define HURRIED_MS 1
#define RECORDS    100             /* removed between two looks at the clock */
#define STEP_NS    (2 * NS_PER_MS) /* nobody waits longer, whatever the batch */
/* db_reserve is asked for so much for each record, which stands for three changes. */
#define RECORD_BYTES 768
/* While a view keeps freed pages from being used again, so much more has to stay for writes. */
#define VIEW_MARGIN_BYTES (256u << 10)

void server_when_compacted(struct server *s, struct compact_wait *w)
{
    list_add_tail(&s->compaction.waits, &w->link);
    server_compact_maybe(s);
}

static void finish(struct server *s)
{
    list_for_each (it, &s->compaction.waits) {
        struct compact_wait *w = container_of(it, struct compact_wait, link);
        list_del(&w->link);
        w->done(w);
    }
}

/* --- its hash --- */

struct hash_job {
    struct server *server;
    MDB_txn *view;
    struct mvcc_hash hash;
};

static int hash_run(void *arg)
{
    struct hash_job *j = arg;

    return mvcc_hash_compaction(j->server->db, j->view, &j->hash);
}

static void hash_after(void *arg, int result)
{
    struct hash_job *j = arg;
    struct server *s = j->server;

    server_view_end(s, j->view);
    s->compaction.hashing = false;
    if (result == 0)
        mvcc_hash_keep(server_written_mvcc(s), &j->hash);
    else if (result != ERR_STOPPED)
        log_warn("mvcc", "no hash of a compaction", LOG_I64("compact-revision", j->hash.rev),
                 LOG_STR("error", err_text(result)));
    free(j);
    if (!s->stopping)
        server_compact_maybe(s);
}

/* False: the store is yet to be committed, for a view to show all of it. */
static bool hash_first(struct server *s)
{
    struct mvcc_hash due;
    MDB_txn *view;

    if (server_compares_sums(s))
        mvcc_hash_forget(s->mvcc);
    if (!mvcc_hash_due(s->mvcc, &due))
        return true;
    if (!s->compaction.hashing && !server_shows_all(s))
        return false;
    /* One at a time: a member that is asked for one that it has not made computes another. */
    bool begun = !s->compaction.hashing && server_view_begin(s, &view) == 0;
    mvcc_hash_forget(s->mvcc);
    if (!begun)
        return true;
    struct hash_job *j = xmalloc(sizeof *j);
    *j = (struct hash_job){.server = s, .view = view, .hash = due};
    s->compaction.hashing = true;
    /* On a busy machine, a thread with a low priority would keep a client waiting. */
    if (list_empty(&s->compaction.waits))
        server_offload_background(s, hash_run, hash_after, j);
    else
        server_offload(s, hash_run, hash_after, j);
    return true;
}

/* --- steps --- */

/* Returns how many of the wanted records the disk has room to remove, which copies pages. */
static size_t records_that_fit(struct server *s, size_t wanted)
{
    const uint64_t margin = s->views ? VIEW_MARGIN_BYTES : 0;

    while (wanted && db_reserve(s->db, margin + wanted * RECORD_BYTES) < 0)
        wanted /= 10;
    return wanted;
}

static int remove_batch(struct server *s, uint64_t now_ns, uint64_t *io_records)
{
    int r = 1;

    while (r > 0 && *io_records < s->conf->compaction_batch) {
        size_t n = (size_t)MIN(s->conf->compaction_batch - *io_records, (uint64_t)RECORDS);
        n = records_that_fit(s, n);
        if (n == 0) { /* A commit frees the pages that were copied so far. */
            (void)server_commit(s, now_ns);
            break;
        }
        r = mvcc_compact_step(s->mvcc, n);
        *io_records += n;
        if (server_now_ns(s) - now_ns > STEP_NS)
            break;
    }
    return r;
}

static void note_step(struct server *s, uint64_t began_ns, bool was_last)
{
    struct server_metrics *m = &s->metrics;
    uint64_t now_ns = server_now_ns(s);

    histogram_observe(&m->compaction_pause_ms, (double)(now_ns - began_ns) / NS_PER_MS);
    if (!m->compaction_began_ns)
        m->compaction_began_ns = began_ns;
    if (!was_last)
        return;
    histogram_observe(&m->compaction_ms, (double)(now_ns - m->compaction_began_ns) / NS_PER_MS);
    m->compaction_began_ns = 0;
    m->compaction_ended_s = clock_wall_ns(&s->clock) / NS_PER_S;
}

/* Returns whether there is more to do, and gives the number of records that it has scanned. */
static bool step(struct server *s, uint64_t now_ns, uint64_t *ret_records)
{
    *ret_records = 0;
    if (!mvcc_compact_pending(s->mvcc))
        return false;
    const int64_t pinned = mvcc_pinned(s->mvcc);
    /* Where the store exceeds the cache, some entry nearly always waits for a page. */
    const bool entries_wait = !list_empty(&s->large.later) && !server_is_fetching(s, FETCH_WRITE);
    if (s->large.aside || entries_wait || server_is_fetching(s, FETCH_STEP) ||
        mvcc_expanding(s->mvcc) || (pinned && pinned <= mvcc_compact_revision(s->mvcc)))
        return true;
    /* Writes that wait for the disk go first. */
    if (!hash_first(s) || server_store_fills(s))
        return true;
    int r = remove_batch(s, now_ns, ret_records);
    if (r == -EWOULDBLOCK)
        server_fetch(s, FETCH_STEP, mvcc_misses(s->mvcc));
    else if (r < 0)
        server_die_of_store(s, r);
    server_checkpoint_maybe(s, now_ns);
    if (*ret_records)
        note_step(s, now_ns, r == 0);
    if (r == 0)
        log_info("mvcc", "finished scheduled compaction",
                 LOG_I64("compact-revision", mvcc_compact_revision(s->mvcc)));
    return r != 0;
}

static uint64_t puts_so_far(const struct server *s)
{
    struct mvcc_stats st;

    mvcc_stats(s->mvcc, &st);
    return st.puts;
}

/* Half as much was written in one pause as a step removes. */
static bool writers_keep_up(const struct server *s)
{
    return puts_so_far(s) > s->compaction.puts + s->conf->compaction_batch / 2;
}

/* A compaction that is under way only ever gets faster. */
static void speed_up(struct server *s, enum compaction_state state)
{
    if (s->compaction.state != COMPACTION_IDLE && s->compaction.state < state && s->started) {
        s->compaction.state = state;
        s->machine->wake(s->machine, WAKE_COMPACT, HURRIED_MS);
    }
}

/* The steps take one part in so many of the loop's time. */
static unsigned parts_of_loop(const struct server *s)
{
    if (!list_empty(&s->compaction.waits) || puts_so_far(s) == s->compaction.puts)
        return 2;
    return s->compaction.state == COMPACTION_PACED ? 8 : 4;
}

/* Returns the time from the beginning of a step to that of the next. A step that had time for only
 * a part of a batch gets that part of the configured pause. */
static uint64_t period_ms(const struct server *s, uint64_t took_ns, uint64_t records)
{
    if (s->compaction.state == COMPACTION_HURRIED || server_is_fetching(s, FETCH_STEP))
        return HURRIED_MS;
    if (records == 0)
        return s->compaction.state == COMPACTION_PACED ? RETRY_MS : HURRIED_MS;
    const uint64_t sleep_ns =
        s->compaction.state == COMPACTION_PACED
            ? s->conf->compaction_sleep_ns / s->conf->compaction_batch * records
            : 0;
    const uint64_t share_ns = parts_of_loop(s) * MIN(took_ns, (uint64_t)LONG_STEP_NS);
    const uint64_t ms = MAX(sleep_ns, share_ns) / NS_PER_MS;

    return MAX(ms, (uint64_t)HURRIED_MS);
}

void server_compact_step(struct server *s)
{
    const uint64_t began_ns = server_now_ns(s);
    uint64_t records;

    if (writers_keep_up(s))
        speed_up(s, COMPACTION_KEEPING_UP);
    if (step(s, began_ns, &records)) {
        s->machine->wake(s->machine, WAKE_COMPACT,
                         period_ms(s, server_now_ns(s) - began_ns, records));
        s->compaction.puts = puts_so_far(s);
        return;
    }
    s->machine->wake(s->machine, WAKE_COMPACT, 0);
    s->compaction.state = COMPACTION_IDLE;
    if (!s->compaction.hashing)
        finish(s);
}

void server_compact_maybe(struct server *s)
{
    if (writers_keep_up(s))
        speed_up(s, COMPACTION_KEEPING_UP);
    if (!s->started || s->compaction.state != COMPACTION_IDLE ||
        (!mvcc_compact_pending(s->mvcc) && list_empty(&s->compaction.waits)))
        return;
    s->compaction.state = COMPACTION_PACED;
    s->compaction.puts = puts_so_far(s);
    s->machine->wake(s->machine, WAKE_COMPACT, HURRIED_MS);
}

void server_compacted(struct server *s)
{
    speed_up(s, COMPACTION_HURRIED);
    server_compact_maybe(s);
}
