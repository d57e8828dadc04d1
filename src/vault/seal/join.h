/*
 * join: how a node without data enters a cluster with storage "raft" (docs/formats/vault-raft.md).
 *
 * It gets the wrapped root key from the active node, unwraps it with the shares or its auto seal,
 * and proves that it has the root key. Only then is it added, and given the key ring.
 */
#ifndef VAULT_SEAL_JOIN_H
#define VAULT_SEAL_JOIN_H

#include "vault/core/engine.h"

/* The handlers of sys/storage/raft/join and bootstrap/..., for a vault with a Raft node.
 */
int join_write(struct request *rq);
int join_challenge(struct request *rq);
int join_answer(struct request *rq);

/* Tries the targets in the background until the node has joined. They are an array of objects with
 * the keys of retry_join, and non_voter. For a node that has data, it only logs if a target belongs
 * to another cluster. Returns 0 or an errno. */
int join_retry(struct vault *v, const struct json *targets, struct err *e);

#endif
