/* config: which seal protects the root key, how many shares there are and how many are needed. It
 * is stored in clear, because it is read while sealed. */
#include "vault/seal/seal_internal.h"

const char *seal_config_check(int64_t shares, int64_t threshold)
{
    if (shares < 1)
        return "shares must be at least one";
    if (threshold < 1)
        return "threshold must be at least one";
    if (shares > 1 && threshold == 1)
        return "threshold must be greater than one for multiple shares";
    if (shares > SEAL_SHARES_MAX)
        return "shares must be less than 256";
    if (threshold > SEAL_SHARES_MAX)
        return "threshold must be less than 256";
    if (threshold > shares)
        return "threshold cannot be larger than shares";
    return NULL;
}

int seal_config_load(struct request *rq, struct seal_config *ret)
{
    struct slice text;
    int r = store_get(rq->root.txn, SLICE_LIT(SEAL_CONFIG_PATH), &text);

    if (r == -ENOENT) { /* which callers take for "not initialized" */
        r = seal_has_records(rq);
        if (r == 0 && join_is_pending(rq, ret, NULL))
            return 0;
        return r == 0 ? -ENOENT : r == 1 ? ERR_DATA_DAMAGED : r;
    }
    return r < 0 ? r : seal_config_parse(rq->arena, text, ret);
}

int seal_config_parse(struct arena *a, struct slice text, struct seal_config *ret)
{
    struct json *v;

    if (json_parse_object(a, text, &v, NULL) < 0)
        return ERR_DATA_DAMAGED;
    struct slice type = json_get_str(v, "type"), key = json_get_str(v, "key");
    int64_t shares = json_get_i64(v, "secret_shares", 0),
            threshold = json_get_i64(v, "secret_threshold", 0);

    if (seal_config_check(shares, threshold))
        return ERR_DATA_DAMAGED;
    *ret = (struct seal_config){(unsigned)shares, (unsigned)threshold};
    if (!type.n || slice_eq_str(type, "shamir"))
        return 0;
    if (!key.n)
        return ERR_DATA_DAMAGED;
    ret->type = arena_dup(a, type.p, type.n);
    ret->key = arena_dup(a, key.p, key.n);
    return ret->type && ret->key ? 0 : -ENOMEM;
}

int seal_config_store(struct request *rq, const struct seal_config *c)
{
    struct json *v = json_obj(rq->arena);

    json_set_cstr(v, "type", json_cstr(rq->arena, c->type ?: "shamir"));
    if (c->type)
        json_set_cstr(v, "key", json_cstr(rq->arena, c->key));
    json_set_cstr(v, "secret_shares", json_i64(rq->arena, c->shares));
    json_set_cstr(v, "secret_threshold", json_i64(rq->arena, c->threshold));
    struct slice text = json_text(rq->arena, v);

    return text.p ? store_put(rq->root.txn, SLICE_LIT(SEAL_CONFIG_PATH), text) : -ENOMEM;
}

int seal_load_wrapped(struct request *rq, struct wrapped_key *ret)
{
    struct slice bytes;
    int r = store_get(rq->root.txn, SLICE_LIT(SEAL_ROOT_PATH), &bytes);

    if (r < 0)
        return r == -ENOENT ? ERR_DATA_DAMAGED : r;
    return wrapped_key_set(ret, bytes);
}

int seal_store_wrapped(struct request *rq, const struct auto_seal *a, const struct wrapped_key *w,
                       const struct seal_config *counts)
{
    const struct seal_config c = {counts->shares, counts->threshold, a->type->name,
                                  auto_seal_describe(a)};
    int r = store_put(rq->root.txn, SLICE_LIT(SEAL_ROOT_PATH), wrapped_key_bytes(w));

    return r < 0 ? r : seal_config_store(rq, &c);
}

static int stop_at_first(void *ctx, struct slice key, struct slice value)
{
    return 1;
}

int seal_has_records(struct request *rq)
{
    struct slice ring;
    int r = store_get(rq->root.txn, SLICE_LIT(BARRIER_KEYRING_PATH), &ring);

    if (r != -ENOENT)
        return r < 0 ? r : 1;
    /* Initialization is the first commit, so any record without a key ring is a sign of damage. */
    r = store_scan(rq->root.txn, SLICE_EMPTY, SLICE_EMPTY, 1, stop_at_first, NULL);
    return r == 1 ? ERR_DATA_DAMAGED : r;
}

int seal_initialized(struct request *rq)
{
    int r = seal_has_records(rq);

    return r == 0 ? join_is_pending(rq, NULL, NULL) : r;
}
