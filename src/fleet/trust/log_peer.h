/*
 * log_peer: a server fetches the copies that it lacks from the other servers.
 *
 * A copy is verified before it takes the place of the server's own, so a peer can withhold a log
 * but not change one.
 */
#ifndef FLEET_LOG_PEER_H
#define FLEET_LOG_PEER_H

#include "fleet/fleet.h"
#include "fleet/trust/ledger.h"

/* This directory has the layout of COPIES_DIR, for copies that are not complete or verified yet. */
#define INCOMING_DIR STATE_DIR "/logs.incoming"

/* A request with a `machine` gets that copy's `record`, and its `files` with their sizes. With a
 * `file` and an offset `from`, it gets up to LOG_PART_BYTES as `data`. A request with the file name
 * of a `policy` gets its `text`, which is empty if the server lacks it. */
#define LOG_PEER_ROUTE "/v1/audit/copy"

/* Responds to LOG_PEER_ROUTE. Returns 0, ERR_USAGE or a negated errno. */
int log_peer_serve(struct fleet *f, const struct json *body, struct json **ret, struct err *e);

/* Gives a server's text of the policy with that file name, unverified. Fails as api_call does. */
int log_peer_get_policy(struct fleet *f, const struct machine *server, const char *name,
                        const char **ret, struct err *e);

struct log_peers {
    struct arena *a;
    uint64_t end_ns; /* The monotonic time at which fetching stops. */
    /* The names of the servers that have not responded, which are not asked again. It is an object
     * in a.
     */
    struct json *silent;
    bool is_unfinished; /* The time has run out during a fetch. */
};

/* Replaces this server's copy of the log by the longest that another server has, if that is longer
 * than `own`. The caller has the lock "log-copier". Returns 1 if it has done so, 0 if no server
 * that responds has such a copy, ERR_DEADLINE if the next call has to go on, or the failure of the
 * last server that has one. That is ERR_MALFORMED if its copy is not as the TPM has signed it. */
int log_peer_fetch(struct log_peers *peers, const struct roster *roster, const char *self,
                   const struct ledger_log *log, const struct log_extent *own, struct err *e);
/* Ends the fetching of a run, and removes what no later run needs. Returns 0 or a negated errno. */
int log_peer_finish(const struct log_peers *peers, struct err *e);
/* Whether a fetch has begun and not finished. */
bool log_peer_is_fetching(struct fleet *f);

#endif
