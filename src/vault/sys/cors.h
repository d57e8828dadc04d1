/*
 * cors: whether pages of other origins may call this server: sys/config/cors, and what it means for
 * each answer.
 *
 * The settings lie in the store; what is in force is a copy in memory, read when the server is
 * unsealed and after each change. Until the first unseal there is none: nothing is allowed. Any
 * thread.
 */
#ifndef VAULT_SYS_CORS_H
#define VAULT_SYS_CORS_H

#include "vault/core/engine.h"

#define CORS_PATH "sys/config/cors" /* {enabled, allowed_origins, allowed_headers} */

struct cors;

struct cors *cors_new(void);
void cors_free(struct cors *c); /* NULL is fine */
/* Reads the settings in the request's transaction: at unseal. */
int cors_load(struct request *rq);
/* Before a request is looked at, by its HTTP headers alone. True: it is answered, as a preflight or
 * because its origin may not call; rq->resp holds what is sent. */
bool cors_answers(struct vault *v, struct request *rq);
/* Once it is answered: the headers that let the page see it. */
void cors_headers(struct vault *v, struct request *rq);

extern const struct route cors_routes[];

/* Whether the header is one of those that every configuration allows. */
bool cors_is_own_header(struct slice name);

#endif
