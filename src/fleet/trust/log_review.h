/*
 * log_review: verifies the copies of one machine's logs, and says what they show. It reads only
 * files.
 */
#ifndef FLEET_LOG_REVIEW_H
#define FLEET_LOG_REVIEW_H

#include "fleet/trust/log_audit.h"

/* Returns a machine's report in the arena of f, which may be another task. Any failure is among
 * its `problems`. */
struct json *log_review_machine(struct fleet *f, struct log_audit *audit, const char *id);
/* Checks only that a machine's logs in a directory of copies are as its TPM has signed them, from
 * where their record says that they begin. The key is this server's. Returns 0 or a failure. */
int log_review_copy(struct fleet *f, const char *copies, const char *id, struct err *e);

#endif
