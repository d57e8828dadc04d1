/* unseal: shares given one by one, until they open the barrier. */
#include "base/log.h"
#include "crypto/locked.h"
#include "vault/core/listener_conf.h"
#include "vault/seal/seal_internal.h"

bool seal_sealed(const struct seal *s)
{
    return barrier_sealed(s->barrier) || atomic_load(&s->opening);
}

void unseal_forget(struct seal *s)
{
    share_set_clear(&s->unseal);
    s->unseal_nonce[0] = 0;
}

static void set_i64(struct request *rq, struct json *obj, const char *key, int64_t v)
{
    json_set_cstr(obj, key, json_i64(rq->arena, v));
}

static void set_bool(struct request *rq, struct json *obj, const char *key, bool v)
{
    json_set_cstr(obj, key, json_bool(rq->arena, v));
}

static void set_str(struct request *rq, struct json *obj, const char *key, struct slice v)
{
    json_set_cstr(obj, key, json_str(rq->arena, slice_of(arena_dup(rq->arena, v.p, v.n), v.n)));
}

static void status_progress(struct request *rq, struct json *obj)
{
    struct seal *s SEAL_LOCKED = seal_locked(rq);

    set_i64(rq, obj, "progress", s->unseal.n);
    set_str(rq, obj, "nonce", slice_str(s->unseal_nonce));
}

int seal_status(struct request *rq, struct json *obj)
{
    const struct vault_conf *conf = &rq->vault->conf;
    bool sealed = seal_sealed(rq->vault->seal);
    struct seal_config c = {0};
    struct slice name, id;
    int r = seal_config_load(rq, &c);

    if (r < 0 && r != -ENOENT)
        return r;
    set_str(rq, obj, "type", SLICE_LIT("shamir"));
    set_bool(rq, obj, "initialized", r == 0);
    set_bool(rq, obj, "sealed", sealed);
    set_i64(rq, obj, "t", c.threshold);
    set_i64(rq, obj, "n", c.shares);
    status_progress(rq, obj);
    set_str(rq, obj, "version", slice_str(conf->reported_version));
    set_str(rq, obj, "build_date", SLICE_LIT(VAULT_BUILD_DATE));
    set_bool(rq, obj, "migration", false);
    r = seal_cluster(rq, &name, &id);
    if (r < 0 && r != ERR_SEALED)
        return r;
    if (name.n) {
        set_str(rq, obj, "cluster_name", name);
        set_str(rq, obj, "cluster_id", id);
    }
    set_bool(rq, obj, "recovery_seal", false);
    set_str(rq, obj, "storage_type", slice_str(conf->storage_type));
    return 0;
}

void seal_status_redact(struct request *rq, struct json *obj)
{
    const struct listener_conf *all = rq->vault->conf.listeners;

    if (!all || !rq->peer || rq->acl)
        return;
    if (all[rq->peer->listener].redact_cluster_name)
        json_remove(obj, SLICE_LIT("cluster_name"));
    if (!all[rq->peer->listener].redact_version)
        return;
    set_str(rq, obj, "version", SLICE_LIT(""));
    if (json_get(obj, "build_date"))
        set_str(rq, obj, "build_date", SLICE_LIT(""));
}

int status_read(struct request *rq)
{
    int r = seal_status(rq, out(rq));

    rq->resp.bare = true;
    seal_status_redact(rq, out(rq));
    return r;
}

/* Takes the share. 1: they are enough, and it is for this request to open; 0: not yet; negative:
 * failed. *root: the root key they give. */
static int collect(struct request *rq, struct slice share, uint8_t *root)
{
    struct seal *s SEAL_LOCKED = seal_locked(rq);
    struct seal_config c;
    const char *why;
    int r = seal_config_load(rq, &c);

    if (r < 0)
        return r == -ENOENT ? req_fail(rq, 400, "Vault is not initialized") : r;
    if (!barrier_sealed(s->barrier) || atomic_load(&s->opening))
        return 0;
    if (s->unseal.n == 0)
        ident_uuid(s->unseal_nonce);
    r = share_set_add(&s->unseal, share); /* given before: no matter */
    if (r < 0 || s->unseal.n < c.threshold)
        return r < 0 ? r : 0;
    r = seal_unwrap_root(rq, &s->unseal, c.threshold, root, &why);
    unseal_forget(s);
    if (r == -EINVAL)
        return req_fail(rq, 400, "invalid key: %s", why);
    if (r < 0)
        return r;
    atomic_store(&s->opening, true);
    return 1;
}

/* Requests pass only when all of it has worked. vault_unsealed seals again when it fails. */
static int open_by(struct request *rq, const uint8_t *root, struct err *e)
{
    struct seal *s = rq->vault->seal;
    int r = barrier_open(s->barrier, rq->root.txn, slice_of(root, SEAL_KEY_BYTES), e);

    if (r == 0)
        r = vault_unsealed(rq, e);
    atomic_store(&s->opening, false);
    if (r < 0)
        log_error("seal", "unseal failed", LOG_STR("error", e->msg));
    return r;
}

static int open_barrier(struct request *rq, const uint8_t *root)
{
    struct err e = {0};

    return open_by(rq, root, &e) < 0 ? req_fail(rq, 500, "%s", e.msg) : 0;
}

static int open_again(struct request *rq, void *ctx)
{
    struct err e = {0};

    {
        struct seal *s SEAL_LOCKED = seal_locked(rq);
        if (!barrier_sealed(s->barrier) || atomic_load(&s->opening))
            return 0; /* also when this runs again after a conflict */
        unseal_forget(s);
        atomic_store(&s->opening, true);
    }
    return open_by(rq, ctx, &e);
}

int seal_open_by_root(struct vault *v, const uint8_t *root)
{
    return vault_internal(v, open_again, (void *)(uintptr_t)root);
}

static int reset(struct request *rq)
{
    struct seal *s SEAL_LOCKED = seal_locked(rq);

    if (!barrier_sealed(s->barrier))
        return req_fail(rq, 400, "vault is unsealed");
    unseal_forget(s);
    return 0;
}

static int take_share(struct request *rq)
{
    cleanup_locked uint8_t *root = locked_alloc(SEAL_KEY_BYTES);
    cleanup_locked uint8_t *share = locked_alloc(SHARE_BYTES_MAX);
    size_t n;

    if (!root || !share)
        return -ENOMEM;
    int r = seal_read_key(
        rq, "'key' must be specified in request body as JSON, or 'reset' set to true", share, &n);
    if (r == 0)
        r = collect(rq, slice_of(share, n), root);
    return r == 1 ? open_barrier(rq, root) : r;
}

int unseal_write(struct request *rq)
{
    int r = req_bool(rq, "reset") ? reset(rq) : take_share(rq);

    return r < 0 ? r : status_read(rq);
}
