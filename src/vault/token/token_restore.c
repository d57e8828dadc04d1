#include "vault/token/token_restore.h"

#include "vault/core/vault.h"
#include "vault/token/lease_store.h"
#include "vault/token/token_store.h"
#include "vault/token/ttl.h"

int token_restore(struct request *rq, struct token *t, struct slice id, struct slice parent_id)
{
    int r = token_hash_new(rq, id, &t->id_hash);

    assert(!t->batch && t->accessor.n);
    t->id = rq->vault->conf.exportable_tokens ? id : SLICE_EMPTY;
    t->parent = SLICE_EMPTY;
    if (t->lease_id.n > LEASE_ID_MAX)
        t->lease_id = SLICE_EMPTY;
    if (r == 0 && parent_id.n)
        r = token_hash(rq, parent_id, &t->parent);
    if (r == 0)
        r = token_save(rq, t);
    if (r == 0)
        r = token_index(rq, t);
    return r < 0 ? r : lease_register_token(rq, t);
}

struct json *token_role_internal(struct arena *a, struct slice role, int64_t explicit_max_ttl_s,
                                 int64_t period_s)
{
    struct json *internal = json_obj(a);

    json_set_cstr(internal, "role", json_str(a, role));
    json_set_cstr(internal, TOKEN_OWN_MAX, json_i64(a, explicit_max_ttl_s));
    json_set_cstr(internal, TOKEN_OWN_PERIOD, json_i64(a, period_s));
    return internal;
}

int token_restore_cubbyhole(struct request *rq, const struct token *t, struct slice path,
                            const struct json *value)
{
    struct view v = token_cubbyhole(rq, t->id_hash);

    return view_put_json(&v, path, value);
}

int lease_restore(struct request *rq, struct lease *l, struct slice token_id)
{
    const struct token *t;
    int r = token_lookup(rq, token_id, &t);

    assert(!l->of_token && l->expires_ns && l->id.n <= LEASE_ID_MAX);
    if (r < 0 && r != -ENOENT)
        return r;
    l->token_hash = SLICE_EMPTY;
    if (r == -ENOENT) {
        l->expires_ns = MIN(l->expires_ns, rq->now_ns);
    } else if (t->batch) {
        /* As in lease_register: the lease must not outlive a batch token, whoever renews it. */
        l->token_hash = t->parent;
        l->max_ttl_s = ttl_lesser(l->max_ttl_s, MAX(token_ttl_left(t, l->issued_ns), 1));
    } else {
        l->token_hash = t->id_hash;
        l->max_ttl_may_rise = true;
    }
    l->due_ns = l->expires_ns;
    return lease_save(rq, l, NULL);
}
