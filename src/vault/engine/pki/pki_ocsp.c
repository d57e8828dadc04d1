#include "vault/engine/pki/pki_ocsp.h"

#include "base/base64.h"
#include "base/clock.h"
#include "base/util.h"
#include "vault/engine/pki/pki_config.h"
#include "vault/engine/pki/pki_revoke.h"

#define OCSP_TYPE "application/ocsp-response"

OCSP_CERTID *pki_ocsp_read(struct slice der, OCSP_REQUEST **ret)
{
    const unsigned char *p = der.p;

    *ret = der.n && der.n <= PKI_OCSP_REQUEST_MAX ? d2i_OCSP_REQUEST(NULL, &p, (long)der.n) : NULL;
    if (!*ret || OCSP_request_onereq_count(*ret) != 1)
        return NULL;
    return OCSP_onereq_get0_id(OCSP_request_onereq_get0(*ret, 0));
}

static int answer(struct request *rq, OCSP_RESPONSE *o)
{
    unsigned char *p = NULL;
    int n = o ? i2d_OCSP_RESPONSE(o, &p) : 0;

    if (n > 0) {
        rq->resp.raw_type = OCSP_TYPE;
        rq->resp.raw = slice_of(arena_dup(rq->arena, p, (size_t)n), (size_t)n);
    }
    OPENSSL_free(p);
    OCSP_RESPONSE_free(o);
    return n > 0 ? 0 : -EIO;
}

static int answer_failure(struct request *rq, int http, int status)
{
    rq->resp.status = http;
    return answer(rq, OCSP_response_create(status, NULL));
}

/* The issuer an id speaks of, with its key; NULL: none of ours, or not for OCSP. */
static int find_issuer(struct request *rq, OCSP_CERTID *id, const struct pki_issuer **ret)
{
    const struct pki_issuer **all;
    ASN1_INTEGER *serial;
    ASN1_OBJECT *md;
    size_t n;
    int r = pki_issuers_all(&rq->view, &all, &n);

    *ret = NULL;
    OCSP_id_get0_info(NULL, &md, NULL, &serial, id);
    for (size_t i = 0; r == 0 && !*ret && i < n; i++) {
        const EVP_MD *digest = EVP_get_digestbyobj(md);
        OCSP_CERTID *own = digest ? OCSP_cert_id_new(digest, X509_get_subject_name(all[i]->cert),
                                                     X509_get0_pubkey_bitstr(all[i]->cert), serial)
                                  : NULL;

        if (own && OCSP_id_issuer_cmp(own, id) == 0 && all[i]->key_id.n &&
            (all[i]->usage & PKI_USE_OCSP))
            *ret = all[i];
        OCSP_CERTID_free(own);
    }
    return r;
}

/* When it was revoked, seconds; 0: it is good. */
static int revoked_at(struct request *rq, OCSP_CERTID *id, int64_t *ret)
{
    ASN1_INTEGER *serial;
    struct slice key;
    struct json *o;
    int r;

    OCSP_id_get0_info(NULL, NULL, NULL, &serial, id);
    key = x509_serial_text(
        rq->arena, slice_of(ASN1_STRING_get0_data(serial), (size_t)ASN1_STRING_length(serial)),
        '-');
    r = key.n ? pki_revoked_get(&rq->view, key, &o) : -ENOENT;
    *ret = r == 0 ? json_get_i64(o, "revocation_time", 0) : 0;
    return r == -ENOENT ? 0 : r;
}

static int add_status(OCSP_BASICRESP *b, OCSP_CERTID *id, int64_t revoked_s, int64_t now_s,
                      int64_t next_s)
{
    ASN1_TIME *revoked = revoked_s ? ASN1_GENERALIZEDTIME_set(NULL, revoked_s) : NULL;
    ASN1_TIME *now = ASN1_GENERALIZEDTIME_set(NULL, now_s);
    ASN1_TIME *next = next_s > now_s ? ASN1_GENERALIZEDTIME_set(NULL, next_s) : NULL;
    int status = revoked ? V_OCSP_CERTSTATUS_REVOKED : V_OCSP_CERTSTATUS_GOOD;
    bool ok =
        OCSP_basic_add1_status(b, id, status, OCSP_REVOKED_STATUS_NOSTATUS, revoked, now, next);

    ASN1_TIME_free(revoked);
    ASN1_TIME_free(now);
    ASN1_TIME_free(next);
    return ok ? 0 : -EIO;
}

