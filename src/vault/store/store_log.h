/*
 * store_log: a store as one node's copy of what a shared log holds.
 *
 * With a log, each batch is appended to it before it is committed here, so nobody reads what the
 * log lacks. The other nodes give the same batches to store_apply. That counts as a write like any
 * other, so conflicts are detected and cached objects end without further work.
 */
#ifndef VAULT_STORE_STORE_LOG_H
#define VAULT_STORE_STORE_LOG_H

#include "vault/store/batch.h"
#include "vault/store/store.h"

/* The result of a commit that the log has not confirmed. It may still appear there, as a whole. */
#define STORE_UNCONFIRMED (-ECOMM)

/* The result of an append that no other node needs. The store's own commit alone decides. */
#define STORE_LOG_UNUSED 1

struct store_log {
    /* Makes the batch durable if the log ends at batch_previous, and this node may write. With
     * without_leader it may also write while no node leads. It is called by one thread at a time.
     * Returns 0, STORE_LOG_UNUSED or STORE_UNCONFIRMED. Nothing was written after ERR_NOT_LEADER,
     * -ENOSPC, or -EAGAIN, which means that the store is behind the log. */
    int (*append)(struct store_log *log, const struct batch *b, bool without_leader);
    /* It is called before a commit returns STORE_UNCONFIRMED, which is also the result if the store
     * could not keep an appended batch. The log may then be ahead of the store. It may be NULL. */
    void (*unconfirmed)(struct store_log *log);
    /* As store_log_measure. It may be NULL. */
    int (*measure)(struct store_log *log);
    _Atomic uint64_t used_bytes, quota_bytes; /* For store_log_usage. */
};

/* Call it before the first transaction. The log must outlive the store's last commit. */
void store_set_log(struct store *s, struct store_log *log);
bool store_has_log(const struct store *s);
/* How full the log's storage was at the last append or store_log_measure, with what its other
 * clients have there. The quota is 0 if none is known. */
void store_log_usage(const struct store *s, uint64_t *ret_used_bytes, uint64_t *ret_quota_bytes);
/* Renews those figures. It may wait for the network, on any thread. Returns 0 or ERR_UNAVAILABLE.
 */
int store_log_measure(struct store *s);
/* The directory that the store was opened in, or NULL if it is in memory or staging. */
const char *store_dir(const struct store *s);

/* Lets the transaction commit while no node leads, as initialization has to. store_replace always
 * may. */
void store_allow_without_leader(struct store_txn *t);

/* The last batch that the transaction's snapshot, or the store, holds. Returns 0 or an errno. */
int store_txn_position(struct store_txn *t, struct log_position *ret);
int store_position(struct store *s, struct log_position *ret);

/* Commits a batch that is in the log already. Returns 0, also if it is the store's last one;
 * -ESTALE if it does not follow the last one and does not replace everything; ERR_MALFORMED; or as
 * store_commit. */
int store_apply(struct store *s, const struct batch *b);
/* The same for n > 0 batches in one commit. None of them may replace everything. */
int store_apply_all(struct store *s, const struct batch *list, size_t n);

/* The bytes of the store's file that hold no records. The file never shrinks, so deletes make room
 * only there. Returns 0 if that is unknown. */
uint64_t store_reusable_bytes(struct store *s);

/* The log may keep a state of its own in the store, which no batch carries and no snapshot has.
 * store_replace removes it from a store without a log. */
#define STORE_LOG_STATE_MAX (64U << 10)
/* Appends the state to out, or nothing if there is none. Returns 0 or an errno. */
int store_get_log_state(struct store *s, struct buf *out);
/* Replaces the state durably, after all commits that are under way. An empty one removes it.
 * Returns 0; -ESTALE if the store lacks the batch with that index; or as store_commit. */
int store_put_log_state(struct store *s, struct slice state, uint64_t index);

#endif
