#include "fleet/trust/challenger.h"

#include <pthread.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/map.h"
#include "base/rng.h"
#include "fleet/client/api.h"
#include "fleet/cluster/access.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/verdict.h"
#include "fleet/kubernetes/kubernetes.h"
#include "fleet/status/report.h"
#include "fleet/trust/time_floor.h"
#include "fleet/trust/trust.h"

/* The limit on new challenges in a round. It reaches MACHINES_MAX machines in half a challenge
 * period. */
#define STARTS_PER_ROUND 32
/* The limit on running challenges. A machine that hangs keeps its thread for minutes. */
#define RUNNING_MAX 128
/* A longer gap between two steps does not count as time that machines have failed, because this
 * server was then cut off or stopped. */
#define GAP_MAX_MS 20000
/* After this time a step leaves further writes to the next, so that the roster stays fresh. */
#define WRITE_BUDGET_MS 1000

/* A time counts as past after so many challenge periods, which is an hour by default. NTP has
 * corrected a wrong clock by then. */
#define FLOOR_PERIODS 12

/* A running challenge. It belongs to its thread until `done` is set. */
struct challenge {
    pthread_t thread;
    struct fleet task;
    struct machine machine;
    struct json *proof;
    struct err error;
    int result;
    _Atomic bool done;
};

/* What this server remembers of a machine. */
struct target {
    char *key;
    struct observation seen;
    struct challenge *running; /* The challenge that is under way, or NULL. */
    char *reason;              /* Why the last challenge has failed, or NULL. */
    uint64_t ended_ms;         /* When the last challenge ended. */
    /* The machine has responded to the last challenge, so the reason is worth storing. */
    bool responded;
    uint64_t next_reason_ms; /* Until then, this server keeps the reason of an unchanged vote. */
    int64_t quoted_s;        /* The record's tpm.last_s when the last challenge began. */
    uint64_t listed_ms;      /* When a step last found the machine in the roster. */
    int64_t epoch;
    /* A bit for each service in which the latest suspension or restoration is not yet enforced. */
    unsigned pending;
};

static struct {
    struct map targets; /* What is remembered of each machine, by the machine's key. */
    size_t running;
    uint64_t stepped_ms;
} memory;

struct pass {
    struct fleet *f;
    uint64_t now_ms, elapsed_ms;
    struct verdict_times times;
    struct tally tally;
    struct survey survey;
    /* The trust policy, read at its first use. Its serial is 0 until then. */
    struct tpm_policy policy;
    size_t started;
};

static int (*const enforcers[])(struct fleet *f, const struct machine *m, struct err *e) = {
    access_enforce_etcd, access_enforce_vault, kubernetes_enforce};
#define ALL_ENFORCERS ((1U << ARRAY_LEN(enforcers)) - 1)

static uint64_t now_ms(void)
{
    return clock_mono_ns(&clock_system) / NS_PER_MS;
}

static void *run_challenge(void *ctx)
{
    struct challenge *c = ctx;

    c->result = trust_fetch_proof(&c->task, &c->machine, QUOTE_ROUTE, &c->proof, &c->error);
    c->done = true;
    return NULL;
}

static bool is_due(const struct pass *p, const struct target *t, const struct machine *m)
{
    const uint64_t wait_ms = t->seen.last < VERDICT_SILENT ? p->times.period_ms : p->times.retry_ms;
    /* A failing machine is challenged at once if it has sent a quote by itself, as it does when its
     * agent or the policy is new. */
    const bool recovered = t->seen.last != VERDICT_PASSED && t->quoted_s != m->tpm.last_s;

    return !t->seen.challenged || recovered || p->now_ms - t->ended_ms >= wait_ms;
}

static int start_if_due(struct pass *p, struct target *t, const struct machine *m, struct err *e)
{
    if (t->running || !is_due(p, t, m) || p->started == STARTS_PER_ROUND ||
        memory.running == RUNNING_MAX)
        return 0;
    cleanup_free struct challenge *c = xcalloc(1, sizeof *c);
    fleet_init(&c->task);
    c->machine = (struct machine){.address = text_fmt(&c->task.a, "%s", m->address), .key = t->key};
    const int r = -pthread_create(&c->thread, NULL, run_challenge, c);
    if (r < 0) {
        fleet_deinit(&c->task);
        return err_set(e, r, "start a thread");
    }
    t->running = take_ptr(&c);
    t->quoted_s = m->tpm.last_s;
    p->started++;
    memory.running++;
    return 0;
}

static void end_challenge(struct target *t)
{
    pthread_join(t->running->thread, NULL);
    fleet_deinit(&t->running->task);
    free(take_ptr(&t->running));
    memory.running--;
}

/* Evaluates the response to a challenge, and leaves the reason for a failure in c->error. */
static enum verdict judge(struct pass *p, struct challenge *c, struct machine m)
{
    const struct purpose purpose = {m.key, SUBJECT_PERIODIC};
    struct claim proven;

