/*
 * asker: the thread that talks to Vault, so that nothing else waits for an answer.
 *
 * It and the main thread take turns: whoever runs holds the one lock, and lets go of it only to
 * wait. So secrets and login are written as if there were one thread, but for this: across a
 * request to Vault, templates may have run.
 */
#ifndef CONSUL_TEMPLATE_ASKER_H
#define CONSUL_TEMPLATE_ASKER_H

#include "base/err.h"

/* Does what is due, and tells whether anything was. *ret_next_ns: when to call it again
 * (monotonic); UINT64_MAX: after asker_poke. */
typedef bool asker_work(void *ctx, uint64_t *ret_next_ns);

struct asker;
/* It is the caller's turn from here on. */
struct asker *asker_new(void);
/* The thread has the caller's mask of signals. 0 or a negated errno. */
int asker_start(struct asker *a, asker_work *work, void *ctx, struct err *e);
/* Ends the thread; a request under way is given up within a second. */
void asker_free(struct asker *a);

/* Something is due that was not before. */
void asker_poke(struct asker *a);
/* Around a wait of the main thread, which has to end when asker_fd is readable: work was done. */
void asker_let_run(struct asker *a);
void asker_hold(struct asker *a);
int asker_fd(const struct asker *a);

/* For a vault_conf, with the struct as its ctx. */
void asker_on_wait(void *asker, bool begin);
bool asker_is_ending(void *asker);

#endif
