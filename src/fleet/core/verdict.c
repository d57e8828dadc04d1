#include "fleet/core/verdict.h"

#include "base/clock.h"
#include "base/duration.h"
#include "fleet/core/level.h"

#define PERIOD_MS UINT64_C(300000)
/* A silent machine misses at least this many challenges before its suspension. */
#define PERIODS_MIN        12
#define RETRIES_PER_PERIOD 5
/* The grace time in challenge periods. It outlasts a reboot, and the period in which a wrong policy
 * is tried on all machines. */
#define GRACE_PERIODS 2
/* The smallest time before a suspension. With it, the challenge period is little more than two of a
 * server's rounds. */
#define SUSPEND_MIN_S 60
/* The length limit of a vote's reason. Two values of a PCR fit, and no machine can inflate the
 * roster. */
#define REASON_MAX 300

static const char *const verdict_names[] = {"passed", "old", "silent", "refused", NULL};
static const char *const logins_names[] = {"active", "suspended", "restoring", NULL};

/* Returns 0 for a value that is not valid. */
static uint64_t parse_ms(const char *value)
{
    uint64_t ns = 0;

    return duration_parse(value, &ns) == 0 && ns >= SUSPEND_MIN_S * NS_PER_S ? ns / NS_PER_MS : 0;
}

int verdict_check_setting(const char *value, struct err *e)
{
    return parse_ms(value) ? 0 : err_say(e, ERR_USAGE, "expected at least a minute, such as 1h");
}

struct verdict_times verdict_times(struct arena *a, const struct settings *s)
{
    const uint64_t suspend_ms =
        s->trust.required ? parse_ms(text_copy(a, settings_shared(s, SUSPEND_KEY))) : 0;
    const uint64_t period_ms = suspend_ms ? MIN(PERIOD_MS, suspend_ms / PERIODS_MIN) : PERIOD_MS;

    return (struct verdict_times){period_ms, period_ms / RETRIES_PER_PERIOD,
                                  period_ms * GRACE_PERIODS, suspend_ms};
}

static int index_or(const char *const *names, struct slice name, int unknown)
{
    for (int i = 0; names[i]; i++)
        if (slice_eq_str(name, names[i]))
            return i;
    return unknown;
}

static const struct json *attestation_of(const struct machine *m)
{
    return json_get(m->known, "attestation");
}

static const struct json *vote_of(const struct machine *m, const char *server)
{
    return json_get(json_get(attestation_of(m), "votes"), server);
}

enum logins machine_logins(const struct machine *m)
{
    if (!json_get(attestation_of(m), "logins"))
        return LOGINS_ACTIVE;
    return index_or(logins_names, json_get_str(attestation_of(m), "logins"), LOGINS_SUSPENDED);
}

bool machine_is_suspended(const struct machine *m)
{
    return machine_logins(m) == LOGINS_SUSPENDED;
}

int64_t machine_epoch(const struct machine *m)
{
    return json_get_i64(attestation_of(m), "epoch", 0);
}

enum verdict machine_vote(const struct machine *m, const char *server)
{
    const struct json *vote = vote_of(m, server);

    return vote ? index_or(verdict_names, json_get_str(vote, "verdict"), VERDICT_SILENT)
                : VERDICT_PASSED;
}

bool machine_vote_has_reason(struct arena *a, const struct machine *m, const char *server,
                             const char *reason)
{
    return slice_eq_str(json_get_str(vote_of(m, server), "reason"),
                        text_ascii(a, slice_str(reason), REASON_MAX));
}

static struct json *edit(struct arena *a, struct machine *m)
{
    m->known = machine_json(a, m);
    return roster_part(a, m->known, "attestation");
}

void machine_set_logins(struct arena *a, struct machine *m, enum logins logins)
{
    struct json *part = edit(a, m);

    if (machine_is_suspended(m) != (logins == LOGINS_SUSPENDED))
        json_set_cstr(part, "epoch", json_i64(a, machine_epoch(m) + 1));
    json_set_cstr(part, "logins", json_cstr(a, logins_names[logins]));
}

