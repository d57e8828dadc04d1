/*
 * dev: the server of a developer: in memory, unsealed, with a known root token and kv at secret/.
 * Never for anything that matters.
 */
#ifndef VAULT_SERVER_DEV_H
#define VAULT_SERVER_DEV_H

#include "vault/core/vault.h"

struct dev_conf {
    const char *root_token_id; /* NULL: made */
    bool kv_v1;
};

/* Initialises, unseals, mounts. The key and token as text, owned by the caller. */
int dev_start(struct vault *v, const struct dev_conf *c, char **ret_unseal_key,
              char **ret_root_token, struct err *e);

#endif
