#include "fleet/trust/log_copier.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/statvfs.h>

#include "base/clock.h"
#include "fleet/core/verdict.h"
#include "fleet/trust/ledger_store.h"
#include "fleet/trust/ledger_update.h"
#include "fleet/trust/log_copy.h"
#include "fleet/trust/log_peer.h"
#include "fleet/trust/log_turn.h"

#define PROBLEM_FILE RUN_DIR "/log-copier.json"
/* The limit on parallel copies. With TPMs that need 3 s, 1,000 machines take a third of a challenge
 * period. */
#define THREADS_MAX 32
/* The time for copying one machine's logs, and for fetching from other servers. The next run goes
 * on with what is left. */
#define TURN_MS 60000
/* The same before a removal, and the wait for the lock then. A machine that leaves waits for the
 * response meanwhile. */
#define REMOVAL_MS 3000
/* After this time without a finished run, copying counts as stalled. No run takes so long, unless
 * most machines hang. */
#define STALLED_S 1800
/* For so long after its join, a server waits for the copies of a server that does not respond.
 * After that it takes what the machines themselves still have. */
#define PEER_WAIT_S   900
#define FETCH_PAUSE_S 3600

/* For each kind of log, the fraction of the file system that all copies share, and the limit on one
 * copy. An audit reads rkt's log into memory, and vault itself keeps half as much as its limit
 * here. */
static const struct {
    uint64_t divisor, max;
} limits[LOG_KINDS] = {{10, UINT64_C(128) << 20}, {20, UINT64_C(1) << 30}};

struct run {
    struct fleet *f;
    const char *only; /* The name of the one machine to copy, or NULL. */
    struct log_terms terms;
    struct ledger ledger;
    struct json *checkpoints; /* What ledger_get_checkpoints gives, or NULL without etcd. */
    bool lacks_policy;        /* The ledger is up to date, but an old policy's file is missing. */
    struct log_peers peers;
    struct log_turn *turns;
    size_t n_turns;
    atomic_size_t next, failing;
    /* The first failure. Only the thread that first raises `failing` writes it. */
    struct err problem;
};

static void note_failure(struct run *run, const char *id, const struct err *why)
{
    if (atomic_fetch_add(&run->failing, 1) == 0)
        err_say(&run->problem, ERR_UNHEALTHY, "the logs of %.*s: %s", (int)strcspn(id, "."), id,
                why->msg);
}

/* Copying needs no quorum, so after a failure it goes on with this server's copy of the ledger. */
static int update_ledger(struct run *run, struct err *e)
{
    struct ledger *l = &run->ledger;

    ledger_deinit(l);
    ledger_init(l, &run->f->a);
    const int r = ledger_update(run->f, l, e);
    run->terms.ledger_seq = l->n;
    run->terms.ledger_hash = ledger_hash(l, l->n);
    /* A policy may be lost for good, and the checkpoints do not depend on it. */
    run->lacks_policy = r == ERR_NOT_FOUND;
    return run->lacks_policy ? 0 : r;
}

/* --- the copies of other servers --- */

static bool is_new_server(const struct run *run)
{
    const struct machine *self = roster_find_key(&run->f->roster, run->f->self.key);

    return self && llabs(fleet_now_s() - self->tpm.since_s) < PEER_WAIT_S;
}

/* A copy that no server could supply intact is asked for again only after FETCH_PAUSE_S, because
 * each attempt reads all of it. */
static int fetch(struct run *run, struct fleet *task, const struct ledger_log *log,
                 struct json *record, struct err *e)
{
    const struct log_extent own = log_record_extent(record);
    const int64_t failed_s = json_get_i64(record, "fetch_failed_s", 0);

    if (!run->terms.all && llabs(fleet_now_s() - failed_s) < FETCH_PAUSE_S)
        return err_say(e, ERR_MALFORMED, "%s", text_member(&task->a, record, "fetch_failure"));
    const int r = log_peer_fetch(&run->peers, &run->f->roster, run->f->self.key, log, &own, e);
    if (r != ERR_MALFORMED)
        return r;
    json_set_cstr(record, "fetch_failed_s", json_i64(&task->a, fleet_now_s()));
    json_set_cstr(record, "fetch_failure", json_cstr(&task->a, e->msg));
    (void)log_write_record(task, COPIES_DIR, log->id, record, NULL);
    return r;
}

