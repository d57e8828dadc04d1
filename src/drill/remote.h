/*
 * remote: scripts and deferred commands on a machine, through the runner.
 */
#ifndef DRILL_REMOTE_H
#define DRILL_REMOTE_H

#include "drill/conf.h"
#include "runner/client.h"

/* The id of each fault's deferred command begins with this. */
#define REMOTE_ID_PREFIX "stead_drill_"

/* Starts the runner as root. Returns 0, or a negative code with the reason. */
int remote_open(const struct conf *conf, const struct machine *m, struct runner **ret,
                struct err *e);
/* The same, but a login that gives ERR_UNAVAILABLE is repeated for up to 16 seconds. */
int remote_open_with_retries(const struct conf *conf, const struct machine *m, struct runner **ret,
                             struct err *e);

static inline void cleanup_runner_p(struct runner **r)
{
    runner_close(*r);
}
#define cleanup_runner __attribute__((cleanup(cleanup_runner_p)))

/* A request that has only its "op". */
struct json *remote_request(struct arena *a, const char *op);
/* The command line that calls the function `script` of faults.sh. arguments is an array, or NULL.
 */
struct json *remote_script(struct arena *a, const char *script, const char *id,
                           const struct json *arguments);

/* Sends the request. A command whose status is not 0 is a failure too, and e has the end of its
 * standard error. After success, ret->body is the standard output. Returns 0, -ENOENT if the runner
 * says so, ERR_CONFIG for its other errors, or a code of runner_call. */
int remote_call(struct runner *r, struct arena *a, const struct json *request, struct slice input,
                struct runner_response *ret, struct err *e);
/* Runs a script, and returns the lines of its standard output as an array. */
int remote_run(struct runner *r, struct arena *a, const char *script, const struct json *arguments,
               struct json **ret, struct err *e);
/* The same for a script of the fault with this id. */
int remote_run_for(struct runner *r, struct arena *a, const char *script, const char *id,
                   const struct json *arguments, struct json **ret, struct err *e);
/* Fires a deferred command now, on a connection of its own. Returns 0, -ENOENT if it is not there,
 * or another negative code. */
int remote_fire(const struct conf *conf, const struct machine *m, struct slice id, struct err *e);

/* Calls work for each number below n, in up to PARALLEL_MAX threads, and waits for all. */
void remote_in_parallel(size_t n, void (*work)(void *ctx, size_t i), void *ctx);

#endif
