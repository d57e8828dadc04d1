/*
 * args: pods by what stands on the command line.
 */
#ifndef RKT_CLI_ARGS_H
#define RKT_CLI_ARGS_H

#include "rkt/pod/pod.h"

/* The UUID a file holds, as `run --uuid-file-save` writes it; the caller frees it. */
int uuid_from_file(const char *path, char **ret, struct err *e);
/* The one pod meant by the words or by --uuid-file; ERR_USAGE without a text when neither or both
 * are given. */
int pod_from_args(const struct rkt *r, int argc, char **argv, const char *uuid_file,
                  struct pod **ret, struct err *e);

/* Calls each() for every pod meant; returns how many failed, or ERR_USAGE as above. What is wrong
 * is told by cli_note. each: 0 or negative, and tells itself. */
int pods_each (const struct rkt *r, int argc, char **argv, const char *uuid_file,
               int (*each)(const struct rkt *r, struct pod *p, void *ctx), void *ctx);

#endif
