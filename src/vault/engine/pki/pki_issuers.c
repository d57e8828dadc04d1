/* The endpoints of issuers: listed, read, named, taken out. */
#include "base/clock.h"
#include "base/util.h"
#include "vault/engine/pki/pki_config.h"
#include "vault/engine/pki/pki_crl.h"
#include "vault/engine/pki/pki_issuer.h"
#include "vault/engine/pki/pki_revoke.h"
#include "vault/engine/pki/pki_urls.h"

static int issuers_list(struct request *rq)
{
    struct json *keys = json_arr(rq->arena), *info = json_obj(rq->arena);
    const struct pki_issuer **all;
    struct slice def = SLICE_EMPTY;
    size_t n;
    int r = pki_issuers_all(&rq->view, &all, &n);

    if (r < 0)
        return r;
    pki_default_issuer(&rq->view, &def);
    for (size_t i = 0; i < n; i++) {
        struct json *o = json_obj(rq->arena);

        json_set_cstr(o, "issuer_name", json_str(rq->arena, all[i]->name));
        json_set_cstr(o, "is_default", json_bool(rq->arena, slice_eq(all[i]->id, def)));
        json_set_cstr(o, "serial_number", json_str(rq->arena, all[i]->serial));
        json_set_cstr(o, "key_id", json_str(rq->arena, all[i]->key_id));
        json_set(info, all[i]->id, o);
        json_add(keys, json_str(rq->arena, all[i]->id));
    }
    if (n)
        out_json(rq, "key_info", info);
    return out_keys(rq, keys);
}

/* With the final newline, so that several can be joined into one file. */
static struct json *whole_pem(struct arena *a, struct slice trimmed)
{
    return json_fmt(a, "%.*s\n", (int)trimmed.n, trimmed.p);
}

int pki_issuer_answer_public(struct request *rq, const struct pki_issuer *i)
{
    struct json *chain = json_arr(rq->arena);
    struct pki_chain c;
    int r = pki_chain_get(&rq->view, i, PKI_CHAIN_AS_STORED, &c);

    if (r < 0)
        return r;
    for (size_t k = 0; k < c.n; k++)
        json_add(chain, whole_pem(rq->arena, c.links[k]->pem));
    out_str(rq, "issuer_id", i->id);
    out_str(rq, "issuer_name", i->name);
    out_json(rq, "certificate", whole_pem(rq->arena, i->pem));
    out_json(rq, "ca_chain", chain);
    return 0;
}

int pki_issuer_answer(struct request *rq, struct slice id)
{
    const struct pki_issuer *i;
    int r = pki_issuer_get(&rq->view, id, &i);

    if (r < 0)
        return r;
    out_str(rq, "key_id", i->key_id);
    if (i->manual_chain.n)
        out_strs(rq, "manual_chain", i->manual_chain.v, i->manual_chain.n);
    else
        out_null(rq, "manual_chain");
    out_str(rq, "leaf_not_after_behavior", json_get_str(i->stored, "leaf_not_after_behavior"));
    out_str(rq, "usage", pki_usage_text(rq->arena, i->usage));
    out_str(rq, "revocation_signature_algorithm", i->revocation_algorithm);
    out_bool(rq, "revoked", i->revoked_ns != 0);
    pki_urls_answer(rq, &i->urls);
    out_bool(rq, "enable_aia_url_templating", i->templating);
    if (i->revoked_ns) {
        out_i64(rq, "revocation_time", i->revoked_ns / (int64_t)NS_PER_S);
        out_str(rq, "revocation_time_rfc3339", time_rfc3339(rq->arena, (uint64_t)i->revoked_ns));
    }
    return pki_issuer_answer_public(rq, i);
}

static int issuer_read(struct request *rq)
{
    const struct pki_issuer *i;
    int r = pki_issuer_resolve(rq, req_str(rq, "issuer_ref"), &i);

    if (r == REQ_FAILED) /* Clients take Vault's status here to mean that the issuer is gone. */
        rq->resp.status = 500;
    return r != 0 ? r : pki_issuer_answer(rq, i->id);
}

static int set_name(struct request *rq, const struct pki_issuer *i, struct json *o)
{
    struct slice name = req_str(rq, "issuer_name");
    int r = slice_eq(name, i->name) ? 0 : pki_issuer_name_check(rq, name);

    if (r == 0)
        json_set_cstr(o, "name", json_str(rq->arena, name));
    return r;
}

