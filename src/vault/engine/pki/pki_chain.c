/* Who signed whom: chains, and what signs. */
#include "base/util.h"
#include "vault/engine/pki/pki_config.h"
#include "vault/engine/pki/pki_issuer.h"

/* Names and key ids first, as they are cheap; then the signature. */
static bool signed_by(const struct pki_issuer *child, const struct pki_issuer *parent)
{
    if (!slice_eq(child->issuer, parent->subject))
        return false;
    if (child->aki.n && parent->ski.n && !slice_eq(child->aki, parent->ski))
        return false;
    return X509_verify(child->cert, X509_get0_pubkey(parent->cert)) == 1;
}

static const struct pki_issuer *parent_of(const struct pki_issuer *child,
                                          const struct pki_issuer *const *all, size_t n)
{
    const struct pki_issuer *found = NULL;

    for (size_t i = 0; i < n; i++) {
        if (all[i] == child || !signed_by(child, all[i]))
            continue;
        /* Of several certificates of one parent (cross-signed ones), a root ends the chain. */
        if (!found || all[i]->self_signed)
            found = all[i];
    }
    return found;
}

static struct json *chain_of(struct arena *a, const struct pki_issuer *i,
                             const struct pki_issuer *const *all, size_t n)
{
    struct json *ids = json_arr(a);

    if (i->manual_chain.n)
        return json_strs(a, i->manual_chain.v, i->manual_chain.n);
    for (size_t depth = 0; i && depth < PKI_CHAIN_MAX; depth++) {
        json_add(ids, json_str(a, i->id));
        i = i->self_signed ? NULL : parent_of(i, all, n);
    }
    return ids;
}

int pki_chains_rebuild(struct request *rq)
{
    const struct pki_issuer **all;
    size_t n;
    int r = pki_issuers_all(&rq->view, &all, &n);

    for (size_t i = 0; r == 0 && i < n; i++) {
        struct json *chain = chain_of(rq->arena, all[i], all, n);
        const struct json *old = json_get(all[i]->stored, "chain");
        struct json *o;

        if (old && json_equal(old, chain))
            continue;
        o = json_clone(rq->arena, all[i]->stored);
        json_set_cstr(o, "chain", chain);
        r = pki_issuer_put(&rq->view, o, SLICE_EMPTY);
    }
    return r;
}

int pki_chain_pems(struct request *rq, const struct pki_issuer *i, bool without_root,
                   struct json **ret)
{
    *ret = json_arr(rq->arena);
    for (size_t k = 0; k < i->chain.n; k++) {
        const struct pki_issuer *link;
        int r = pki_issuer_get(&rq->view, i->chain.v[k], &link);

        if (r == -ENOENT) /* taken out since */
            continue;
        if (r < 0)
            return r;
        if (!(without_root && link->self_signed))
            json_add(*ret, json_str(rq->arena, link->pem));
    }
    return 0;
}

struct slice pki_ca_ref(struct request *rq)
{
    const struct slice ref = req_str(rq, "issuer_ref");

    return ref.n ? ref : SLICE_LIT("default");
}

int pki_ca_get(struct request *rq, struct slice ref, unsigned usage, struct pki_ca *ret)
{
    const struct pki_issuer *i;
    struct slice id;
    int r = pki_issuer_find(&rq->view, ref, &id);

    if (r == -ENOENT && !slice_eq_str(ref, "default"))
        return req_fail(rq, 400,
                        "could not fetch the CA certificate (was one set?): unable to find PKI "
                        "issuer for reference: %.*s",
                        (int)ref.n, ref.p);
    r = pki_issuer_resolve(rq, ref, &i);
    if (r != 0)
        return r;
    if ((i->usage & usage) != usage)
        return req_fail(rq, 400,
                        "error while attempting to use issuer %.*s: requested usage %s for issuer "
                        "[%.*s : %.*s] but only had usage %s",
                        (int)i->id.n, i->id.p, pki_usage_text(rq->arena, usage).p, (int)i->id.n,
                        i->id.p, (int)i->name.n, i->name.p ? (const char *)i->name.p : "",
                        pki_usage_text(rq->arena, i->usage).p);
    r = i->key_id.n ? pki_key_get(&rq->view, i->key_id, &ret->key) : -ENOENT;
    if (r == -ENOENT)
        return req_fail(rq, 400,
                        "unable to fetch corresponding key for issuer %.*s; unable to use this "
                        "issuer for signing",
                        (int)i->id.n, i->id.p);
    ret->issuer = i;
    if (r == 0)
        r = pki_key_place(rq, ret->key);
    return r < 0 ? r : pki_urls_get(rq, i, &ret->urls);
}