/* Fetches a log's copy if this server has none, if it has less than the ledger names, or if the
 * machine has rotated away what follows it. Returns whether the machine itself may be asked. */
static bool catch_up(struct run *run, const struct ledger_log *log)
{
    cleanup_fleet struct fleet task;
    struct json *record = NULL;
    struct err e = {0};

    fleet_init(&task);
    if (log_read_record(&task, COPIES_DIR, log->id, &record, &e) < 0)
        return true;
    const struct log_extent own = log_record_extent(record);
    const bool may_exist = !run->checkpoints || json_get(run->checkpoints, log->id);
    const bool is_absent = may_exist && !json_get(record, "request");
    const bool has_gap = json_get_bool(record, "behind", false);
    const bool is_behind =
        log->ended_seq ? log_extent_is_longer(&log->extent, &own) : is_absent || has_gap;
    /* Until the ledger has the key, a peer's copy could not be verified. It is then very young. */
    if (!is_behind || !*log->key)
        return true;
    int r = fetch(run, &task, log, record, &e);
    /* A gap is blamed on the machine only once each server has said that it cannot fill it. */
    const bool waits = r <= 0 && run->peers.silent->n && (has_gap || is_new_server(run));
    if (r == 0 && waits)
        r = err_say(&e, ERR_UNAVAILABLE, "it waits for the copy that the server %.*s may have",
                    SLICE_ARG(run->peers.silent->first->key));
    if (r < 0)
        note_failure(run, log->id, &e);
    return !waits && r != ERR_DEADLINE;
}

static void catch_up_on_former_machines(struct run *run)
{
    for (const struct ledger_log *log = run->ledger.first; log; log = log->next)
        if (log->ended_seq)
            (void)catch_up(run, log);
}

/* --- space --- */

/* Prunes a former machine's copies to where the ledger says that they begin, and adds up what is
 * left. If that is more than `room`, it proposes later beginnings to the ledger. */
static int limit_former_copy(const struct run *run, const char *id, const uint64_t room[LOG_KINDS],
                             bool may_prune, uint64_t used[LOG_KINDS], struct err *e)
{
    const struct ledger_log *log = ledger_find(&run->ledger, id);
    cleanup_fleet struct fleet f;
    struct json *record = NULL;

    fleet_init(&f);
    const char *dir = log_copy_dir(&f.a, COPIES_DIR, id);
    const bool has_ended = log && log->ended_seq;
    int r = has_ended ? log_read_record(&f, COPIES_DIR, id, &record, e) : 0;
    struct log_extent extent = log_record_extent(record);
    const struct log_extent before = extent;
    for (enum copy_kind k = 0; r == 0 && k < LOG_KINDS; k++) {
        struct log_copy c;
        r = log_copy_list(&f.a, dir, k, &c, e);
        if (r == 0 && has_ended && may_prune) {
            extent.start[k] = MAX(extent.start[k], log->extent.start[k]);
            r = log_copy_prune(&c, log->extent.start[k], e);
        }
        if (r == 0 && has_ended && c.bytes > room[k])
            r = log_copy_choose_start(&c, room[k], fleet_now_s(), &extent.start[k], e);
        used[k] += c.bytes;
    }
    if (r < 0 || !json_get(record, "request") || memcmp(&before, &extent, sizeof extent) == 0)
        return r;
    log_record_set_starts(&f.a, record, &extent);
    return log_write_record(&f, COPIES_DIR, id, record, e);
}

/* Whether this server's own TPM has signed all of the ledger. */
static bool is_ledger_signed(struct run *run, const char *own_id)
{
    struct json *record = NULL;

    return log_read_record(run->f, COPIES_DIR, own_id, &record, &(struct err){0}) == 0 &&
           json_get_i64(json_get(record, "request"), "ledger", 0) == run->ledger.n;
}

