/*
 * v2: a blocking client of etcd's v2 API, whose keys are a tree and lie apart from those of v3.
 *
 * One request at a time, each on a connection of its own; a new one ends a watch. An answer lives
 * until the next request. Not for two threads at once.
 */
#ifndef CLIENT_V2_H
#define CLIENT_V2_H

#include "etcd-client/client.h"
#include "etcd-client/v2_answer.h"

#define V2_ANSWER_MAX ((size_t)256 << 20) /* a folder comes whole: the API has no pages */
#define V2_FORM       "application/x-www-form-urlencoded"

struct v2;
/* Takes endpoints, TLS, user and timeouts of conf, which is not needed afterwards. Sends nothing.
 * 0, or what is wrong with conf. */
int v2_new(const struct client_conf *conf, struct v2 **ret, struct err *e);
void v2_free(struct v2 *c);

/* These return 0 and the outcome, ERR_UNAVAILABLE when no endpoint answers in time, or what
 * v2_answer_read does. Keys begin with a slash. */

struct v2_call {
    const char *method;
    struct slice key;
    const char *query; /* escaped, without the question mark */
    struct slice form; /* the body, escaped */
};
/* Any request on a key. A GET asks one endpoint after another; others are sent at most once. */
int v2_call(struct v2 *c, const struct v2_call *rq, struct v2_answer *ret, struct err *e);
/* The key, or the folder with all below it, as a majority knows it. Asks one endpoint after
 * another. */
int v2_get(struct v2 *c, struct slice key, struct v2_answer *ret, struct err *e);
/* Sets the key if it was last changed at that index (0: if it is not there), for ttl_s seconds (0:
 * for good). Once sent, it is not sent again. */
int v2_swap(struct v2 *c, struct slice key, struct slice value, int64_t modified, int64_t ttl_s,
            struct v2_answer *ret, struct err *e);
/* The first change at or below the key from that index on. Also ERR_DEADLINE at deadline_ns
 * (monotonic) and -EINTR when wake_fd (or -1) is readable: then the watch stays, and the next call
 * goes on with it. */
int v2_watch(struct v2 *c, struct slice key, int64_t from, uint64_t deadline_ns, int wake_fd,
             struct v2_answer *ret, struct err *e);

/* Any request of the API, for those who choose endpoints and read answers themselves. */
struct v2_request {
    const char *method;
    const char *target; /* path and query, escaped */
    const char *type;   /* of the body; NULL: there is none */
    struct slice body;
    bool waits; /* the answer need not begin within the command timeout */
};
/* Asks the first endpoint only; the whole answer has come by deadline_ns (monotonic) and lies in
 * the arena. 0, whatever its status; -ENOTCONN: nothing was sent; ERR_DEADLINE; else what the
 * connection or v2_reply_read failed with. */
int v2_exchange(struct v2 *c, const struct v2_request *rq, uint64_t deadline_ns, struct arena *a,
                struct v2_reply *ret, struct err *e);

#endif
