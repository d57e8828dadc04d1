/*
 * etcd_file: tells by its first bytes what a file that an etcd works on is, ours or another's.
 * Programs ask before they write to a file that was there: what is not theirs stays as it is.
 */
#ifndef WIRE_ETCD_FILE_H
#define WIRE_ETCD_FILE_H

#include "base/slice.h"

enum etcd_file {
    ETCD_FILE_NOTHING,   /* no bytes, or zeros */
    ETCD_FILE_LMDB,      /* a store or snapshot as ours are */
    ETCD_FILE_LMDB_LOCK, /* its table of readers */
    ETCD_FILE_BBOLT,     /* a store or snapshot of the etcd written in Go */
    ETCD_FILE_LOG,       /* a log segment of ours */
    ETCD_FILE_OTHER_LOG, /* one of the etcd written in Go */
    ETCD_FILE_OTHER,
};

#define ETCD_FILE_HEAD 512u /* bytes that suffice */

/* head: the file's first ETCD_FILE_HEAD bytes, or all when it is shorter. */
enum etcd_file etcd_file_kind(struct slice head);
/* The same of an open file, which is read from its beginning. *ret_size: its bytes. 0 or a negated
 * errno. */
int etcd_file_look(int fd, enum etcd_file *ret, uint64_t *ret_size);
/* Whether a file of that kind and size is what 'snapshot save' writes: whole pages and, behind
 * them, a SHA-256. */
bool etcd_file_is_snapshot(enum etcd_file kind, uint64_t size);

#endif
