#include "vault/engine/pki/pki_revoke.h"

#include <openssl/x509v3.h>

#include "base/clock.h"
#include "base/util.h"
#include "vault/core/place.h"
#include "vault/engine/pki/pki_crl.h"

#define EXPIRY_SLACK_S 2                    /* as good as expired */
#define SCRATCH_MAX    (2 * PKI_BUNDLE_MAX) /* for one revocation and its certificate */

int pki_cert_get(const struct view *v, struct slice key, struct slice *ret)
{
    return view_get(v, view_keyf(v, "certs/%.*s", (int)key.n, key.p), ret);
}

static struct slice revoked_key(const struct view *v, struct slice key)
{
    return view_keyf(v, "revoked/%.*s", (int)key.n, key.p);
}

int pki_revoked_get(const struct view *v, struct slice key, struct json **ret)
{
    return view_get_json(v, revoked_key(v, key), ret);
}

/* Rotated CAs often share a name, and each signature takes long to check. So those come first whose
 * key id the certificate names. An outside CA may have derived the id in another way. */
static const struct pki_issuer *signer_among(const struct pki_issuer *const *all, size_t n,
                                             X509 *cert)
{
    const ASN1_OCTET_STRING *id = X509_get0_authority_key_id(cert);
    struct slice aki =
        id ? slice_of(ASN1_STRING_get0_data(id), (size_t)ASN1_STRING_length(id)) : SLICE_EMPTY;

    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < n; i++)
            if (slice_eq(all[i]->ski, aki) == (pass == 0) &&
                X509_NAME_cmp(X509_get_issuer_name(cert), X509_get_subject_name(all[i]->cert)) ==
                    0 &&
                X509_verify(cert, X509_get0_pubkey(all[i]->cert)) == 1)
                return all[i];
    return NULL;
}

int pki_issuer_of(struct request *rq, X509 *cert, const struct pki_issuer **ret)
{
    const struct pki_issuer **all;
    size_t n;
    int r = pki_issuers_all(&rq->view, &all, &n);

    *ret = r == 0 ? signer_among(all, n, cert) : NULL;
    return r;
}

static int out_revoked(struct request *rq, const struct json *o)
{
    struct slice when = time_rfc3339(rq->arena, (uint64_t)json_get_i64(o, "revocation_ns", 0));

    out_i64(rq, "revocation_time", json_get_i64(o, "revocation_time", 0));
    out_str(rq, "revocation_time_rfc3339", when);
    out_cstr(rq, "state", "revoked");
    return 0;
}

/* A certificate that was not kept (no_store) is kept from here on: it can be read, and tells why.
 */
int pki_cert_keep(struct request *rq, struct slice key, struct slice der)
{
    struct slice old;
    int r = pki_cert_get(&rq->view, key, &old);

    if (r != -ENOENT)
        return r;
    return view_put(&rq->view, view_keyf(&rq->view, "certs/%.*s", (int)key.n, key.p), der);
}

static int put_revocation(struct request *rq, struct slice key, uint64_t revoked_ns, int64_t end_s,
                          struct slice issuer_id, struct json **ret)
{
    struct json *o = *ret = json_obj(rq->arena);

    json_set_cstr(o, "revocation_time", json_i64(rq->arena, (int64_t)(revoked_ns / NS_PER_S)));
    json_set_cstr(o, "revocation_ns", json_i64(rq->arena, (int64_t)revoked_ns));
    json_set_cstr(o, "issuer_id", json_str(rq->arena, issuer_id));
    json_set_cstr(o, "not_after", json_i64(rq->arena, end_s));
    return view_put_json(&rq->view, revoked_key(&rq->view, key), o);
}

static int record(struct request *rq, struct slice key, int64_t end_s, struct slice issuer_id,
                  struct json **ret)
{
    int r = pki_crl_outdate(&rq->view, key);

    return r < 0 ? r : put_revocation(rq, key, rq->now_ns, end_s, issuer_id, ret);
}

