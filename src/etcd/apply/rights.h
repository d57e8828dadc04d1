/*
 * rights: what a request about keys needs, by the rules of upstream 3.5.30 and 3.6. Both branches
 * of a transaction count, whichever is taken. No key, user or role is changed.
 *
 * All return 0, always while authentication is off; a refusal of auth_may; or a failure of the
 * store.
 */
#ifndef ETCD_RIGHTS_H
#define ETCD_RIGHTS_H

#include "etcd/apply/owner.h"
#include "etcd/auth/auth.h"
#include "etcd/store/mvcc.h"
#include "rpc.pb-c.h"

struct rights {
    const struct auth *auth;
    struct mvcc *mvcc;
    struct auth_who who;
    bool learns;        /* the prefixes of leases: mvcc is the newest, and no other thread writes */
    struct owner owner; /* If set, it must also own the keys of a lease that it changes. */
};

int rights_range(const struct rights *x, const Etcdserverpb__RangeRequest *q);
int rights_put(const struct rights *x, const Etcdserverpb__PutRequest *q);
int rights_delete(const struct rights *x, const Etcdserverpb__DeleteRangeRequest *q);
int rights_txn(const struct rights *x, const Etcdserverpb__TxnRequest *q);
/* That right to every key that is attached to the lease. All of them are read, unless he is root or
 * has it to a prefix that they are known to share (lease_prefixes.h). */
int rights_lease(const struct rights *x, int64_t id, enum auth_right right);

/* Before a put or a transaction is applied, whoever asks: tells the prefixes of leases. */
void rights_note_put(const struct auth *a, const Etcdserverpb__PutRequest *q);
void rights_note_txn(const struct auth *a, const Etcdserverpb__TxnRequest *q);

#endif
