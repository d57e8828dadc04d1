/*
 * tar: libarchive's reader of tar archives, on a source of ours.
 */
#ifndef RKT_PACK_TAR_H
#define RKT_PACK_TAR_H

#include "base/err.h"
#include "rkt/pack/libarchive.h"
#include "rkt/pack/source.h"

struct tar {
    struct source from; /* plain bytes */
    struct archive *archive;
    uint64_t bytes; /* that came */
    uint64_t size;  /* of the entry's content */
};

/* from is asked until tar_end. */
int tar_begin(struct tar *t, struct source from, struct err *e);
/* 1 and the next entry, valid until the next call; 0 at the end, with the source read to its end.
 * -EBADMSG: damaged, or no tar. */
int tar_next(struct tar *t, struct archive_entry **ret, struct err *e);
void tar_end(struct tar *t);

static inline void cleanup_tar_p(struct tar *t)
{
    tar_end(t);
}
#define cleanup_tar __attribute__((cleanup(cleanup_tar_p)))

#endif
