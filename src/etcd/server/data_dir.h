/*
 * data_dir: what a member's data directory holds, found out before anything is written to it.
 */
#ifndef ETCD_DATA_DIR_H
#define ETCD_DATA_DIR_H

#include "base/err.h"

/* The file in a data directory that says that 'etcdutl snapshot restore' has not finished it. */
#define DATA_DIR_UNFINISHED "member.restoring"
/* The same beside one that is just being made: "DIR.restoring". Yours to free. */
char *data_dir_sign_beside(const char *data_dir);

enum data_dir_state {
    DATA_DIR_NEW,   /* no member has begun here */
    DATA_DIR_BEGUN, /* there is a log of ours */
};

/* Changes nothing. wal_dir: where the log lies when it is kept elsewhere. ERR_FORMAT when
 * files are there that are not ours, with whose they are and what to do; ERR_DATA_DAMAGED when a
 * restore was interrupted. */
int data_dir_look(const char *data_dir, const char *wal_dir, enum data_dir_state *ret,
                  struct err *e);

/* Whether the settings of the last start spoke of no other members. False also where that is not
 * recorded: after a restore, and in directories of release 0.2 and older. */
bool data_dir_configured_alone(const char *data_dir);
/* Records it, as the empty file member/alone. 0 or a negated errno. */
int data_dir_set_configured_alone(const char *data_dir, bool alone);

/* Where the log lies: wal_dir, or in the data directory when that is NULL or "". Yours to free. */
char *data_dir_log(const char *data_dir, const char *wal_dir);

#endif
