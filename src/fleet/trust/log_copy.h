/*
 * log_copy: a server's copy of one log of one machine (docs/reference/trust.md).
 *
 * A copy is a series of segments. It grows only by whole lines that continue it, and loses only its
 * oldest segments. A position counts bytes in rkt's log, and is a line's `seq` in vault's.
 * Functions return 0, ERR_NOT_TRUSTED for another history, ERR_DATA_DAMAGED for a damaged copy, or
 * a negated errno.
 */
#ifndef FLEET_LOG_COPY_H
#define FLEET_LOG_COPY_H

#include "auditlog/verify.h"
#include "fleet/fleet.h"
#include "fleet/trust/ledger.h"

#define COPIES_DIR STATE_DIR "/logs"
/* A response has at most so many bytes of a log, and a segment of this size is closed. */
#define LOG_PART_BYTES  ((size_t)512 * 1024)
#define LOG_SEGMENT_MAX (2 * LOG_PART_BYTES + (size_t)CHAIN_LINE_MAX)
/* Entries of rkt's log are kept for at least this many days, so a machine that floods that log
 * cannot push out younger ones. */
#define LOG_KEPT_DAYS 7

struct log_segment {
    const char *path;
    uint64_t start, bytes;
};

struct log_copy {
    struct arena *a;
    const char *dir;
    enum copy_kind kind;
    /* The segments that existed when the copy was listed, oldest first. */
    struct log_segment *segments;
    size_t n;
    uint64_t bytes;
    /* log_copy_resume sets the rest. */
    /* The segment being appended to. Its path is NULL if the copy is empty. */
    struct log_segment current;
    uint64_t next;          /* The position behind the last line. */
    struct slice tail;      /* rkt's log from its last entry on. */
    struct chain_head head; /* The last line of vault's log. */
};

/* Gives the sorted names in a directory as an array. One that does not exist is empty. */
int log_list_dir(struct arena *a, const char *dir, struct json **ret, struct err *e);
/* Reads a file with a JSON object. One that does not exist gives an empty object. It may also
 * return ERR_MALFORMED. */
int log_read_object(struct fleet *f, const char *path, struct json **ret, struct err *e);

/* Writes a file of the copies, for root alone. */
int log_write_text(struct fleet *f, const char *path, struct slice text, struct err *e);
/* Returns -ENOSPC if the disk with that directory is too full for copies to grow. */
int log_check_disk(const char *dir, struct err *e);
/* Renames COPIES_DIR, if it exists, to a name with the time. */
int log_set_copies_aside(struct fleet *f, struct err *e);
/* Takes the lock that a change of one machine's copies needs, and returns what fleet_lock_shared
 * does. */
int log_lock_copy(struct arena *a, const char *id, unsigned wait_ms, struct err *e);
/* Returns the directory of one machine in a directory of copies. */
const char *log_copy_dir(struct arena *a, const char *copies, const char *id);
/* Returns the path of the key for the policy of that file name, which has a dot. */
const char *log_policy_key_path(struct arena *a, const char *keys, const char *name);

/* Does log_read_object for a machine's record in a directory of copies. */
int log_read_record(struct fleet *f, const char *copies, const char *id, struct json **ret,
                    struct err *e);
/* Writes that record, and makes its directory if necessary. */
int log_write_record(struct fleet *f, const char *copies, const char *id, const struct json *record,
                     struct err *e);
/* Returns where a record says that its copies begin and end. The record may be NULL. The beginnings
 * may be later than those that the TPM has signed. */
struct log_extent log_record_extent(const struct json *record);
void log_record_set_starts(struct arena *a, struct json *record, const struct log_extent *extent);

/* Lists the segments in dir, which it borrows. The copy lies in the arena. */
int log_copy_list(struct arena *a, const char *dir, enum copy_kind kind, struct log_copy *ret,
                  struct err *e);
/* Reads the end of a listed copy, which log_copy_append and log_copy_check_end need. */
int log_copy_resume(struct log_copy *c, struct err *e);
/* Verifies, appends and syncs one or more lines. vault's log may skip lines that vault has rotated
 * away. */
int log_copy_append(struct log_copy *c, struct slice lines, EVP_PKEY *key, struct err *e);
/* Checks that the copy ends where expected.checkpoint says. For rkt's log, it also verifies the
 * checkpoint. */
int log_copy_check_end(const struct log_copy *c, struct runlog_expected expected, struct err *e);
/* Raises *start to the position from which on the copy has at most `bytes`, as far as it may. */
int log_copy_choose_start(const struct log_copy *c, uint64_t bytes, int64_t now_s, uint64_t *start,
                          struct err *e);
/* Removes the segments that end before that position. */
int log_copy_prune(struct log_copy *c, uint64_t start, struct err *e);

/* These convert a checkpoint to and from JSON. The reader borrows from obj, and leaves zeros for
 * what is malformed, which then does not verify. */
struct json *log_checkpoint_json(struct arena *a, const struct runlog_checkpoint *checkpoint);
struct runlog_checkpoint log_checkpoint_read(struct arena *a, const struct json *obj);
/* Returns the nonce by which a checkpoint also covers what the server says in its request. */
const char *log_request_nonce(struct arena *a, const struct json *request);

#endif
