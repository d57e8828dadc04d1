/*
 * source: bytes that come piece by piece: of a file, hashed, decompressed. Sources are
 * put one behind the other; each asks the one before it.
 */
#ifndef RKT_PACK_SOURCE_H
#define RKT_PACK_SOURCE_H

#include <sys/types.h>

#include "rkt/pack/hash.h"

struct source {
    /* The next piece, valid until the next call: its length, 0 at the end, or a negated errno. */
    ssize_t (*read)(void *ctx, const void **ret_p);
    void *ctx;
};
static inline ssize_t source_next(const struct source *r, const void **ret_p)
{
    return r->read(r->ctx, ret_p);
}

/* Of a descriptor, which is borrowed, from where it stands. */
struct fd_source {
    int fd;
    uint8_t *buf;
};
struct source fd_source_init(struct fd_source *r, int fd);
void fd_source_deinit(struct fd_source *r);

/* A source of which the first piece was looked at already. */
struct peeked_source {
    struct source from;
    const void *p; /* NULL when it has been handed out */
    ssize_t n;
};
struct source peeked_source_init(struct peeked_source *s, struct source from);

/* A source whose bytes are hashed as they go by. */
struct summed_source {
    struct source from;
    struct hash hash;
};
struct source summed_source_init(struct summed_source *s, struct source from, enum hash_kind kind);
/* Reads what is left, and frees what s holds. out: the digest of all. 0 or a negated errno. */
int summed_source_finish(struct summed_source *s, char out[static DIGEST_TEXT_MAX]);

#endif