int pki_revocation_import(struct request *rq, struct slice key, struct slice der,
                          uint64_t revoked_ns, struct slice issuer_id)
{
    cleanup_x509 X509 *cert = x509_read_der(der);
    int64_t end_s = cert ? x509_time_s(X509_get0_notAfter(cert)) : INT64_MAX;
    struct json *o;
    int r = put_revocation(rq, key, revoked_ns, end_s, issuer_id, &o);

    return r < 0 ? r : pki_cert_keep(rq, key, der);
}

/* Without its issuer, only a certificate that is stored here is known to be this mount's. */
static int check_stored(struct request *rq, struct slice key, struct slice der)
{
    struct slice stored;
    int r = pki_cert_get(&rq->view, key, &stored);

    if (r == -ENOENT || (r == 0 && !slice_eq(stored, der)))
        return req_fail(rq, 400,
                        "refusing to revoke a certificate that none of this mount's "
                        "issuers has signed");
    return r;
}

static int revoke_new(struct request *rq, struct slice key, struct slice der, X509 *cert)
{
    const struct pki_issuer *issuer;
    struct json *o;
    int r = pki_issuer_of(rq, cert, &issuer);

    if (r == 0 && !issuer)
        r = check_stored(rq, key, der);
    if (r != 0)
        return r;
    if (!issuer)
        req_warn(rq, "the certificate's issuer was deleted: no CRL lists the revocation unless it "
                     "is imported again");
    else if (!issuer->key_id.n || !(issuer->usage & PKI_USE_CRL))
        req_warn(rq, "the certificate's issuer cannot sign CRLs, so its CRL will not list this");
    r = record(rq, key, x509_time_s(X509_get0_notAfter(cert)), issuer ? issuer->id : slice_str(""),
               &o);
    if (r == 0)
        r = pki_cert_keep(rq, key, der);
    return r < 0 ? r : out_revoked(rq, o);
}

static bool has_ended(const struct request *rq, int64_t end_s)
{
    return end_s < (int64_t)(rq->now_ns / NS_PER_S) + EXPIRY_SLACK_S;
}

static int revoke_cert(struct request *rq, struct slice der, X509 *cert)
{
    struct slice key = x509_serial_of(rq->arena, cert, '-');
    int64_t end = x509_time_s(X509_get0_notAfter(cert));
    struct json *old;
    int r = pki_revoked_get(&rq->view, key, &old);

    if (r == 0)
        return out_revoked(rq, old);
    if (r != -ENOENT)
        return r;
    if (has_ended(rq, end)) {
        struct slice serial = x509_serial_of(rq->arena, cert, ':');

        req_warn(rq, "certificate with serial %.*s already expired; refusing to add to CRL",
                 (int)serial.n, serial.p);
        rq->resp.status = 200;
        return 0;
    }
    return revoke_new(rq, key, der, cert);
}

/* By serial number: of what was issued here, or is an issuer here. */
static int find_by_serial(struct request *rq, struct slice serial, struct slice *ret_der)
{
    struct slice key = pki_serial_key(rq->arena, serial);
    const struct pki_issuer **all;
    size_t n;
    int r = key.n ? pki_cert_get(&rq->view, key, ret_der) : -ENOENT;

    if (r != -ENOENT || !key.n)
        return r;
    r = pki_issuers_all(&rq->view, &all, &n);
    for (size_t i = 0; r == 0 && i < n; i++)
        if (slice_eq(pki_serial_key(rq->arena, all[i]->serial), key)) {
            *ret_der = all[i]->der;
            return 0;
        }
    return r < 0 ? r : -ENOENT;
}

static int find_by_pem(struct request *rq, struct slice pem, struct slice *ret_der)
{
    cleanup_x509 X509 *cert = x509_read_pem(slice_of(pem.p, MIN(pem.n, (size_t)PKI_BUNDLE_MAX)));

    if (!cert)
        return req_fail(rq, 400, "unable to parse the certificate: expected one in PEM");
    *ret_der = x509_der(rq->arena, cert);
    return ret_der->p ? 0 : -ENOMEM;
}

