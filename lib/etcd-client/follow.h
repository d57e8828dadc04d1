/*
 * follow: a copy of some ranges of a store that stays current, for programs that act on changes.
 *
 * It reads the ranges at one revision and watches them from the next on. A lost connection is made
 * again, at another endpoint where there are several, and the watch goes on behind the last event
 * it has seen. When the store has compacted that away, or is another one than before, everything is
 * read anew and only what differs counts as changed. While the store is away the copy stays as it
 * was.
 *
 * Changes that one transaction made within one range are seen at once; in several ranges they come
 * one after another, but follow_wait takes all that has arrived before it returns.
 */
#ifndef CLIENT_FOLLOW_H
#define CLIENT_FOLLOW_H

#include "etcd-client/client.h"
#include "etcd-client/keys.h"

#define FOLLOW_PAGE_KEYS    2000          /* of one answer while reading: bounds its memory */
#define FOLLOW_BATCH_NS     20000000ULL   /* how long what arrives behind a change is taken along */
#define FOLLOW_RETRY_MIN_NS 100000000ULL  /* after a failure, doubled each time ... */
#define FOLLOW_RETRY_MAX_NS 5000000000ULL /* ... up to this */

/* [key, end); an empty end: the key alone. Copied. */
struct follow_range {
    struct slice key, end;
};
struct follow;

/* changed is called within follow_wait for each key that has come, changed or gone, after the copy
 * has it so. Nothing is sent yet. Ranges may overlap. */
int follow_new(const struct client_conf *conf, const struct follow_range *ranges, size_t n,
               void (*changed)(void *ctx, struct slice key), void *ctx, struct follow **ret,
               struct err *e);
/* The same on etcd's v2 API, of keys that each stand for themselves and all below them ("/app").
 * Trees are read one after another, not at one revision. */
int follow_new_v2(const struct client_conf *conf, const struct slice *roots, size_t n,
                  void (*changed)(void *ctx, struct slice key), void *ctx, struct follow **ret,
                  struct err *e);
void follow_free(struct follow *f);

/* Waits until something has changed, or the first read is done: 0. ERR_DEADLINE after timeout_ns
 * (UINT64_MAX: never); -EINTR when wake_fd (or -1) is readable. Other failures are told once each,
 * and the next call goes on trying, after a pause that grows. */
int follow_wait(struct follow *f, uint64_t timeout_ns, int wake_fd, struct err *e);

/* What it knows; empty before the first read is done. */
const struct keys *follow_keys(const struct follow *f);
bool follow_is_read(const struct follow *f);

#endif
