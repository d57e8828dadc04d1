/*
 * key_txn: the one kind of transaction locks and elections are made of: "if the key was created at
 * this revision, put or delete it".
 */
#ifndef ETCD_KEY_TXN_H
#define ETCD_KEY_TXN_H

#include "etcd/server/server.h"

struct key_txn {
    struct slice user; /* in whose name, with the rights that he has now */
    struct slice key;
    int64_t if_create_rev; /* 0: the key does not exist */
    bool is_delete;
    struct slice value; /* of a put */
    int64_t lease;      /* of a put */
    bool keep_lease;    /* a put leaves the key on its lease, and `lease` is 0 */
    bool else_get;      /* otherwise read the key: see key_txn_found */
};
/* As server_propose; done gets an Etcdserverpb__TxnResponse. Everything in t is copied. */
int key_txn_propose(struct server *s, const struct key_txn *t, proposal_done *done, void *ctx,
                    struct proposal **ret);
/* Proposes it for nobody to wait for; what becomes of it is its own affair. */
void key_txn_cast(struct server *s, const struct key_txn *t);
/* What else_get read; NULL if there is none. Lies in the response. */
const Mvccpb__KeyValue *key_txn_found(const Etcdserverpb__TxnResponse *r);

/* The keys of a queue are NAME/LEASE (the lease in hexadecimal): [NAME/, NAME0). */
struct key_queue {
    struct slice prefix, end; /* end differs in its last byte: '/' + 1 */
    void *bytes;              /* owned */
};
void key_queue_init(struct key_queue *q, struct slice name);
void key_queue_deinit(struct key_queue *q);
/* Reads the whole queue for the pair that was created first. 0, ERR_KEY_NOT_FOUND, or mvcc_range's
 * failure. Views as mvcc_range's, memory of a. */
int key_queue_first(const struct key_queue *q, struct mvcc *m, struct arena *a,
                    struct mvcc_kv *ret);

/* What the waiters and observers of one queue share on this member, so that none of them has to
 * read the whole queue for itself. */
struct shared_queue {
    struct key_queue keys;
    struct list turns; /* turn.c keeps its waiters here, the oldest first. */
    struct server *server;
    size_t users;
    /* The oldest keys as of the last read. New keys are younger, so the first of these that still
     * exists is the first of the queue. */
    struct list oldest;
};
/* Never fails. Each get is matched by a release, which accepts NULL. */
struct shared_queue *shared_queue_get(struct server *s, struct slice name);
void shared_queue_release(struct shared_queue *q);
/* As key_queue_first, mostly with one lookup. The pair is valid until the store changes or this is
 * called again. */
int shared_queue_first(struct shared_queue *q, struct mvcc_kv *ret);
/* As mvcc_get, but ERR_KEY_NOT_FOUND also for a key that was deleted and created again. */
int key_get_created(struct mvcc *m, struct slice key, int64_t create_rev, struct mvcc_kv *ret);

#endif
