/*
 * source: where settings come from. Whatever it is, it ends as a copy of keys and values.
 */
#ifndef CONFD_SOURCE_H
#define CONFD_SOURCE_H

#include "etcd-client/keys.h"
#include "confd/conf.h"

struct source;

/* wishes: keys, each with all that lies below it; sorted and borrowed. changed is called for each
 * key that has come, changed or gone, and for each wish that begins or ceases to fail. 0, or
 * ERR_CONFIG: no such backend, or it cannot be used so. */
int source_open(const struct conf *c, const struct slice *wishes, size_t n,
                void (*changed)(void *ctx, struct slice key), void *ctx, struct source **ret,
                struct err *e);
void source_close(struct source *s);
/* Forgets the keys and the wishes, but keeps the login to Vault: a secret id may work only once.
 * Returns false for NULL and for the other backends, which have to be opened again. */
bool source_reset(struct source *s);
/* Gives a source that was reset its new wishes, as in source_open. */
void source_set_wishes(struct source *s, const struct slice *wishes, size_t n);

/* Waits for the next change; the first call for the first read. 0; ERR_DEADLINE after timeout_ns
 * (UINT64_MAX: never); -EINTR: wake_fd is readable; other failures are told once each, and the next
 * call tries again. What cannot be watched is read at every call that has waited for its time. */
int source_wait(struct source *s, uint64_t timeout_ns, int wake_fd, struct err *e);
/* Whether changes are told at once. */
bool source_can_watch(const struct source *s);
/* Whether its keys have been read. Before that no file may be made of them. s may be NULL. */
bool source_is_read(const struct source *s);

/* With Vault and etcd, a wish that is refused is no failure of source_wait, whose later
 * calls try it again. */
bool source_has_failures(const struct source *s);
/* Whether the keys of these wishes are known. 0, or ERR_UNAVAILABLE with the backend's reason. */
int source_check(const struct source *s, const struct slice *wishes, size_t n, struct err *e);

const struct keys *source_keys(const struct source *s);
/* How wishes select keys: see view_selects. */
bool source_by_prefix(const struct source *s);

#endif
