/*
 * log_source: the logs on a machine of a trusted fleet, and how it serves them to log_copier.h.
 */
#ifndef FLEET_LOG_SOURCE_H
#define FLEET_LOG_SOURCE_H

#include "fleet/fleet.h"

#define LOG_CHECKPOINT_ROUTE "/v1/audit/checkpoint"
#define LOG_PART_ROUTE       "/v1/audit/part"

/* These three functions do nothing unless the fleet is trusted. log_source_check returns ERR_CONFIG
 * if rkt is missing, or if the operator has configured its log. log_source_take_down keeps the
 * log's file. */
int log_source_check(struct fleet *f, struct err *e);
int log_source_set_up(struct fleet *f, struct err *e);
int log_source_take_down(struct fleet *f, struct err *e);
/* Returns a sentence if rkt's log is not configured as the fleet requires, or NULL. */
const char *log_source_warning(struct fleet *f);

/* Has the TPM sign the ends of the logs with the body's `nonce`. It also rotates rkt's log, of
 * which the caller has `copied` so many bytes, and responds with that log's `start`. Only one
 * thread may call it.
 * Returns 0, ERR_USAGE, ERR_CONFIG if `ek` names another TPM, or a failure of the TPM or of a file.
 */
int log_source_checkpoint(struct fleet *f, const struct json *body, struct json **ret,
                          struct err *e);
/* Gives as `data` up to LOG_PART_BYTES of the body's `log`, between the positions `from` and `to`
 * and without the first `skip` bytes. Returns 0, ERR_USAGE or a negated errno. */
int log_source_part(struct fleet *f, const struct json *body, struct json **ret, struct err *e);

#endif
