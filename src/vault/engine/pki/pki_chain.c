/* Who signed whom: chains, and what signs. */
#include "base/util.h"
#include "vault/engine/pki/pki_issuer.h"
#include "vault/engine/pki/pki_urls.h"

/* Names and key ids first, as they are cheap; then the signature. */
static bool signed_by(const struct pki_issuer *child, const struct pki_issuer *parent)
{
    if (!slice_eq(child->issuer, parent->subject))
        return false;
    if (child->aki.n && parent->ski.n && !slice_eq(child->aki, parent->ski))
        return false;
    return X509_verify(child->cert, X509_get0_pubkey(parent->cert)) == 1;
}

static bool in_chain(const struct pki_chain *c, const struct pki_issuer *i)
{
    for (size_t k = 0; k < c->n; k++)
        if (c->links[k] == i)
            return true;
    return false;
}

/* Appends one more certificate of the key that signed child, a self-signed one before others.
 * Returns whether there was one, and room for it. */
static bool add_parent(struct pki_chain *c, const struct pki_issuer *child,
                       const struct pki_issuer *const *all, size_t n)
{
    const struct pki_issuer *found = NULL;

    for (size_t i = 0; i < n && c->n < PKI_CHAIN_MAX; i++)
        if ((!found || (all[i]->self_signed && !found->self_signed)) && !in_chain(c, all[i]) &&
            signed_by(child, all[i]))
            found = all[i];
    if (found)
        c->links[c->n++] = found;
    return found;
}

/* A chain begins with one path up to a root. The reissued and cross-signed certificates of its CAs
 * follow, with their parents, so that a client who trusts only another root finds a path too. */
static struct json *chain_of(struct arena *a, const struct pki_issuer *i,
                             const struct pki_issuer *const *all, size_t n)
{
    struct pki_chain c = {{i}, 1};
    struct json *ids = json_arr(a);

    if (i->manual_chain.n)
        return json_strs(a, i->manual_chain.v, i->manual_chain.n);
    while (!i->self_signed && add_parent(&c, i, all, n))
        i = c.links[c.n - 1];
    for (size_t k = 0; k < c.n; k++) {
        while (add_parent(&c, c.links[k], all, n))
            continue;
        json_add(ids, json_str(a, c.links[k]->id));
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

int pki_chain_get(const struct view *v, const struct pki_issuer *i, enum pki_chain_order order,
                  struct pki_chain *ret)
{
    bool roots_apart =
        order == PKI_CHAIN_NO_ROOTS || (order == PKI_CHAIN_ROOTS_LAST && !i->manual_chain.n);
    struct pki_chain roots = {.n = 0};

    ret->n = 0;
    for (size_t k = 0; k < MIN(i->chain.n, (size_t)PKI_CHAIN_MAX); k++) {
        const struct pki_issuer *link;
        int r = pki_issuer_get(v, i->chain.v[k], &link);

        if (r == -ENOENT)
            continue;
        if (r < 0)
            return r;
        struct pki_chain *to = roots_apart && link->self_signed ? &roots : ret;
        to->links[to->n++] = link;
    }
    for (size_t k = 0; order != PKI_CHAIN_NO_ROOTS && k < roots.n; k++)
        ret->links[ret->n++] = roots.links[k];
    return 0;
}

struct x509_signer pki_revocation_signer(const struct pki_issuer *i, const struct pki_key *k)
{
    const struct pki_algorithm *chosen = pki_algorithm_find(i->revocation_algorithm);

    /* Earlier releases stored any text as the algorithm. */
    if (!chosen || chosen->kind != k->pub.kind)
        return x509_signer(k->pkey, k->pub.kind, k->pub.bits, 0, false);
    return (struct x509_signer){k->pkey, chosen->kind, chosen->hash_bits, chosen->pss};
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
    if (r < 0)
        return r;
    struct err e = {0};
    r = pki_urls_get(&rq->view, i, &ret->urls, &e);
    return r == ERR_USAGE ? req_fail(rq, 400, "%s", e.msg) : r;
}