static int find(struct request *rq, struct slice *ret_der)
{
    struct slice serial = req_str(rq, "serial_number"), pem = req_str(rq, "certificate");
    int r;

    if (serial.n == 0 && pem.n == 0)
        return req_fail(rq, 400, "The serial number or certificate to revoke must be provided.");
    if (serial.n && pem.n)
        return req_fail(rq, 400,
                        "Must provide either the certificate or the serial to revoke; not both.");
    if (pem.n)
        return find_by_pem(rq, pem, ret_der);
    r = find_by_serial(rq, serial, ret_der);
    if (r == -ENOENT)
        return req_fail(rq, 400, "certificate with serial %.*s not found.", (int)serial.n,
                        serial.p);
    return r;
}

/* Issuers have an endpoint of their own. */
static int refuse_issuers(struct request *rq, struct slice der)
{
    const struct pki_issuer **all;
    size_t n;
    int r = pki_issuers_all(&rq->view, &all, &n);

    for (size_t i = 0; r == 0 && i < n; i++)
        if (slice_eq(all[i]->der, der))
            return req_fail(rq, 400, "adding issuer (id: %.*s) to its own CRL is not allowed",
                            (int)all[i]->id.n, all[i]->id.p);
    return r;
}

int pki_revoke(struct request *rq, struct slice der)
{
    cleanup_x509 X509 *cert = NULL;
    int r = refuse_issuers(rq, der);

    if (r != 0)
        return r;
    cert = x509_read_der(der);
    return cert ? revoke_cert(rq, der, cert) : ERR_DATA_DAMAGED;
}

static int revoke_one(struct request *rq)
{
    struct slice der;
    int r = find(rq, &der);

    return r != 0 ? r : pki_revoke(rq, der);
}

/* Who has the key may revoke, whatever policies say of others' certificates. */
static int revoke_with_key(struct request *rq)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    cleanup_x509 X509 *cert = NULL;
    struct slice der;
    int r = find(rq, &der);

    if (r == 0)
        r = refuse_issuers(rq, der);
    if (r != 0)
        return r;
    key = pki_key_parse_pem(req_str(rq, "private_key"));
    if (!key)
        return req_fail(rq, 400,
                        "failed to parse provided private_key: expected an unencrypted "
                        "private key in PEM");
    cert = x509_read_der(der);
    if (!cert)
        return ERR_DATA_DAMAGED;
    if (EVP_PKEY_eq(X509_get0_pubkey(cert), key) != 1)
        return req_fail(rq, 400,
                        "provided private_key does not match the certificate's public key");
    return revoke_cert(rq, der, cert);
}

static int issuer_revoke(struct request *rq)
{
    const struct pki_issuer *i, *parent;
    struct json *o;
    int r = pki_issuer_resolve(rq, req_str(rq, "issuer_ref"), &i);

    if (r != 0)
        return r;
    o = json_clone(rq->arena, i->stored);
    if (i->revoked_ns == 0) {
        json_set_cstr(o, "revoked_ns", json_i64(rq->arena, (int64_t)rq->now_ns));
        json_set_cstr(o, "usage", json_i64(rq->arena, i->usage & ~(unsigned)PKI_USE_ISSUE));
        r = pki_issuer_put(&rq->view, o, SLICE_EMPTY);
        if (r == 0)
            r = pki_issuer_of(rq, i->cert, &parent);
        if (r == 0 && parent && !slice_eq(parent->id, i->id)) {
            r = revoke_cert(rq, i->der, i->cert);
            rq->resp.data = NULL;
        }
    }
    return r != 0 ? r : pki_issuer_answer(rq, i->id);
}

/* To read a certificate and check its signature is nearly all of a revocation's work, and the lease
 * knows the results. -ENOENT: it is of an earlier version and does not, or the issuer is gone. */
static int revoke_as_leased(struct request *rq, const struct json *internal)
{
    struct slice key = pki_serial_key(rq->arena, json_get_str(internal, "serial_number"));
    struct slice id = json_get_str(internal, "issuer_id");
    int64_t end_s = json_get_i64(internal, "not_after", 0);
    const struct pki_issuer *issuer;
    struct json *o;
    int r = id.n ? pki_issuer_get(&rq->view, id, &issuer) : -ENOENT;

    if (r < 0 || has_ended(rq, end_s))
        return r;
    r = pki_revoked_get(&rq->view, key, &o);
    return r == -ENOENT ? record(rq, key, end_s, id, &o) : r;
}

