/*
 * status: what the failure of a call to etcd means. It is pure.
 */
#ifndef CLIENT_STATUS_H
#define CLIENT_STATUS_H

#include <stdbool.h>

/* Returns the code of err_table.h that has this text. For any other text the gRPC status decides
 * between ERR_UNAVAILABLE, ERR_DEADLINE and ERR_INTERNAL. */
int status_to_err(int grpc_status, const char *text);

/* Returns whether a new token cures the refusal with this text, which may be a watch's
 * cancel_reason: the token has expired, is older than the roles, or was not needed before. The
 * server has then done nothing of the request. */
bool status_needs_login(const char *text);

#endif
