/* join_internal: what the two sides of a join share. */
#ifndef VAULT_SEAL_JOIN_INTERNAL_H
#define VAULT_SEAL_JOIN_INTERNAL_H

#include "crypto/digest.h"
#include "vault/cluster/link_keys.h"
#include "vault/raft/node.h"
#include "vault/seal/join.h"
#include "vault/seal/seal_internal.h"

/* A new node needs these records to unseal and connect. All others come with the leader's snapshot.
 */
static const char *const join_records[] = {SEAL_CONFIG_PATH, SEAL_ROOT_PATH, BARRIER_KEYRING_PATH,
                                           BARRIER_MARK_PATH, LINK_KEYS_PATH};

/* What the active node says to anybody who asks. The slices are in the caller's arena. */
struct join_offer {
    struct slice challenge, seal_type, cluster_id, address;
    struct seal_config config; /* Only the numbers. */
    struct wrapped_key wrapped;
};

/* admit.c */
void join_proof(const uint8_t root[SEAL_KEY_BYTES], struct slice challenge,
                const struct cluster_member *member, uint8_t ret[SHA256_BYTES]);
/* An empty text while the node is alone. */
struct slice join_cluster_id(struct arena *a, const struct raft_report *report);
/* The bytes of a base64 text. p is NULL if it is none, or the arena is used up. */
struct slice join_decode(struct arena *a, struct slice text);

/* join_client.c. Both return 0, or a failure with the target's address and the cause in e. */
int join_fetch_offer(struct vault *v, struct arena *a, const struct json *target,
                     struct join_offer *ret, struct err *e);
/* Has the node added, and stores what the barrier needs. The caller has set the seal's opening. */
int join_enter(struct vault *v, const struct json *target, const uint8_t root[SEAL_KEY_BYTES],
               struct err *e);

#endif
