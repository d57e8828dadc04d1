/* keep: what the store holds about devices. */
#include "base/hex.h"
#include "base/log.h"
#include "vault/audit/internal.h"
#include "vault/core/vault.h"

int audit_stored(struct request *rq, const char *key, struct json **ret)
{
    int r = view_get_json(&rq->root, slice_str(key), ret);

    if (r == -ENOENT) {
        *ret = json_obj(rq->arena);
        return *ret ? 0 : -ENOMEM;
    }
    return r;
}

static struct slice head_key(struct request *rq, struct slice uuid)
{
    return view_keyf(&rq->root, AUDIT_CHAIN "%.*s", (int)uuid.n, (const char *)uuid.p);
}

int audit_load_head(struct request *rq, struct slice uuid, struct chain_head *ret)
{
    struct json *stored;
    int r = view_get_json(&rq->root, head_key(rq, uuid), &stored);

    *ret = (struct chain_head){0};
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    struct slice hash = json_get_str(stored, "hash");
    int64_t seq = json_get_i64(stored, "seq", -1);
    if (seq < 0 || hash.n != 2 * sizeof ret->hash || hex_decode(hash, ret->hash) < 0)
        return ERR_DATA_DAMAGED;
    ret->seq = (uint64_t)seq;
    return 0;
}

struct kept_head {
    struct slice uuid;
    struct chain_head head;
};

static int store_head(struct request *rq, void *ctx)
{
    const struct kept_head *k = ctx;
    char hash[2 * SHA256_BYTES];
    struct json *value = json_obj(rq->arena);

    hex_encode(k->head.hash, sizeof k->head.hash, hash);
    json_set_cstr(value, "seq", json_i64(rq->arena, (int64_t)k->head.seq));
    json_set_cstr(value, "hash", json_str(rq->arena, slice_of(hash, sizeof hash)));
    return view_put_json(&rq->root, head_key(rq, k->uuid), value);
}

/* Marked before it is done, so that the other threads go on meanwhile; a failure is made good the
 * next time. */
static bool claim(struct device *d, uint64_t moved_by, struct kept_head *ret)
{
    pthread_mutex_lock(&d->mutex);
    bool due = d->chain && !d->chain_per_node && d->head.seq - d->stored_seq >= moved_by;
    if (due) {
        d->stored_seq = d->head.seq;
        *ret = (struct kept_head){slice_str(d->uuid), d->head};
    }
    pthread_mutex_unlock(&d->mutex);
    return due;
}

void audit_keep_heads(struct audit *a, uint64_t moved_by)
{
    struct kept_head k;

    pthread_rwlock_rdlock(&a->lock);
    for (size_t i = 0; i < a->n; i++) {
        if (!claim(a->devices[i], moved_by, &k))
            continue;
        int r = vault_internal(a->vault, store_head, &k);
        if (r < 0)
            log_warn("audit", "cannot keep where the chain stands",
                     LOG_STR("device", a->devices[i]->path), LOG_STR("error", err_text(r)));
    }
    pthread_rwlock_unlock(&a->lock);
}