void machine_set_vote(struct arena *a, struct machine *m, const char *server, enum verdict vote,
                      const char *reason)
{
    struct json *votes = roster_part(a, edit(a, m), "votes");

    if (vote == VERDICT_PASSED)
        json_remove(votes, slice_str(server));
    else
        json_set_cstr(votes, server,
                      text_object(a, "verdict", verdict_names[vote], "reason",
                                  text_ascii(a, slice_str(reason), REASON_MAX), NULL));
}

static bool verdict_fails(const struct tally *t, const struct machine *m)
{
    return machine_is_suspended(m) || verdict_of(t, m) >= VERDICT_SILENT;
}

struct tally verdict_tally(const struct roster *r)
{
    struct tally t = {.level = r->settings.level};

    roster_each_server (m, r)
        if (!m->removing && !machine_is_suspended(m) && t.n_judges < SERVERS_MAX)
            t.judges[t.n_judges++] = m;
    roster_each (m, r) {
        if (m->removing)
            continue;
        const bool server = m->role == ROLE_SERVER, fails = verdict_fails(&t, m);
        t.machines++;
        t.servers += server;
        t.failing += fails;
        t.failing_servers += fails && server;
        t.suspended += machine_is_suspended(m);
    }
    return t;
}

bool verdict_is_judge(const struct tally *t, const char *server, const struct machine *m)
{
    for (size_t i = 0; i < t->n_judges; i++)
        if (strcmp(t->judges[i]->name, server) == 0)
            return t->n_judges == 1 || strcmp(server, m->name) != 0;
    return false;
}

static size_t count_at_least(const struct tally *t, const struct machine *m, enum verdict v)
{
    size_t n = 0;

    for (size_t i = 0; i < t->n_judges; i++)
        n += machine_vote(m, t->judges[i]->name) >= v && verdict_is_judge(t, t->judges[i]->name, m);
    return n;
}

enum verdict verdict_of(const struct tally *t, const struct machine *m)
{
    const size_t judges = count_at_least(t, m, VERDICT_PASSED);
    enum verdict v = VERDICT_PASSED;

    while (v < VERDICT_REFUSED && 2 * count_at_least(t, m, v + 1) > judges)
        v++;
    return v;
}

const char *verdict_reason(struct arena *a, const struct tally *t, const struct machine *m)
{
    enum verdict worst = VERDICT_PASSED;
    const char *reason = "";

    for (size_t i = 0; i < t->n_judges; i++) {
        const char *server = t->judges[i]->name;
        if (machine_vote(m, server) <= worst || !verdict_is_judge(t, server, m))
            continue;
        worst = machine_vote(m, server);
        reason = text_fmt(a, "server %s: %s", server, text_member(a, vote_of(m, server), "reason"));
    }
    return reason;
}

const char *verdict_problem(struct arena *a, const struct tally *t, const struct machine *m)
{
    if (!verdict_fails(t, m))
        return machine_logins(m) == LOGINS_RESTORING ? "its logins are being restored" : "";
    const char *reason = verdict_reason(a, t, m);
    return machine_is_suspended(m) ? text_fmt(a, "suspended%s%s", *reason ? "; " : "", reason)
                                   : reason;
}

bool verdict_within_limits(const struct tally *t, const struct machine *m)
{
    const bool fails_alone = t->failing == 1 && t->level >= LEVEL_SUSPENDS_ONE;
    const bool few_machines_fail = fails_alone || 3 * t->failing < t->machines;
    const bool few_servers_fail = 2 * t->failing_servers < t->servers;

    if (m->role == ROLE_SERVER)
        return few_machines_fail && few_servers_fail;
    return few_machines_fail;
}