    if (c->result == ERR_UNIMPLEMENTED && !p->times.suspend_ms)
        return VERDICT_OLD;
    const int r = c->result ?: trust_verify(p->f, c->proof, &purpose, &proven, &c->error);
    if (c->result < 0 || r == ERR_UNAVAILABLE) {
        err_wrap(&c->error, r, "no quote");
        return VERDICT_SILENT;
    }
    return r < 0 || trust_decide_by(p->f, &p->policy, &proven, true, &m, &c->error) < 0
               ? VERDICT_REFUSED
               : VERDICT_PASSED;
}

static int collect(struct pass *p, struct target *t, const struct machine *m, struct err *e)
{
    if (!t->running || !t->running->done)
        return 0;
    const int r = p->policy.serial ? 0 : trust_read_policy(p->f, &p->policy, e);
    if (r < 0) {
        p->policy.serial = 0;
        return r;
    }
    verdict_record(&t->seen, judge(p, t->running, *m));
    t->ended_ms = p->now_ms;
    t->responded = !fleet_is_transient(t->running->result);
    free(t->reason);
    t->reason = t->seen.last == VERDICT_PASSED ? NULL : xstrdup(t->running->error.msg);
    end_challenge(t);
    return 0;
}

/* Every server enforces each suspension or restoration that it sees begin. So a server that has
 * acted late, on an old roster, corrects its own work. */
static struct target *target_of(const struct pass *p, const struct machine *m)
{
    struct target *t = map_get(&memory.targets, slice_str(m->key));

    if (!t) {
        t = xmalloc(sizeof *t);
        *t = (struct target){xstrdup(m->key), .epoch = machine_epoch(m),
                             .pending = machine_logins(m) == LOGINS_ACTIVE ? 0 : ALL_ENFORCERS};
        map_put(&memory.targets, slice_str(t->key), t);
    }
    if (t->epoch != machine_epoch(m))
        t->pending = ALL_ENFORCERS;
    t->epoch = machine_epoch(m);
    t->listed_ms = p->now_ms;
    return t;
}

/* A map cannot be changed while it is walked, so each step forgets at most one machine. */
static void forget_one_removed(const struct pass *p)
{
    map_for_each (it, &memory.targets) {
        struct target *t = it->value;
        if (t->listed_ms == p->now_ms || (t->running && !t->running->done))
            continue;
        if (t->running)
            end_challenge(t);
        map_remove(&memory.targets, slice_str(t->key));
        free(t->key);
        free(t->reason);
        free(t);
        return;
    }
}

/* Suspends or restores the machine's logins in each service. A service that is down does not delay
 * the others. */
static int enforce(const struct pass *p, struct target *t, const struct machine *m, struct err *e)
{
    int last = 0;

    for (size_t i = 0; i < ARRAY_LEN(enforcers); i++) {
        struct err why = {0};
        if (!(t->pending >> i & 1))
            continue;
        const int r = registry_check_member(p->f, m, &why) ?: enforcers[i](p->f, m, &why);
        if (r == 0 || r == ERR_USER_NOT_FOUND)
            t->pending &= ~(1U << i);
        else
            last = err_say(e, r, "%s its logins: %s",
                           machine_is_suspended(m) ? "suspend" : "restore", why.msg);
    }
    return last;
}

/* A write conflict is no failure: servers often write a record at the same time, and the loser
 * tries again in its next round. An outage has the same code, and is reported when that round reads
 * the roster. */
static int unless_conflict(int r)
{
    return r == ERR_UNAVAILABLE ? 0 : r;
}

static int store_vote(const struct pass *p, struct machine m, enum verdict vote, const char *reason,
                      struct err *e)
{
    machine_set_vote(&p->f->a, &m, p->f->self.name, vote, reason);
    const int r = registry_put_machine(p->f, &m, e);

    if (r == 0 && vote != VERDICT_PASSED)
        log_warn("agent", "a machine fails its challenges", LOG_STR("machine", m.name),
                 LOG_STR("error", reason));
    return unless_conflict(r);
}

static int store_logins(const struct pass *p, struct machine m, enum logins logins, struct err *e)
{
    machine_set_logins(&p->f->a, &m, logins);
    const int r = logins == LOGINS_SUSPENDED || m.role == ROLE_SERVER
                      ? registry_put_machine_alone(p->f, &m, e)
                      : registry_put_machine(p->f, &m, e);

    if (r == 0 && logins == LOGINS_SUSPENDED)
        log_warn("agent", "suspending a machine's logins", LOG_STR("machine", m.name));
    if (r == 0 && logins == LOGINS_ACTIVE)
        log_info("agent", "restored a machine's logins", LOG_STR("machine", m.name));
    return unless_conflict(r);
}

static bool is_judge(const struct pass *p, const struct machine *m)
{
    return p->f->roster.settings.trust.required && verdict_is_judge(&p->tally, p->f->self.name, m);
}

static int observe(struct pass *p, struct target *t, const struct machine *m, struct err *e)
{
    if (!is_judge(p, m)) {
        t->seen = (struct observation){0};
        if (t->running && t->running->done)
            end_challenge(t);
        return 0;
    }
    const int r = collect(p, t, m, e) ?: start_if_due(p, t, m, e);
    verdict_observe(&t->seen, &p->tally, m, r < 0 ? 0 : p->elapsed_ms);
    return r;
}