static int sign(OCSP_BASICRESP *b, const struct pki_issuer *i, const struct pki_key *k)
{
    struct x509_signer s = pki_revocation_signer(i, k);
    const EVP_MD *md = s.kind == PKEY_ED25519 ? NULL
                       : s.hash_bits == 256   ? EVP_sha256()
                       : s.hash_bits == 384   ? EVP_sha384()
                                              : EVP_sha512();

    return OCSP_basic_sign(b, i->cert, k->pkey, md, NULL, OCSP_NOCERTS) == 1 ? 0 : -EIO;
}

static int respond(struct request *rq, OCSP_REQUEST *asked, OCSP_CERTID *id,
                   const struct pki_crl_config *config)
{
    int64_t now = (int64_t)(rq->now_ns / NS_PER_S), revoked;
    const struct pki_issuer *issuer;
    const struct pki_key *key;
    OCSP_BASICRESP *b;
    int r = find_issuer(rq, id, &issuer);

    if (r == 0 && !issuer)
        return answer_failure(rq, 401, OCSP_RESPONSE_STATUS_UNAUTHORIZED);
    if (r == 0)
        r = pki_key_get(&rq->view, issuer->key_id, &key);
    if (r == -ENOENT)
        return answer_failure(rq, 401, OCSP_RESPONSE_STATUS_UNAUTHORIZED);
    if (r == 0)
        r = pki_key_place(rq, key);
    if (r == 0)
        r = revoked_at(rq, id, &revoked);
    if (r < 0)
        return r;
    b = OCSP_BASICRESP_new();
    r = b ? add_status(b, id, revoked, now, now + config->ocsp_expiry_s) : -ENOMEM;
    if (r == 0)
        OCSP_copy_nonce(b, asked);
    if (r == 0)
        r = sign(b, issuer, key);
    if (r == 0)
        r = answer(rq, OCSP_response_create(OCSP_RESPONSE_STATUS_SUCCESSFUL, b));
    OCSP_BASICRESP_free(b);
    return r;
}

static int ocsp(struct request *rq, struct slice der)
{
    struct pki_crl_config config;
    OCSP_REQUEST *asked = NULL;
    OCSP_CERTID *id;
    int r = pki_crl_config_get(&rq->view, &config);

    if (r < 0)
        return r;
    if (config.ocsp_disable)
        return answer_failure(rq, 401, OCSP_RESPONSE_STATUS_UNAUTHORIZED);
    id = pki_ocsp_read(der, &asked);
    r = id ? respond(rq, asked, id, &config)
           : answer_failure(rq, 400, OCSP_RESPONSE_STATUS_MALFORMEDREQUEST);
    OCSP_REQUEST_free(asked);
    return r;
}

static int ocsp_post(struct request *rq)
{
    return ocsp(rq, rq->http ? rq->http->body : SLICE_EMPTY);
}

/* Base64 in the path, RFC 6960 A.1. */
static int ocsp_get(struct request *rq)
{
    struct slice text = req_str(rq, "req");
    uint8_t *der = arena_alloc(rq->arena, base64_decoded_max(text.n) + 1);
    size_t n = 0;

    if (!der)
        return -ENOMEM;
    if (base64_decode_any(text, der, &n) < 0)
        n = 0;
    return ocsp(rq, slice_of(der, n));
}

const struct route pki_ocsp_routes[] = {
    {"ocsp", .write = ocsp_post, .anon = true, .free_form = true,
     .help = "OCSP: the request is the body."},
    {"ocsp/*req", .read = ocsp_get, .anon = true,
     .help = "OCSP: the request is in the path, as base64."},
    {0},
};
