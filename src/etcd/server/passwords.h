/*
 * passwords: bcrypt beside the loop. It is slow by design, and anybody may ask for it, so it has
 * threads of its own: no read, write, hash or checkpoint waits for a thread because of it. They are
 * started when first needed.
 *
 * All functions on the loop's thread.
 */
#ifndef ETCD_PASSWORDS_H
#define ETCD_PASSWORDS_H

#include <uv.h>

#include "base/slice.h"

#define PASSWORDS_WAITING_MAX                                                                      \
    1024 /* logins; at the default cost a minute's work for one thread                             \
          */

struct passwords;
struct password_job;

/* cost: of the hashes that are made. */
struct passwords *passwords_new(uv_loop_t *loop, unsigned cost);
/* No done is called any more. Waits for what is being computed; the memory goes once the loop has
 * run. NULL is fine. */
void passwords_close(struct passwords *p);

/* hash: the new one, or the one that was checked; valid during the call. */
typedef void password_done(void *ctx, int code, struct slice hash);
/* Both copy what they are given and return 0, after which done is called once, never from within;
 * or refuse: ERR_TOO_MANY_REQUESTS, ERR_PASSWORD_UNUSABLE. */
/* Goes before all checks, which anybody can queue. */
int passwords_hash(struct passwords *p, struct slice password, password_done *done, void *ctx,
                   struct password_job **ret);
/* done hears 0 or ERR_AUTH_FAILED; the latter after the same time if there is no hash. */
int passwords_check(struct passwords *p, struct slice password, struct slice hash,
                    password_done *done, void *ctx, struct password_job **ret);
/* done is not called. Not after it. */
void passwords_cancel(struct passwords *p, struct password_job *j);

#endif
