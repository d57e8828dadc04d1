/*
 * shown: a request printed instead of sent: as a curl command, or as the policy it needs.
 */
#ifndef VAULT_CLI_SHOWN_H
#define VAULT_CLI_SHOWN_H

#include "vault/cli/api.h"
#include "http-client/http.h"

/* The token is never printed: the curl command asks `vault print token` for it. */
void shown_print(struct cli *c, const struct api_call *call, const struct http_api_request *rq,
                 const char *base);

#endif