int pki_lease_revoke(struct request *rq, const struct json *internal, struct err *e)
{
    cleanup_x509 X509 *cert = NULL;
    struct slice der;
    int r = find_by_serial(rq, json_get_str(internal, "serial_number"), &der);

    if (r < 0)
        return r == -ENOENT ? 0 : r; /* tidied away since */
    r = revoke_as_leased(rq, internal);
    if (r == -ENOENT) {
        cert = x509_read_der(der);
        r = cert ? revoke_cert(rq, der, cert) : ERR_DATA_DAMAGED;
    }
    if (r == REQ_FAILED) /* It is the certificate of an issuer whose parent is not here. */
        return 0;
    return r < 0 ? err_set(e, r, "revoke the certificate") : 0;
}

struct adoption {
    const struct pki_issuer **all;
    size_t n;
    struct arena *arena, scratch;
    struct view view;     /* the mount's, reading into scratch */
    struct json *changed; /* a list of revocations with their new issuers, each with its key */
};

static int adopt(struct adoption *a, struct slice key, struct slice value)
{
    cleanup_x509 X509 *cert = NULL;
    struct slice der;
    struct json *o;
    int r = json_parse_object(&a->scratch, value, &o, NULL);

    if (r < 0)
        return r;
    for (size_t i = 0; i < a->n; i++)
        if (slice_eq(a->all[i]->id, json_get_str(o, "issuer_id")))
            return 0;
    r = pki_cert_get(&a->view, slice_skip(key, strlen("revoked/")), &der);
    if (r < 0)
        return r == -ENOENT ? 0 : r; /* The certificate has expired and was tidied away. */
    cert = x509_read_der(der);
    const struct pki_issuer *issuer = cert ? signer_among(a->all, a->n, cert) : NULL;
    if (!issuer)
        return 0;
    o = json_clone(a->arena, o);
    if (!o)
        return -ENOMEM;
    json_set_cstr(o, "issuer_id", json_str(a->arena, issuer->id));
    o->key = slice_of(arena_dup(a->arena, key.p, key.n), key.n);
    json_add(a->changed, o);
    return arena_failed(a->arena) ? -ENOMEM : 0;
}

static int adopt_and_reset(void *ctx, struct slice key, struct slice value)
{
    struct adoption *a = ctx;
    int r = adopt(a, key, value);

    arena_reset(&a->scratch);
    return r;
}

int pki_issuers_changed(struct request *rq)
{
    struct adoption a = {.arena = rq->arena, .view = rq->view, .changed = json_arr(rq->arena)};
    int r = place_long(rq);

    if (r == 0)
        r = pki_issuers_all(&rq->view, &a.all, &a.n);
    if (r < 0)
        return r;
    arena_init(&a.scratch, SCRATCH_MAX);
    a.view.arena = &a.scratch;
    if (a.n)
        r = view_scan(&a.view, SLICE_LIT("revoked/"), SLICE_EMPTY, 0, adopt_and_reset, &a);
    arena_deinit(&a.scratch);
    json_each (it, a.changed)
        if (r == 0)
            r = view_put_json(&rq->view, it->key, it);
    return r < 0 ? r : pki_crl_rebuild_all(rq);
}

static const struct field fields[] = {
    {"serial_number", F_STR, NULL, "Serial number, with ':' or '-' or neither"},
    {"certificate", F_STR, NULL, "Or the certificate, as PEM"},
    {"private_key", F_STR, NULL, "Its private key, as PEM"},
    {0},
};

const struct route pki_revoke_routes[] = {
    {"revoke", .write = revoke_one, .fields = fields, .help = "Revokes a certificate."},
    {"revoke-with-key", .write = revoke_with_key, .fields = fields,
     .help = "Revokes a certificate whose private key one has."},
    {"issuer/:issuer_ref/revoke", .write = issuer_revoke, .help = "Revokes an issuer."},
    {0},
};