static int set_leaf(struct request *rq, const struct pki_issuer *i, struct json *o)
{
    struct slice s = req_str(rq, "leaf_not_after_behavior");
    enum pki_leaf leaf;

    if (pki_leaf_parse(s, &leaf) < 0)
        return req_fail(rq, 400,
                        "Unknown value for field `leaf_not_after_behavior`. Possible values "
                        "are `err`, `truncate`, `permit` and `always_enforce_err`.");
    json_set_cstr(o, "leaf_not_after_behavior", json_str(rq->arena, s));
    return 0;
}

static int set_usage(struct request *rq, const struct pki_issuer *i, struct json *o)
{
    unsigned usage;
    size_t n;
    struct slice *words = req_list(rq, "usage", &n);

    if (pki_usage_parse(words, n, &usage) < 0)
        return req_fail(rq, 400,
                        "Unable to parse specified usages: expected read-only, "
                        "issuing-certificates, crl-signing and ocsp-signing");
    if (i->revoked_ns && (usage & PKI_USE_ISSUE))
        return req_fail(rq, 400, "Cannot add issuing-certificates usage to a revoked issuer");
    if (!i->may_sign_crls && (usage & PKI_USE_CRL) && req_given(rq, "usage"))
        return req_fail(rq, 400,
                        "Cannot add crl-signing usage: the issuer's certificate lacks the key "
                        "usage CRLSign");
    json_set_cstr(o, "usage", json_i64(rq->arena, usage));
    return 0;
}

/* "self" and references, as ids. */
static int set_chain(struct request *rq, const struct pki_issuer *i, struct json *o)
{
    struct json *ids = json_arr(rq->arena);
    size_t n;
    struct slice *refs = req_list(rq, "manual_chain", &n);

    for (size_t k = 0; k < n; k++) {
        const struct pki_issuer *link = i;
        int r = 0;

        if (k >= PKI_CHAIN_MAX)
            return req_fail(rq, 400, "a chain has at most %d certificates", PKI_CHAIN_MAX);
        if (!slice_eq_str(refs[k], "self"))
            r = pki_issuer_resolve(rq, refs[k], &link);
        if (r != 0)
            return r;
        json_add(ids, json_str(rq->arena, link->id));
    }
    if (n && !slice_eq(ids->first->text, i->id))
        return req_fail(rq, 400, "Manual chain must begin with the issuer itself");
    json_set_cstr(o, "manual_chain", ids);
    return 0;
}

static int set_templating(struct request *rq, const struct pki_issuer *i, struct json *o)
{
    json_set_cstr(o, "enable_aia_url_templating",
                  json_bool(rq->arena, req_bool(rq, "enable_aia_url_templating")));
    return 0;
}

static int set_algorithm(struct request *rq, const struct pki_issuer *i, struct json *o)
{
    struct slice name = req_str(rq, "revocation_signature_algorithm");
    const struct pki_algorithm *chosen = pki_algorithm_find(name);
    const EVP_PKEY *key = X509_get0_pubkey(i->cert);
    enum pkey_kind kind;

    if (name.n && !chosen)
        return req_fail(rq, 400,
                        "Unknown signature algorithm value: expected one such as SHA256WithRSA, "
                        "SHA384WithRSAPSS, ECDSAWithSHA256 or Ed25519");
    if (chosen && (!key || pkey_kind_of(key, &kind) < 0 || kind != chosen->kind))
        return req_fail(rq, 400, "unable to sign with %s: the issuer's key is of another type",
                        chosen->name);
    json_set_cstr(o, "revocation_signature_algorithm",
                  json_cstr(rq->arena, chosen ? chosen->name : ""));
    return 0;
}

/* What can be set. A write sets all, a patch those given. */
static const struct {
    const char *name;
    int (*set)(struct request *rq, const struct pki_issuer *i, struct json *o);
} setters[] = {
    {"issuer_name", set_name},
    {"leaf_not_after_behavior", set_leaf},
    {"usage", set_usage},
    {"manual_chain", set_chain},
    {"enable_aia_url_templating", set_templating},
    {"revocation_signature_algorithm", set_algorithm},
};

