/* config: how many shares there are and how many are needed; stored in clear, for it is read while
 * sealed. */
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
    struct json *v;
    int r = store_get(rq->root.txn, SLICE_LIT(SEAL_CONFIG_PATH), &text);

    if (r == -ENOENT) { /* which callers take for "not initialized" */
        r = seal_initialized(rq);
        return r == 0 ? -ENOENT : r == 1 ? ERR_DATA_DAMAGED : r;
    }
    if (r < 0)
        return r;
    r = json_parse_object(rq->arena, text, &v, NULL);
    if (r < 0)
        return ERR_DATA_DAMAGED;
    int64_t shares = json_get_i64(v, "secret_shares", 0),
            threshold = json_get_i64(v, "secret_threshold", 0);

    if (seal_config_check(shares, threshold))
        return ERR_DATA_DAMAGED;
    *ret = (struct seal_config){(unsigned)shares, (unsigned)threshold};
    return 0;
}

int seal_config_store(struct request *rq, const struct seal_config *c)
{
    struct json *v = json_obj(rq->arena);

    json_set_cstr(v, "type", json_cstr(rq->arena, "shamir"));
    json_set_cstr(v, "secret_shares", json_i64(rq->arena, c->shares));
    json_set_cstr(v, "secret_threshold", json_i64(rq->arena, c->threshold));
    struct slice text = json_text(rq->arena, v);

    return text.p ? store_put(rq->root.txn, SLICE_LIT(SEAL_CONFIG_PATH), text) : -ENOMEM;
}

static int stop_at_first(void *ctx, struct slice key, struct slice value)
{
    return 1;
}

int seal_initialized(struct request *rq)
{
    struct slice ring;
    int r = store_get(rq->root.txn, SLICE_LIT(BARRIER_KEYRING_PATH), &ring);

    if (r != -ENOENT)
        return r < 0 ? r : 1;
    /* Initialization is the first commit, so any record without a key ring is a sign of damage. */
    r = store_scan(rq->root.txn, SLICE_EMPTY, SLICE_EMPTY, 1, stop_at_first, NULL);
    return r == 1 ? ERR_DATA_DAMAGED : r;
}