void verdict_record(struct observation *o, enum verdict result)
{
    o->challenged = true;
    o->last = result;
    o->age_ms = 0;
}

/* Time during which much of the fleet fails does not count towards a suspension, or the last
 * machines to recover would be suspended. */
void verdict_observe(struct observation *o, const struct tally *t, const struct machine *m,
                     uint64_t elapsed_ms)
{
    const bool failing = o->last >= VERDICT_SILENT;
    const bool liable = failing && verdict_fails(t, m) && verdict_within_limits(t, m);

    o->age_ms += elapsed_ms;
    o->failing_ms = failing ? o->failing_ms + elapsed_ms : 0;
    o->liable_ms = liable ? o->liable_ms + elapsed_ms : 0;
}

enum verdict verdict_next_vote(const struct observation *o, const struct verdict_times *times,
                               enum verdict stored)
{
    if (!o->challenged)
        return stored;
    if (o->last != VERDICT_SILENT)
        return o->last;
    /* A vote of "refused" stays if the machine then stops responding. */
    return o->failing_ms < times->grace_ms || stored == VERDICT_REFUSED ? stored : VERDICT_SILENT;
}

/* Counts each machine as failing unless it has passed a challenge in the last within_ms. In a large
 * fleet, a mass failure would otherwise look small until the challenges have reached enough
 * machines. */
static struct tally tally_unproven(const struct survey *s, struct tally t, uint64_t within_ms)
{
    t.failing = t.failing_servers = 0;
    roster_each (m, s->roster) {
        const struct observation *o = s->seen[m - s->roster->machines];
        if (m->removing || !verdict_is_judge(&t, s->server, m))
            continue;
        const bool has_passed = o->challenged && o->last == VERDICT_PASSED;
        if (has_passed && o->age_ms < within_ms)
            continue;
        t.failing++;
        t.failing_servers += m->role == ROLE_SERVER;
    }
    return t;
}

/* Whether fewer than half of the voting servers respond. The votes of dead servers stay, and can
 * then be outvoted only if the suspended servers vote again. */
static bool lacks_judges(const struct survey *s, const struct tally *t)
{
    size_t responding = 0;

    for (size_t i = 0; i < t->n_judges; i++)
        responding += s->seen[t->judges[i] - s->roster->machines]->last != VERDICT_SILENT;
    return 2 * responding < t->n_judges;
}

enum logins verdict_next_logins(const struct survey *s, const struct verdict_times *times,
                                const struct tally *t, const struct machine *m)
{
    assert(m >= s->roster->machines && m < s->roster->machines + s->roster->n);
    const struct observation *o = s->seen[m - s->roster->machines];
    const enum verdict v = verdict_of(t, m);

    if (machine_is_suspended(m)) {
        const bool is_server = m->role == ROLE_SERVER;
        const bool has_passed = o->challenged && o->last == VERDICT_PASSED;
        const bool majority_agrees = v < VERDICT_SILENT;
        const bool decides_alone = is_server && lacks_judges(s, t);
        /* Votes also go when their servers do, so their absence is no proof. */
        const bool proven = has_passed && (majority_agrees || decides_alone);
        /* Removals can leave the suspended servers in the majority. */
        const bool needed = is_server && 2 * t->n_judges < t->servers;
        return proven || needed || !times->suspend_ms ? LOGINS_RESTORING : LOGINS_SUSPENDED;
    }
    if (!times->suspend_ms || v < VERDICT_SILENT || !verdict_within_limits(t, m))
        return machine_logins(m);
    const uint64_t wait_ms =
        v == VERDICT_REFUSED ? times->grace_ms : times->suspend_ms - times->grace_ms;
    if (o->liable_ms < wait_ms)
        return machine_logins(m);
    const struct tally unproven = tally_unproven(s, *t, o->liable_ms);
    return verdict_within_limits(&unproven, m) ? LOGINS_SUSPENDED : machine_logins(m);
}
