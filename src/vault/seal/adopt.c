#include "vault/seal/adopt.h"

#include "crypto/digest.h"
#include "crypto/locked.h"
#include "vault/seal/seal_internal.h"

int seal_adopt(struct request *rq, const uint8_t key[SEAL_KEY_BYTES], unsigned shares,
               unsigned threshold, struct err *e)
{
    cleanup_locked uint8_t *root = locked_alloc(SEAL_KEY_BYTES);
    struct slice root_key = slice_of(root, SEAL_KEY_BYTES);
    struct seal_config config = {.shares = shares, .threshold = threshold};
    const char *wrong = seal_config_check(shares, threshold);

    if (wrong)
        return err_say(e, -EINVAL, "invalid seal configuration: %s", wrong);
    if (!root)
        return -ENOMEM;
    crypto_random(root, SEAL_KEY_BYTES);
    int r = barrier_init(rq->vault->barrier, rq->root.txn, root_key, rq->now_ns, e);
    if (r == 0)
        r = barrier_open(rq->vault->barrier, rq->root.txn, root_key, e);
    if (r == 0)
        r = seal_wrap_root(rq, key, root);
    return r < 0 ? r : seal_config_store(rq, &config);
}

int seal_offline_counts(struct request *rq, unsigned *ret_shares, unsigned *ret_threshold,
                        struct err *e)
{
    struct seal_config stored = {0};
    struct seal_plan plan;
    const int r = seal_plan_load(rq, &stored, &plan, e);

    *ret_shares = stored.shares;
    *ret_threshold = stored.threshold;
    return r;
}

int seal_offline_open(struct request *rq, const uint8_t key[SEAL_KEY_BYTES], struct err *e)
{
    cleanup_locked uint8_t *root = locked_alloc(SEAL_KEY_BYTES);
    struct seal_config stored;
    struct seal_plan plan;
    int r = root ? seal_plan_load(rq, &stored, &plan, e) : -ENOMEM;

    r = r ?: seal_root_by_plan(rq, &stored, &plan, false, key, root);
    if (r == REQ_FAILED && rq->resp.errors)
        return err_say(e, -EACCES, "unseal the storage: %.*s",
                       SLICE_ARG(rq->resp.errors->first->text));
    return r ?: barrier_open(rq->vault->barrier, rq->root.txn, slice_of(root, SEAL_KEY_BYTES), e);
}