/* The copies of former machines may take half of the space together, and the members share the
 * rest. */
static int divide_space(struct run *run, const struct json *members, bool may_prune, struct err *e)
{
    struct fleet *f = run->f;
    const size_t counts[LOG_KINDS] = {f->roster.n, roster_count_servers(&f->roster)};
    uint64_t total[LOG_KINDS], room[LOG_KINDS], used[LOG_KINDS] = {0};
    size_t former[LOG_KINDS] = {0};
    struct json *ids = NULL;
    struct statvfs fs;

    if (statvfs(COPIES_DIR, &fs) < 0)
        return err_set(e, -errno, "look at " COPIES_DIR);
    for (enum copy_kind k = 0; k < LOG_KINDS; k++) {
        for (const struct ledger_log *log = run->ledger.first; log; log = log->next)
            former[k] += log->extent.end[k] > 0;
        total[k] = fs.f_blocks * fs.f_frsize / limits[k].divisor;
        room[k] = total[k] / 2 / (former[k] ?: 1);
    }
    const int r = log_list_dir(&f->a, COPIES_DIR "/machines", &ids, e);
    json_each (item, ids) {
        const char *id = text_copy(&f->a, item->text);
        struct err why = {0};
        if (!json_get(members, id) && limit_former_copy(run, id, room, may_prune, used, &why) < 0)
            note_failure(run, id, &why);
    }
    for (enum copy_kind k = 0; k < LOG_KINDS; k++) {
        const uint64_t left = total[k] - MIN(total[k], used[k]);
        run->terms.share[k] = MIN(left / (counts[k] ?: 1), limits[k].max);
    }
    return r;
}

/* --- a run --- */

/* Decides whose logs are copied, after fetching what other servers have of them. */
static int prepare(struct run *run, struct err *e)
{
    struct fleet *f = run->f;
    struct json *members = json_obj(&f->a);
    bool may_prune = false;

    run->peers = (struct log_peers){
        &f->a, clock_mono_ns(&clock_system) + run->terms.turn_ms * NS_PER_MS, json_obj(&f->a)};
    run->turns = arena_alloc(&f->a, (f->roster.n + 1) * sizeof *run->turns);
    assert(run->turns);
    roster_each (m, &f->roster) {
        if (m->removing)
            continue;
        const char *id = ledger_id(&run->ledger, &f->a, m->name, m->key, m->tpm.ek);
        const struct ledger_log *log = ledger_find(&run->ledger, id);
        const bool is_self = strcmp(m->key, f->self.key) == 0;
        json_set_cstr(members, id, json_cstr(&f->a, role_names[m->role]));
        may_prune |= is_self && is_ledger_signed(run, id);
        const bool may_ask = m->tpm.ek && (!log || catch_up(run, log));
        if (may_ask && (!run->only || strcmp(m->name, run->only) == 0))
            run->turns[run->n_turns++] =
                (struct log_turn){m, id, log_extent_read(json_get(run->checkpoints, id)), is_self};
    }
    catch_up_on_former_machines(run);
    return log_peer_finish(&run->peers, e) ?: log_write_text(f, COPIES_DIR "/members.json", json_text(&f->a, members), e)
               ?: divide_space(run, members, may_prune, e);
}

static void take_turn(struct run *run, struct log_turn *turn)
{
    struct err e = {0};

    if (log_turn_take(&run->terms, turn, &e) < 0)
        note_failure(run, turn->id, &e);
}

/* This server's own turn is left for the end, when the ledger has all that the run has found. */
static void *take_turns(void *ctx)
{
    struct run *run = ctx;

    for (size_t i; (i = atomic_fetch_add(&run->next, 1)) < run->n_turns;)
        if (!run->turns[i].signs_ledger)
            take_turn(run, &run->turns[i]);
    return NULL;
}

static void take_turns_in_threads(struct run *run)
{
    pthread_t threads[THREADS_MAX];
    size_t started = 0;

    while (started + 1 < MIN(run->n_turns, (size_t)THREADS_MAX) &&
           pthread_create(&threads[started], NULL, take_turns, run) == 0)
        started++;
    take_turns(run);
    while (started)
        pthread_join(threads[--started], NULL);
}