static int issuer_change(struct request *rq, bool given_only)
{
    const struct pki_issuer *i;
    struct json *o;
    int r = pki_issuer_resolve(rq, req_str(rq, "issuer_ref"), &i);

    if (r != 0)
        return r;
    o = json_clone(rq->arena, i->stored);
    for (size_t k = 0; r == 0 && k < ARRAY_LEN(setters); k++)
        if (!given_only || req_given(rq, setters[k].name))
            r = setters[k].set(rq, i, o);
    if (r == 0)
        r = pki_urls_set(rq, given_only, json_get_bool(o, "enable_aia_url_templating", false), o);
    if (r == 0)
        r = pki_crl_catch_up(rq);
    if (r == 0)
        r = pki_issuer_put(&rq->view, o, i->name);
    if (r == 0)
        r = pki_chains_rebuild(rq);
    /* Its last CRL lacks what was revoked while it could not sign one. */
    if (r == 0 && i->may_sign_crls && !(i->usage & PKI_USE_CRL) &&
        (json_get_i64(o, "usage", PKI_USE_ALL) & PKI_USE_CRL))
        r = pki_crl_rebuild_all(rq);
    return r != 0 ? r : pki_issuer_answer(rq, i->id);
}

static int issuer_write(struct request *rq)
{
    return issuer_change(rq, false);
}

static int issuer_patch(struct request *rq)
{
    return issuer_change(rq, true);
}

static int issuer_delete(struct request *rq)
{
    struct slice def = SLICE_EMPTY, ref = req_str(rq, "issuer_ref"), id;
    const struct pki_issuer *i;
    int r = pki_issuer_find(&rq->view, ref, &id);

    if (r == 0)
        r = pki_issuer_get(&rq->view, id, &i);
    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    pki_default_issuer(&rq->view, &def);
    if (slice_eq(def, id)) {
        req_warn(rq,
                 "Deleted issuer %.*s (via issuer_ref %.*s); this was configured as the default "
                 "issuer. Operations without an explicit issuer will not work until a new "
                 "default is configured.",
                 (int)id.n, id.p, (int)ref.n, ref.p);
        r = pki_default_issuer_set(rq, SLICE_EMPTY);
    }
    if (r == 0)
        r = pki_issuer_remove(&rq->view, i);
    if (r == 0)
        r = pki_chains_rebuild(rq);
    return r < 0 ? r : pki_issuers_changed(rq);
}

static const struct field fields[] = {
    {"issuer_name", F_STR, NULL, "Name of the issuer"},
    {"leaf_not_after_behavior", F_STR, "err",
     "When a certificate would outlive the issuer: err, truncate, permit, always_enforce_err"},
    {"usage", F_LIST, "read-only,issuing-certificates,crl-signing,ocsp-signing",
     "What it may be used for"},
    {"manual_chain", F_LIST, NULL, "Its chain, itself first; none: found out"},
    PKI_URL_FIELDS,
    {"enable_aia_url_templating", F_BOOL, NULL, "Whether the URLs hold {{issuer_id}} and the like"},
    {"revocation_signature_algorithm", F_STR, NULL, "How CRLs are signed"},
    {0},
};

const struct route pki_issuer_routes[] = {
    {"issuers/?", .list = issuers_list, .anon = true, .help = "The issuers of this mount."},
    {"issuer/:issuer_ref", .read = issuer_read, .write = issuer_write, .patch = issuer_patch,
     .del = issuer_delete, .fields = fields, .help = "One issuer: its certificate and settings."},
    {0},
};

static int import_issuer(struct request *rq)
{
    struct arena *a = rq->arena;
    cleanup_x509 X509 *cert = x509_read_pem(json_get_str(rq->data, "certificate"));
    const struct pki_issuer i = {.id = req_str(rq, "id"), .cert = cert, .may_sign_crls = true};
    size_t nchain;
    const struct slice *chain = req_list(rq, "manual_chain", &nchain);
    int r = 0;

    if (!cert)
        return req_fail(rq, 400, "the certificate cannot be read");
    struct json *o = pki_issuer_new(a, i.id, x509_der(a, cert), json_get_str(rq->data, "key_id"));
    for (size_t k = 0; r == 0 && k < ARRAY_LEN(setters); k++)
        if (setters[k].set != set_chain) /* The other issuers may not be stored yet. */
            r = setters[k].set(rq, &i, o);
    if (r == 0)
        r = pki_urls_set(rq, false, req_bool(rq, "enable_aia_url_templating"), o);
    json_set_cstr(o, "manual_chain", json_strs(a, chain, nchain));
    json_set_cstr(o, "revoked_ns", json_i64(a, json_get_i64(rq->data, "revoked_ns", 0)));
    return r < 0 ? r : pki_issuer_put(&rq->view, o, SLICE_EMPTY);
}

const struct route pki_issuer_import_routes[] = {
    {"issuer/:id", .write = import_issuer, .fields = fields},
    {0},
};