/* Whether an unchanged vote needs a new reason, as when a machine that was off returns with a
 * broken TPM. The machine chooses that text, so such writes are rate-limited. */
static bool has_new_reason(const struct pass *p, const struct target *t, const struct machine *m,
                           enum verdict vote)
{
    return vote >= VERDICT_SILENT && vote == t->seen.last && t->responded &&
           p->now_ms >= t->next_reason_ms &&
           !machine_vote_has_reason(&p->f->a, m, p->f->self.name, t->reason);
}

/* Stores this server's vote on m, or changes m's logins. It writes m's record at most once, and
 * leaves f->roster as it was counted. */
static int act(const struct pass *p, struct target *t, const struct machine *m, struct err *e)
{
    const enum verdict stored = machine_vote(m, p->f->self.name);
    const enum verdict vote =
        is_judge(p, m) ? verdict_next_vote(&t->seen, &p->times, stored) : VERDICT_PASSED;
    if (vote != stored || has_new_reason(p, t, m, vote)) {
        if (vote == stored)
            t->next_reason_ms = p->now_ms + p->times.period_ms;
        return store_vote(p, *m, vote, t->reason, e);
    }
    const enum logins logins = verdict_next_logins(&p->survey, &p->times, &p->tally, m);
    if (logins != machine_logins(m))
        return store_logins(p, *m, logins, e);
    return enforce(p, t, m, e)
               ?: logins == LOGINS_RESTORING ? store_logins(p, *m, LOGINS_ACTIVE, e)
                                             : 0;
}

int challenger_step(struct fleet *f, bool sealed, struct err *e)
{
    const struct roster *roster = &f->roster;
    const struct machine *own = roster_find_key(roster, f->self.key);
    struct rng rng;
    int first = 0;

    if (!roster->settings.trust.serial || !own || machine_is_suspended(own))
        return 0;
    cleanup_free struct observation **seen = xcalloc(roster->n, sizeof(struct observation *));
    struct pass p = {f, now_ms(), .times = verdict_times(&f->a, &roster->settings),
                     .tally = verdict_tally(roster), .survey = {f->self.name, roster, seen}};
    for (size_t i = 0; i < roster->n; i++)
        seen[i] = &target_of(&p, &roster->machines[i])->seen;
    if (!sealed && p.now_ms - memory.stepped_ms <= GAP_MAX_MS)
        p.elapsed_ms = p.now_ms - memory.stepped_ms;
    memory.stepped_ms = p.now_ms;
    /* The loop starts at a random machine, so that the limits of a step starve no machine. */
    rng_seed_os(&rng);
    const size_t offset = rng_below(&rng, roster->n);
    for (size_t i = 0; i < roster->n; i++) {
        const struct machine *m = &roster->machines[(offset + i) % roster->n];
        struct err why = {0};
        if (m->removing)
            continue;
        struct target *t = target_of(&p, m);
        int r = observe(&p, t, m, &why);
        if (r < 0 && first == 0)
            first = err_say(e, r, "challenge %s: %s", m->name, why.msg);
        r = now_ms() - p.now_ms > WRITE_BUDGET_MS ? 0 : act(&p, t, m, &why);
        if (r < 0 && first == 0)
            first = err_say(e, r, "machine %s: %s", m->name, why.msg);
    }
    forget_one_removed(&p);
    const int raised =
        time_floor_step(f, p.now_ms, FLOOR_PERIODS * p.times.period_ms, first ? NULL : e);
    return first ?: raised;
}

int challenger_check_fleet(struct fleet *f, struct err *e)
{
    size_t n = 0;

    if (settings_shared(&f->roster.settings, SUSPEND_KEY).n)
        return 0;
    if (settings_have_kubernetes(&f->roster.settings) && !f->roster.settings.kubernetes.addons)
        return err_say(e, ERR_CONFIG,
                       "this cluster's Kubernetes cannot suspend a machine: type 'stead kubernetes "
                       "enable' first");
    const struct report *reports =
        report_gather_path(f, ROLE_WORKER, "/v1/hello", API_NAMED_TIMEOUT_MS, &n);
    for (const struct report *r = reports; r < reports + n; r++)
        if (!r->machine->removing && !json_get_bool(r->json, TAKES_CHALLENGES, false))
            return err_say(e, ERR_CONFIG, "%s would be suspended, because it %s", r->machine->name,
                           r->json ? "has an older release: upgrade it first"
                                   : "does not respond: start or remove it first");
    return 0;
}

int challenger_check_join(const struct fleet *f, const struct json *body, struct err *e)
{
    if (settings_shared(&f->roster.settings, SUSPEND_KEY).n &&
        !json_get_bool(body, TAKES_CHALLENGES, false))
        return err_say(e, ERR_CONFIG,
                       "a fleet with " SUSPEND_KEY
                       " needs a newer release of stead on this machine");
    return 0;
}