/* Tells the other servers of logs that have grown. Two servers may write at once, and the shorter
 * checkpoint may stay, which only asks less of the next copy. */
static int store_checkpoints(struct run *run, struct err *e)
{
    int r = 0;

    for (const struct log_turn *t = run->turns; r == 0 && t < run->turns + run->n_turns; t++) {
        const struct ledger_log *log = ledger_find(&run->ledger, t->id);
        if (log && !log->ended_seq && log_extent_is_longer(&t->extent, &t->known))
            r = ledger_put_checkpoint(run->f, t->id, &t->extent, e);
    }
    return r;
}

/* Whether a turn may have found something for the ledger. */
static bool has_news(const struct run *run)
{
    for (size_t i = 0; i < run->n_turns; i++)
        if (run->turns[i].was_due)
            return true;
    return false;
}

/* Copies the logs. A failure of the ledger goes into `ledger_failure`, and stops nothing. */
static int copy_all(struct run *run, struct err *ledger_failure, struct err *e)
{
    int shared = update_ledger(run, ledger_failure);

    shared = shared ?: ledger_get_checkpoints(run->f, &run->checkpoints, ledger_failure);
    int r = fleet_make_dir(COPIES_DIR "/keys", 0700, e) ?: prepare(run, e);
    if (r < 0)
        return r;
    take_turns_in_threads(run);
    const int64_t known_entries = run->ledger.n;
    if (shared == 0 && has_news(run))
        shared = update_ledger(run, ledger_failure);
    /* A new entry may name a longer copy on another server, without which the audit would fail. */
    if (run->ledger.n > known_entries)
        catch_up_on_former_machines(run);
    for (struct log_turn *t = run->turns; t < run->turns + run->n_turns; t++) {
        if (t->signs_ledger)
            take_turn(run, t);
        if (t->lacks_record)
            r = err_say(e, -EIO, "cannot write to " COPIES_DIR ": %s", run->problem.msg);
    }
    shared = shared ?: store_checkpoints(run, ledger_failure);
    /* An etcd without a quorum has a warning of its own. */
    if (shared == 0 ? !run->lacks_policy : fleet_is_transient(shared))
        *ledger_failure = (struct err){0};
    return r;
}

static void run_init(struct run *run, struct fleet *f, unsigned turn_ms)
{
    const int64_t period_s = (int64_t)verdict_times(&f->a, &f->roster.settings).period_ms / 1000;

    *run = (struct run){f, .terms = {.period_s = period_s, .turn_ms = turn_ms}};
    ledger_init(&run->ledger, &f->a);
}

int log_copier_run(struct fleet *f, bool all, struct err *e)
{
    cleanup_shared_lock int lock = fleet_lock_shared("log-copier", STALLED_S * 1000, e);
    struct err ledger_failure = {0};
    struct run run;

    run_init(&run, f, TURN_MS);
    run.terms.all = all;
    const int r = lock < 0 ? lock : copy_all(&run, &ledger_failure, e);
    ledger_deinit(&run.ledger);
    const char *problem = r < 0 ? text_fmt(&f->a, "the logs: %s", e->msg) : run.problem.msg;
    if (run.failing > 1)
        problem = text_fmt(&f->a, "%s (and %zu more)", problem, run.failing - 1);
    if (r == 0 && *ledger_failure.msg)
        problem = text_fmt(&f->a, "the audit's ledger: %s", ledger_failure.msg);
    struct json *state = text_object(&f->a, "problem", problem, NULL);
    json_set_cstr(state, "uptime_s", json_i64(&f->a, fleet_uptime_s()));
    return log_write_text(f, PROBLEM_FILE, json_text(&f->a, state), r < 0 ? NULL : e) ?: r;
}

