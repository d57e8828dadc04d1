/*
 * verdict: what the servers conclude from their periodic challenges, and when they suspend a
 * machine's logins. The module is pure.
 *
 * Each server challenges every machine, and keeps a vote in its record only while it fails. The
 * verdict is that of a majority, so one server's clock or network decides nothing. No time is
 * stored: a server counts only the time that it has observed since its agent started.
 *
 * A machine's record may have `attestation`, with `votes` (a `verdict` and a `reason` by the
 * server's name), `logins` (an enum logins), and `epoch`, which counts suspensions and their ends.
 * A verdict that this release does not know counts as silence, and unknown logins as suspended.
 * Challenges that the machine passes end both.
 */
#ifndef FLEET_VERDICT_H
#define FLEET_VERDICT_H

#include "fleet/core/roster.h"

#define SUSPEND_KEY "suspend-after"

/* The results of a challenge, in the order of severity. OLD is for an agent of release 0.3, which
 * takes no challenge, and SILENT for any other lack of a quote. */
enum verdict { VERDICT_PASSED, VERDICT_OLD, VERDICT_SILENT, VERDICT_REFUSED };
enum logins { LOGINS_ACTIVE, LOGINS_SUSPENDED, LOGINS_RESTORING };

struct verdict_times {
    uint64_t period_ms; /* The time between two challenges of a machine that passes. */
    uint64_t retry_ms;  /* The time between two challenges of a machine that fails. */
    /* After this time, a server votes against a silent machine, and a refused machine is
     * suspended. */
    uint64_t grace_ms;
    /* How long a silent machine keeps its logins, or 0 if the fleet suspends nobody. */
    uint64_t suspend_ms;
};

/* The results of one server's challenges to one machine. It begins as zeros. */
struct observation {
    bool challenged;     /* A challenge has ended, so `last` is valid. */
    enum verdict last;   /* The result of that challenge. */
    uint64_t age_ms;     /* The time since its end. */
    uint64_t failing_ms; /* For how long this server's challenges have failed. */
    /* For how long a majority of the servers has failed the machine, while few enough machines fail
     * for a suspension. */
    uint64_t liable_ms;
};

/* All that one server has seen. */
struct survey {
    const char *server;
    const struct roster *roster;
    struct observation **seen; /* One observation for each machine, in the roster's order. */
};

/* The numbers of failing and suspended machines. Machines that are being removed do not count. */
struct tally {
    const struct machine *judges[SERVERS_MAX]; /* The servers that are not suspended. */
    size_t n_judges, machines, servers;
    /* The numbers of machines and of servers that are silent, refused or suspended. */
    size_t failing, failing_servers;
    size_t suspended;
    int64_t level; /* The fleet's level. */
};

/* Checks a value of SUSPEND_KEY. Returns 0 or ERR_USAGE. */
int verdict_check_setting(const char *value, struct err *e);
struct verdict_times verdict_times(struct arena *a, const struct settings *s);

enum logins machine_logins(const struct machine *m);
bool machine_is_suspended(const struct machine *m);
int64_t machine_epoch(const struct machine *m);
enum verdict machine_vote(const struct machine *m, const char *server);
bool machine_vote_has_reason(struct arena *a, const struct machine *m, const char *server,
                             const char *reason);
/* Both setters give m a new JSON object as `known`, so copies of m stay as they are. */
void machine_set_logins(struct arena *a, struct machine *m, enum logins logins);
void machine_set_vote(struct arena *a, struct machine *m, const char *server, enum verdict vote,
                      const char *reason);

/* Counts the roster's machines. The result points into the roster. From a worker's partial roster,
 * only the list of voting servers is complete. */
struct tally verdict_tally(const struct roster *r);
/* Whether that server's vote on m counts. A server votes on itself only if no other server can. */
bool verdict_is_judge(const struct tally *t, const char *server, const struct machine *m);
/* Returns the most severe verdict that more than half of the servers that vote on m have
 * reached. */
enum verdict verdict_of(const struct tally *t, const struct machine *m);
/* Returns the most severe vote on m as "server NAME: REASON", or "" if there is none. */
const char *verdict_reason(struct arena *a, const struct tally *t, const struct machine *m);
/* Says why m does not count as attested, or returns "". */
const char *verdict_problem(struct arena *a, const struct tally *t, const struct machine *m);
/* Whether so few machines fail that m may be suspended: one alone or less than a third of the
 * fleet, and for a server less than half of the servers. Otherwise the policy or the network is the
 * likely cause. */
bool verdict_within_limits(const struct tally *t, const struct machine *m);

/* Records the result of a challenge. */
void verdict_record(struct observation *o, enum verdict result);
/* Adds the time since the last call, or 0 for a time in which this server could not listen. */
void verdict_observe(struct observation *o, const struct tally *t, const struct machine *m,
                     uint64_t elapsed_ms);
/* Returns the vote that is to replace this server's stored one. */
enum verdict verdict_next_vote(const struct observation *o, const struct verdict_times *times,
                               enum verdict stored);
/* Decides whether the logins of m, which is in s's roster, are to be active, suspended or restored.
 * The caller ends LOGINS_RESTORING once they are back. A change may be stored only if no record has
 * changed since the tally. */
enum logins verdict_next_logins(const struct survey *s, const struct verdict_times *times,
                                const struct tally *t, const struct machine *m);

#endif
