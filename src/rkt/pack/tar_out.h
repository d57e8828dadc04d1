/*
 * tar_out: tar archives that are the same, byte for byte, for the same content.
 *
 * Entries are sorted, and carry nothing of the machine they were made on: no names of users, no
 * numbers of inodes, and the times they are told to.
 */
#ifndef RKT_PACK_TAR_OUT_H
#define RKT_PACK_TAR_OUT_H

#include <locale.h>

#include "base/err.h"
#include "base/map.h"
#include "rkt/pack/sink.h"

#define TAR_KEEP_TIMES INT64_MIN

/* Owners from first to first + count - 1 are written as 0 to count - 1, and others as they are. */
struct id_shift {
    uint32_t first, count;
};

struct tar_out {
    struct sink to;
    struct archive *archive;
    int64_t mtime;         /* of every entry, seconds since 1970; TAR_KEEP_TIMES: the files' own */
    bool owned_by_root;    /* else by who owns the files */
    struct id_shift shift; /* for tar_out_folder */
    struct map links;      /* files with several names, by device and inode */
    int failure;           /* of `to` */
    /* Names are UTF-8 whatever the user's locale; this thread's own is put back at the end. */
    locale_t utf8, before;
};

int tar_out_begin(struct tar_out *t, struct sink to, struct err *e);
/* Writes the end; has to be called, also after a failure. */
int tar_out_finish(struct tar_out *t, struct err *e);

/* A file made of text, 0644. */
int tar_out_text(struct tar_out *t, const char *name, struct slice text, struct err *e);
/* The folder and all it holds, as prefix ("rootfs"; "": the archive's root) and below. Sockets are
 * left out. Of extended attributes user.* and security.capability are taken. */
int tar_out_folder(struct tar_out *t, int dirfd, const char *prefix, struct err *e);
/* The entries of another archive, in their order, below prefix. Names are cleaned as unpack does.
 */
int tar_out_archive(struct tar_out *t, int fd, const char *prefix, struct err *e);

/* For the files of tar_out: writes a header, after clearing what would differ between machines. */
struct archive_entry;
int tar_out_header(struct tar_out *t, struct archive_entry *entry, struct err *e);
int tar_out_data(struct tar_out *t, const void *p, size_t n, struct err *e);

#endif
