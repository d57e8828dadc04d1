/*
 * credential: secrets that pass through files: those that a login needs, and the token that it
 * gives.
 */
#ifndef CONSUL_TEMPLATE_CREDENTIAL_H
#define CONSUL_TEMPLATE_CREDENTIAL_H

#include "consul-template/conf.h"
#include "vault-client/vault.h"

#define CREDENTIAL_MAX 65536 /* signed tokens have a few kB */

/* Reads the one line of a file into kept (initialised by the caller), and removes the file if asked
 * to. What was kept stays when the file is gone or empty; path "" is none. 0; 1: it is another than
 * before; negative: there is none, or it is no line of text. */
int credential_read(const char *path, bool remove, struct buf *kept, struct err *e);
/* What the wrapping token stands for, once: Vault's answer, in the arena. It must have been made at
 * made_at, unless that is "". 0, ERR_NOT_TRUSTED, or as vault_ask. */
int credential_unwrap(struct vault *v, struct arena *a, struct slice token, const char *made_at,
                      struct json **ret, struct err *e);
/* Puts v's token into the sink's file, at once and whole. 0 or negative. */
int credential_write(struct vault *v, struct arena *a, const struct sink *s, struct err *e);

#endif
