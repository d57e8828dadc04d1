/*
 * parse: an HTTP request as a request on vault: path, operation, data, token. Pure.
 */
#ifndef VAULT_CORE_PARSE_H
#define VAULT_CORE_PARSE_H

#include "vault/core/request.h"

#define VAULT_BODY_MAX (32u * 1024 * 1024) /* upstream's max_request_size */
#define VAULT_PATH_MAX 4096                /* decoded; keys of the store are shorter still */

/* What the audit devices hash costs some 4 us by the value, whatever its length. */
#define BODY_DEPTH_MAX           JSON_DEPTH_MAX /* the reader takes no more, whatever is set */
#define BODY_VALUES_MAX          1000000        /* names and values of 10 MB and more */
#define BODY_STRANGER_VALUES_MAX 10000          /* without a good token: a login has ten */

/* Fills op, path, data, token_id and wrap_ttl_s from rq->http, in rq->arena. 0, or REQ_FAILED with
 * the answer set. */
int parse_request(struct request *rq);
/* The two steps of parse_request, for a caller that needs rq->path to choose the second. */
int parse_path(struct request *rq);
int parse_after_path(struct request *rq);
/* Another second step: the data is the query, and the handler reads the body itself. For a method
 * that vault does not know otherwise, the caller has set rq->op. */
int parse_without_body(struct request *rq);
/* The part of it that looks at rq->path, decoded already: refuses what no request may ask for, and
 * ends a list's with '/'. 0, or REQ_FAILED. */
int parse_settle_path(struct request *rq);

#endif
