/*
 * seal: the life of the root key: split at init, put together at unseal, split anew at rekey; and
 * root tokens made by a quorum.
 *
 * What the shares make together is a key encryption key; it wraps the root key, so that a wrong set
 * of shares is noticed. Stored: core/seal-config (JSON, clear), the wrapped root key at
 * core/hsm/barrier-unseal-keys, core/keyring (barrier.h); docs/formats/barrier.md. Each attempt
 * (unseal, rekey, generate-root) is a small state machine in memory: nonce, config, shares so far,
 * in locked memory.
 */
#ifndef VAULT_SEAL_SEAL_H
#define VAULT_SEAL_SEAL_H

#include "vault/core/engine.h"

#define SEAL_SHARES_MAX 255

struct seal;

struct seal *seal_new(struct barrier *b);
void seal_free(struct seal *s);
/* 1; 0: the store is empty; ERR_DATA_DAMAGED: it has records but no key ring; or as store_get. */
int seal_initialized(struct request *rq);
/* Also while an unseal is still loading audit devices and leases, though the barrier is open then:
 * what asks whether requests may pass asks this. */
bool seal_sealed(const struct seal *s);
/* The members of seal-status. */
int seal_status(struct request *rq, struct json *obj);
/* Takes out of such an object what the listener hides from callers without a valid token. */
void seal_status_redact(struct request *rq, struct json *obj);
/* Name and id given at init, in the arena; empty while sealed. */
int seal_cluster(struct request *rq, struct slice *ret_name, struct slice *ret_id);
/* Forgets every attempt under way and seals the barrier. */
void seal_now(struct seal *s);
/* Opens what is sealed with a root key (BARRIER_KEY_BYTES, locked memory of the caller's) that is
 * known already, as the last share of an unseal does. 0, also when it is open or somebody else just
 * opens it; ERR_DATA_DAMAGED: it is another key that opens the store. */
int seal_open_by_root(struct vault *v, const uint8_t *root);
/* Once a minute while unsealed: keeps the count of encryptions and rotates when it is due. */
int seal_tick(struct request *rq);

/* sys/init, seal-status, unseal, rekey/..., rekey-recovery-key/..., generate-root/...,
 * decode-token, rotate, rotate/config, key-status. unseal sets *unsealed through vault_unsealed
 * (core/vault.h) once open. */
extern const struct route seal_routes[];

#endif
