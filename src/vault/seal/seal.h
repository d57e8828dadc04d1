/*
 * seal: the life of the root key: split at init, put together at unseal, split anew at rekey; and
 * root tokens made by a quorum.
 *
 * What the shares make together is a key encryption key; it wraps the root key, so that a wrong set
 * of shares is noticed. Stored: core/seal-config (JSON, clear), the wrapped root key at
 * core/hsm/barrier-unseal-keys, core/keyring (barrier.h); docs/formats/barrier.md. Each attempt
 * (unseal, rekey, generate-root) is a small state machine in memory: nonce, config, shares so far,
 * in locked memory.
 *
 * With an auto seal (auto_seal.h), that seal wraps the root key, and the shares make a recovery key
 * that only authorizes. With a TPM (tpm_seal.h), the shares stay as they are, and the node keeps a
 * copy of the root key.
 */
#ifndef VAULT_SEAL_SEAL_H
#define VAULT_SEAL_SEAL_H

#include "vault/core/engine.h"
#include "vault/seal/auto_seal.h"
#include "vault/seal/tpm_seal.h"

#define SEAL_SHARES_MAX 255

struct seal;

struct seal *seal_new(struct barrier *b);
void seal_free(struct seal *s);
/* Takes the seal blocks of the configuration, before the first request. They must outlive s. No
 * service is asked. 0, or ERR_CONFIG. */
int seal_configure(struct seal *s, const struct seal_conf *enabled,
                   const struct seal_conf *disabled, const struct tpm_seal_conf *tpm,
                   struct err *e);
/* Whether an auto seal or a TPM unseals the server after a start. */
bool seal_is_automatic(const struct seal *s);
/* Whether this process has replaced the unseal keys, so that copies of them are of no use. */
bool seal_was_rekeyed(const struct seal *s);
/* Returns a public name for the stored unseal keys, which each rekey changes and which is the same
 * on all nodes. It is empty if the storage cannot be read. */
struct slice seal_shares_id(struct request *rq);
/* Whether the response has the only copy of shares that the request's commit puts in force. */
bool seal_response_has_new_shares(const struct request *rq);
/* Call this if the request's commit was not confirmed. If its response has new shares that may be
 * in force, it adds a warning and returns true. The response must then be sent all the same. */
bool seal_warn_of_unconfirmed_rekey(struct request *rq);
/* The type of the auto seal; NULL if there is none, or two for a migration. */
const char *seal_only_type(const struct seal *s);
/* Whether an auto seal is configured, so that shares are recovery keys. */
bool seal_has_recovery_keys(const struct seal *s);
/* 0, or ERR_CONFIG with advice if no configured seal has the type of the stored one, or if the
 * storage is new and a seal with tried_at_start fails. */
int seal_check_storage(struct vault *v, struct err *e);
/* The same for the records of a snapshot (store/record.h), and an auto seal also has to unwrap
 * their root key. If they then open without a migration, that key is written to root
 * (BARRIER_KEY_BYTES of locked memory). 0, or a negative code with the reason in e. */
int seal_check_records(struct request *rq, struct slice records, uint8_t *root, struct err *e);
/* Starts the thread that unseals and looks after auto seals and the TPM, if there are any. 0 or an
 * errno. */
int seal_start(struct vault *v, struct err *e);
/* Gives the enabled seal the credentials of c, its block as read again, and has it checked at once.
 * No service is asked. 0, or ERR_CONFIG if c is invalid or names another key; nothing changes then.
 */
int seal_reload(struct seal *s, const struct seal_conf *c, struct err *e);
/* Whether storage waits for a migration to the configured seal. If so, it logs the ways on. */
bool seal_report_migration(struct vault *v);
/* Makes that thread read the storage again at once. */
void seal_wake(struct seal *s);
/* The same if there is a TPM, after the root key or the policy may have changed. */
void seal_wake_tpm(struct seal *s);
/* From now on that thread unseals the server as soon as it can, as after a start. */
void seal_want_unseal(struct seal *s);
/* Cancels calls to the seals' services and ends that thread. It may be called twice. */
void seal_stop(struct seal *s);
/* For how many milliseconds the checks of the auto seal or the TPM have been failing; 0 if it
 * works. */
uint64_t seal_unreachable_ms(const struct seal *s);
/* 1, also while a join waits for the shares; 0: the store is empty; ERR_DATA_DAMAGED: it has
 * records but no key ring; or as store_get. */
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
/* Forgets every unseal, rekey and generate-root that is under way. */
void seal_forget_attempts(struct seal *s);
/* The same, and seals the barrier. */
void seal_now(struct seal *s);
/* Opens what is sealed with a root key (BARRIER_KEY_BYTES, locked memory of the caller's) that is
 * known already, as the last share of an unseal does. 0, also when it is open or somebody else just
 * opens it; ERR_DATA_DAMAGED: it is another key that opens the store. */
int seal_open_by_root(struct vault *v, const uint8_t *root);
/* Once a minute while unsealed: keeps the count of encryptions and rotates when it is due. */
int seal_tick(struct request *rq);

/* sys/init, seal-status, seal-backend-status, unseal, rekey/..., rekey-recovery-key/...,
 * generate-root/..., decode-token, rotate, rotate/config, key-status. unseal sets *unsealed through
 * vault_unsealed (core/vault.h) once open. */
extern const struct route seal_routes[];

#endif
