/* Certificates and keys brought along: set-signed, config/ca, issuers/import. */
#include <openssl/x509v3.h>

#include "base/util.h"
#include "crypto/pem.h"
#include "vault/engine/pki/pki_ca.h"
#include "vault/engine/pki/pki_revoke.h"
#include "vault/engine/pki/pki_verify.h"

#define BUNDLE_BLOCKS_MAX 100 /* certificates in one bundle, and as many keys */

struct bundle {
    X509 *certs[BUNDLE_BLOCKS_MAX];
    EVP_PKEY *keys[BUNDLE_BLOCKS_MAX];
    size_t ncerts, nkeys;
};

static void cleanup_bundle_p(struct bundle *b)
{
    for (size_t i = 0; i < b->ncerts; i++)
        X509_free(b->certs[i]);
    for (size_t i = 0; i < b->nkeys; i++)
        EVP_PKEY_free(b->keys[i]);
}
#define cleanup_bundle __attribute__((cleanup(cleanup_bundle_p)))

/* One block of PEM. 0, -E2BIG, or -EINVAL: what it claims to be it is not. */
static int take_block(void *ctx, const char *name, struct slice der)
{
    struct bundle *b = ctx;

    if (strstr(name, "PRIVATE KEY")) {
        if (b->nkeys == BUNDLE_BLOCKS_MAX)
            return -E2BIG;
        b->keys[b->nkeys] = pki_key_parse_der(der);
        return b->keys[b->nkeys] && ++b->nkeys ? 0 : -EINVAL;
    }
    if (strstr(name, "CERTIFICATE")) {
        if (b->ncerts == BUNDLE_BLOCKS_MAX)
            return -E2BIG;
        b->certs[b->ncerts] = x509_read_der(der);
        return b->certs[b->ncerts] && ++b->ncerts ? 0 : -EINVAL;
    }
    return 0; /* EC PARAMETERS and the like */
}

struct imported {
    struct json *issuers, *keys, *old_issuers, *old_keys, *mapping;
};

static int import_keys(struct request *rq, const struct bundle *b, struct imported *im)
{
    for (size_t i = 0; i < b->nkeys; i++) {
        struct slice id;
        int r = pki_key_add(rq, b->keys[i], SLICE_EMPTY, &id);

        if (r < 0)
            return r;
        json_add(r == 1 ? im->old_keys : im->keys, json_str(rq->arena, id));
    }
    return 0;
}

static int import_cert(struct request *rq, X509 *cert, struct slice key_id, struct imported *im)
{
    struct slice id, der = x509_der(rq->arena, cert);
    int r = der.n ? pki_issuer_add(rq, der, SLICE_EMPTY, key_id, slice_str(""), &id) : -ENOMEM;

    if (r < 0)
        return r;
    json_add(r == 1 ? im->old_issuers : im->issuers, json_str(rq->arena, id));
    json_set(im->mapping, id, json_str(rq->arena, key_id));
    return 0;
}

/* Those with keys first: the mount's first issuer becomes the default and should be able to sign.
 */
static int import_certs(struct request *rq, const struct bundle *b, bool with_key,
                        struct imported *im)
{
    for (size_t i = 0; i < b->ncerts; i++) {
        struct slice key_id = SLICE_EMPTY;
        EVP_PKEY *pub = X509_get0_pubkey(b->certs[i]);
        int r;

        if (!pub || X509_check_ca(b->certs[i]) == 0)
            return req_fail(rq, 400,
                            "Refusing to import non-CA certificate: every certificate of "
                            "the bundle must be one of a CA");
        r = pki_key_of(&rq->view, pub, &key_id);
        if (r == -EINVAL)
            return req_fail(rq, 400, "certificate has a public key of an unsupported type");
        if (r < 0 && r != -ENOENT)
            return r;
        if ((key_id.n > 0) == with_key)
            r = import_cert(rq, b->certs[i], key_id, im);
        else
            r = 0;
        if (r < 0)
            return r;
    }
    return 0;
}

static void out_ids(struct request *rq, const char *key, struct json *ids)
{
    if (ids->n)
        out_json(rq, key, ids);
    else
        out_null(rq, key);
}

static int import(struct request *rq, struct slice pem, bool keys_allowed)
{
    cleanup_bundle struct bundle b = {0};
    struct imported im = {json_arr(rq->arena), json_arr(rq->arena), json_arr(rq->arena),
                          json_arr(rq->arena), json_obj(rq->arena)};
    int r = pem.n > PKI_BUNDLE_MAX ? -E2BIG : pem_each(pem, take_block, &b);

    if (r == -E2BIG)
        return req_fail(
            rq, 400,
            "a PEM bundle may have %d certificates, as many keys, and %u KiB: import it in parts",
            BUNDLE_BLOCKS_MAX, PKI_BUNDLE_MAX >> 10);
    if (r < 0)
        return req_fail(rq, 400,
                        "unable to parse PEM bundle: a block is no certificate or private "
                        "key of a supported type");
    if (b.ncerts + b.nkeys == 0)
        return req_fail(rq, 400, "PEM bundle was empty or held no certificate or private key");
    if (b.nkeys && !keys_allowed)
        return req_fail(rq, 400,
                        "private keys found in the PEM bundle but not allowed by the path; "
                        "use /issuers/import/bundle");
    r = import_keys(rq, &b, &im);
    if (r == 0)
        r = import_certs(rq, &b, true, &im);
    if (r == 0)
        r = import_certs(rq, &b, false, &im);
    if (r == 0)
        r = pki_issuers_changed(rq);
    json_each (id, im.issuers)
        if (r == 0)
            r = pki_verify_imported(rq, id->text);
    if (r < 0)
        return r;
    out_json(rq, "mapping", im.mapping);
    out_ids(rq, "imported_keys", im.keys);
    out_ids(rq, "imported_issuers", im.issuers);
    out_ids(rq, "existing_keys", im.old_keys);
    out_ids(rq, "existing_issuers", im.old_issuers);
    return 0;
}

static int set_signed(struct request *rq)
{
    struct slice pem = req_str(rq, "certificate");

    if (pem.n == 0)
        return req_fail(rq, 400, "no certificate provided in the \"certificate\" parameter");
    return import(rq, pem, true);
}

static int import_bundle(struct request *rq)
{
    struct slice pem = req_str(rq, "pem_bundle");

    if (pem.n == 0)
        return req_fail(rq, 400, "'pem_bundle' parameter was empty");
    return import(rq, pem, true);
}

static int import_cert_only(struct request *rq)
{
    struct slice pem = req_str(rq, "pem_bundle");

    if (pem.n == 0)
        return req_fail(rq, 400, "'pem_bundle' parameter was empty");
    return import(rq, pem, false);
}

static const struct field signed_fields[] = {
    {"certificate", F_STR, NULL, "The signed certificate, perhaps with its chain, as PEM"},
    {0},
};
static const struct field bundle_fields[] = {
    {"pem_bundle", F_STR, NULL, "Certificates and private keys as PEM"},
    {0},
};

const struct route pki_import_routes[] = {
    {"intermediate/set-signed", .write = set_signed, .fields = signed_fields,
     .help = "Takes in the certificate made for intermediate/generate's request."},
    {"config/ca", .write = import_bundle, .fields = bundle_fields,
     .help = "Takes in a CA with its key."},
    {"issuers/import/bundle", .write = import_bundle, .fields = bundle_fields,
     .help = "Takes in certificates and keys."},
    {"issuers/import/cert", .write = import_cert_only, .fields = bundle_fields,
     .help = "Takes in certificates."},
    {0},
};