/* Takes one machine's turn while another run has the lock. That run fetches and prunes. */
static void copy_beside_run(struct run *run, const struct machine *m)
{
    (void)update_ledger(run, &(struct err){0});
    struct log_turn turn = {m, ledger_id(&run->ledger, &run->f->a, m->name, m->key, m->tpm.ek)};
    const struct ledger_log *log = ledger_find(&run->ledger, turn.id);
    struct json *record = NULL;

    for (enum copy_kind k = 0; k < LOG_KINDS; k++)
        run->terms.share[k] = limits[k].max;
    /* A first copy is left to the run, which asks the other servers for it. */
    if (log && log_read_record(run->f, COPIES_DIR, log->id, &record, &(struct err){0}) == 0 &&
        json_get(record, "request"))
        take_turn(run, &turn);
}

/* Failures are ignored, because the audit shows the time up to which the logs were copied. */
static void copy_last_lines(const struct machine *m)
{
    cleanup_shared_lock int lock = fleet_lock_shared("log-copier", REMOVAL_MS, &(struct err){0});
    cleanup_fleet struct fleet task;
    struct err e = {0};
    struct run run;

    fleet_init(&task);
    if (fleet_load_member(&task, ROLE_SERVER, &e) < 0)
        return;
    run_init(&run, &task, REMOVAL_MS);
    run.only = m->name;
    run.terms.all = true;
    if (lock < 0)
        copy_beside_run(&run, m);
    else
        (void)copy_all(&run, &e, &e);
    ledger_deinit(&run.ledger);
}

/* Whether this server lacks a policy that only other servers may have, or is busy fetching it. */
static bool lacks_policy(struct err *e)
{
    cleanup_fleet struct fleet task;
    cleanup_ledger struct ledger l;

    fleet_init(&task);
    ledger_init(&l, &task.a);
    const int r = fleet_load_member(&task, ROLE_SERVER, e) ?: ledger_update(&task, &l, e);
    return r == ERR_NOT_FOUND || r == ERR_IN_USE;
}

int log_copier_before_removal(struct fleet *f, const struct machine *m, struct err *e)
{
    if (!f->roster.settings.trusted || m->removing)
        return 0;
    copy_last_lines(m);
    if (m->role == ROLE_SERVER && log_peer_is_fetching(f))
        return err_say(e, ERR_UNAVAILABLE,
                       "%s is still fetching the copies of the logs from the other servers",
                       f->self.name);
    if (m->role == ROLE_SERVER && lacks_policy(e))
        return err_wrap(e, ERR_UNAVAILABLE, "%s may still need the policies that %s has",
                        f->self.name, m->name);
    return 0;
}

static atomic_bool running;

/* The result is ignored here, because log_copier_warning reports a failure, or that no run has
 * ended. */
static void *run_in_background(void *ctx)
{
    cleanup_fleet struct fleet f;
    struct err e = {0};

    fleet_init(&f);
    if (fleet_load_member(&f, ROLE_SERVER, &e) == 0)
        (void)log_copier_run(&f, false, &e);
    running = false;
    return NULL;
}

int log_copier_step(struct fleet *f, struct err *e)
{
    static int64_t due_s;
    pthread_t thread;

    if (!f->roster.settings.trusted || fleet_uptime_s() < due_s || atomic_exchange(&running, true))
        return 0;
    due_s = fleet_uptime_s() + (int64_t)verdict_times(&f->a, &f->roster.settings).retry_ms / 1000;
    const int r = -pthread_create(&thread, NULL, run_in_background, NULL);
    if (r == 0)
        return -pthread_detach(thread);
    running = false;
    return err_set(e, r, "start a thread");
}

const char *log_copier_warning(struct fleet *f)
{
    struct json *state = NULL;
    struct err e = {0};

    if (!f->roster.settings.trusted || f->self.role != ROLE_SERVER)
        return NULL;
    if (log_read_object(f, PROBLEM_FILE, &state, &e) < 0)
        return text_fmt(&f->a, "cannot copy the logs: %s", e.msg);
    if (fleet_uptime_s() - json_get_i64(state, "uptime_s", fleet_uptime_s()) > STALLED_S)
        return "cannot copy the logs: no run has ended for half an hour";
    const char *problem = text_member(&f->a, state, "problem");
    return *problem ? text_fmt(&f->a, "cannot copy %s", problem) : NULL;
}
