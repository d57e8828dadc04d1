/*
 * log_file: the log in a file too, a new one when the old is too large or too old. That one gets
 * the time into its name: vault.log becomes vault-1700000000123456789.log.
 */
#ifndef VAULT_SERVER_LOG_FILE_H
#define VAULT_SERVER_LOG_FILE_H

#include "base/err.h"
#include "base/util.h"

#define LOG_FILE_AGE_S (24 * 3600) /* unless configured */

struct log_file_conf {
    const char *path; /* "/var/log/vault.log"; a folder with its last '/': vault.log in it */
    int64_t bytes;    /* no more than these, about; 0: as many as come */
    int64_t age_s;
    int64_t files; /* old ones that are kept; 0: all; -1: none */
};

struct log_file;

/* Opens the file for appending, and has the log write there too. 0, or negative with e. Once in a
 * process, before threads start. */
int log_file_open(const struct log_file_conf *c, uint64_t now_ns, struct log_file **ret,
                  struct err *e);
/* Begins a new file if it is time; call every few seconds. wall time */
void log_file_turn(struct log_file *f, uint64_t now_ns);
/* Opens the path again, as somebody may have moved the file away. NULL is fine. */
void log_file_reopen(struct log_file *f);
/* NULL is fine. */
void log_file_close(struct log_file *f);

#endif
