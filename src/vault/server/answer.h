/*
 * answer: a response as the JSON clients read. Pure.
 */
#ifndef VAULT_SERVER_ANSWER_H
#define VAULT_SERVER_ANSWER_H

#include "vault/core/request.h"

/* The envelope of an answer that went well, in the arena, with a last newline; p NULL when the
 * arena is used up. With wrap_info the rest is left out, as it lies in the wrapping token. */
struct slice answer_envelope(struct request *rq);
/* The body to send: envelope, bare data, raw bytes, or {"errors": [...]}; empty for 204. */
struct slice answer_body(struct request *rq);

#endif
