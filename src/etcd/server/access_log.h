/*
 * access_log: a file with one line of JSON for each call of a client.
 *
 * The loop only appends to a buffer; a thread of the log's own writes it. Lines that find the
 * buffer full or that the file does not take are lost, and counted. When the path no longer leads
 * to the open file, as after logrotate, it is opened anew.
 */
#ifndef ETCD_ACCESS_LOG_H
#define ETCD_ACCESS_LOG_H

#include "base/buf.h"
#include "base/err.h"

#define ACCESS_TEXT_MAX 256 /* bytes of a key or name that are shown: a key may have megabytes */
#define ACCESS_MORE_MAX 31  /* keys of a transaction beside its first */
#define ACCESS_WAIT_MAX (4u << 20) /* bytes of lines that wait for the file: some 25,000 */

struct http_peer;

struct access_range {
    struct slice key, end;
};

/* A call that has ended, however it came. What is empty, NULL or 0 is left out of the line. Slices
 * may hold any bytes; nothing in here may be a value, a password or a token. */
struct access_entry {
    struct slice user;
    const char *call; /* "KV/Range" */
    const char *via;  /* "grpc", "json" */
    struct slice key, end;
    const struct http_peer *from;
    const char *code;  /* "OK", "PermissionDenied" */
    const char *error; /* a fixed text */
    uint64_t took_ns;
    bool waits; /* by its nature, as a watch does: it is never called slow */

    const struct access_range *more; /* further keys */
    size_t n_more;                   /* of all; those past ACCESS_MORE_MAX are only counted */
    struct slice name, role;         /* of the user or role that it is about */
    uint64_t id;                     /* of the lease or member */
};

/* Appends the line. wall_ns: since 1970. 0, or -ENOBUFS with out unchanged. */
int access_entry_format(const struct access_entry *x, uint64_t wall_ns, struct buf *out);

struct access_log;
/* Opens the file, or makes it with mode 0600. 0 or ERR_CONFIG. */
int access_log_open(const char *path, struct access_log **ret, struct err *e);
/* Writes what waits, unless that is a pipe which nobody reads. NULL is fine. */
void access_log_close(struct access_log *l);
/* Never waits for the file. From one thread only. */
void access_log_write(struct access_log *l, const struct access_entry *x, uint64_t wall_ns);
/* Lines, since it was opened. */
uint64_t access_log_lost(const struct access_log *l);

#endif
