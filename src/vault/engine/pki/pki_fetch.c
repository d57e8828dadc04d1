#include "vault/engine/pki/pki_fetch.h"

#include <openssl/x509v3.h>

#include "base/util.h"
#include "crypto/pem.h"
#include "vault/core/page.h"
#include "vault/engine/pki/pki_config.h"
#include "vault/engine/pki/pki_crl.h"
#include "vault/engine/pki/pki_revoke.h"

#define TYPE_CERT "application/pkix-cert"
#define TYPE_PEM  "application/pem-certificate-chain"
#define TYPE_CRL  "application/pkix-crl"
#define TYPE_FILE "application/x-pem-file"

/* Nothing there yet: 204. */
static int raw(struct request *rq, const char *type, struct slice body)
{
    if (body.n == 0)
        return 0;
    rq->resp.raw_type = type;
    rq->resp.raw = body;
    return 0;
}

static int raw_cert(struct request *rq, struct slice der, bool pem)
{
    if (pem && der.n)
        return raw(rq, TYPE_PEM, pem_encode_trimmed(rq->arena, "CERTIFICATE", der));
    return raw(rq, TYPE_CERT, der);
}

static int raw_crl(struct request *rq, struct slice text, bool pem)
{
    return raw(rq, pem ? TYPE_FILE : TYPE_CRL, text);
}

/* The default issuer; *ret NULL when there is none. */
static int default_issuer(struct request *rq, const struct pki_issuer **ret)
{
    struct slice id;
    int r = pki_default_issuer(&rq->view, &id);

    *ret = NULL;
    if (r == 0)
        r = pki_issuer_get(&rq->view, id, ret);
    return r == -ENOENT ? 0 : r;
}

static int chain_text(struct request *rq, const struct pki_issuer *i, struct slice *ret)
{
    struct pki_chain c;
    int r = pki_chain_get(&rq->view, i, PKI_CHAIN_ROOTS_LAST, &c);

    *ret = slice_str("");
    for (size_t k = 0; r == 0 && k < c.n; k++)
        *ret = arena_fmt(rq->arena, "%.*s%s%.*s", (int)ret->n, ret->p, k ? "\n" : "",
                         (int)c.links[k]->pem.n, c.links[k]->pem.p);
    return r;
}

/* What the words "ca", "ca_chain", "crl" and "delta-crl" and serial numbers stand for. */
struct found {
    struct slice der, pem; /* DER, or a text that is ready */
    const struct pki_issuer *issuer;
    bool crl;
};

/* The default issuer's paths give PEM without its final newline, and those below issuer/ with it.
 */
static int find_crl(struct request *rq, struct pki_crl_form form, struct found *f)
{
    int r =
        f->issuer ? pki_crl_get(rq, f->issuer->id, form, form.pem ? &f->pem : &f->der) : -ENOENT;

    f->crl = true;
    if (f->pem.n)
        f->pem.n--;
    return r == -ENOENT ? 0 : r;
}

static int find_serial(struct request *rq, struct slice serial, struct found *f)
{
    struct slice key = pki_serial_key(rq->arena, serial);
    const struct pki_issuer **all;
    size_t n;
    int r = key.n ? pki_cert_get(&rq->view, key, &f->der) : -ENOENT;

    if (r != -ENOENT || !key.n)
        return r;
    r = pki_issuers_all(&rq->view, &all, &n);
    for (size_t i = 0; r == 0 && i < n; i++)
        if (slice_eq(pki_serial_key(rq->arena, all[i]->serial), key))
            f->der = all[i]->der;
    return r == 0 && !f->der.n ? -ENOENT : r;
}

static int find(struct request *rq, struct slice what, bool pem, struct found *f)
{
    int r;

    *f = (struct found){0};
    r = default_issuer(rq, &f->issuer);
    if (r < 0)
        return r;
    if (slice_eq_str(what, "crl") || slice_eq_str(what, "delta-crl"))
        return find_crl(rq, (struct pki_crl_form){!slice_eq_str(what, "crl"), pem}, f);
    if (slice_eq_str(what, "ca") || slice_eq_str(what, "ca_chain")) {
        if (!f->issuer)
            return 0;
        f->der = f->issuer->der;
        return slice_eq_str(what, "ca") ? 0 : chain_text(rq, f->issuer, &f->pem);
    }
    f->issuer = NULL;
    return find_serial(rq, what, f);
}

static int out_revocation(struct request *rq, struct slice serial)
{
    struct slice key = pki_serial_key(rq->arena, serial);
    struct json *o = NULL;
    int r = key.n ? pki_revoked_get(&rq->view, key, &o) : -ENOENT;
    uint64_t ns = r == 0 ? (uint64_t)json_get_i64(o, "revocation_ns", 0) : 0;

    if (r < 0 && r != -ENOENT)
        return r;
    out_i64(rq, "revocation_time", r == 0 ? json_get_i64(o, "revocation_time", 0) : 0);
    out_str(rq, "revocation_time_rfc3339", ns ? time_rfc3339(rq->arena, ns) : slice_str(""));
    if (r == 0)
        out_str(rq, "issuer_id", json_get_str(o, "issuer_id"));
    return 0;
}

static void out_authority_key_id(struct request *rq, struct slice der)
{
    cleanup_x509 X509 *cert = x509_read_der(der);
    struct slice id =
        cert ? x509_string_bytes(rq->arena, X509_get0_authority_key_id(cert)) : SLICE_EMPTY;

    if (id.n)
        out_str(rq, "authority_key_id", x509_serial_text(rq->arena, id, ':'));
}

static int cert_json(struct request *rq, struct slice what)
{
    struct found f;
    int r = find(rq, what, true, &f);

    if (r < 0 || (f.der.n == 0 && f.pem.n == 0))
        return r == -ENOENT || r == 0 ? REQ_NOTHING : r;
    if (!f.pem.n)
        f.pem = pem_encode_trimmed(rq->arena, "CERTIFICATE", f.der);
    out_str(rq, "certificate", f.pem);
    if (slice_eq_str(what, "ca_chain"))
        out_str(rq, "ca_chain", f.pem);
    if (!f.crl)
        out_authority_key_id(rq, f.der);
    return out_revocation(rq, what);
}

static int cert_raw(struct request *rq, struct slice what, bool pem)
{
    struct found f;
    int r = find(rq, what, pem, &f);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    if (f.crl)
        return raw_crl(rq, pem ? f.pem : f.der, pem);
    if (f.pem.n)
        return raw(rq, TYPE_PEM, f.pem);
    return raw_cert(rq, f.der, pem);
}

/* Takes suffix off s. */
static bool take_suffix(struct slice *s, struct slice suffix)
{
    if (s->n <= suffix.n || memcmp(s->p + s->n - suffix.n, suffix.p, suffix.n) != 0)
        return false;
    s->n -= suffix.n;
    return true;
}

/* A serial number holds ':', which segments of a route do not: it is taken apart here. */
static int cert(struct request *rq)
{
    struct slice what = req_str(rq, "serial");

    if (take_suffix(&what, SLICE_LIT("/raw/pem")))
        return cert_raw(rq, what, true);
    if (take_suffix(&what, SLICE_LIT("/raw")))
        return cert_raw(rq, what, false);
    return cert_json(rq, what);
}

static int ca_as(struct request *rq, bool pem)
{
    const struct pki_issuer *i;
    int r = default_issuer(rq, &i);

    return r < 0 ? r : raw_cert(rq, i ? i->der : SLICE_EMPTY, pem);
}

static int ca_der(struct request *rq)
{
    return ca_as(rq, false);
}

static int ca_pem(struct request *rq)
{
    return ca_as(rq, true);
}

static int ca_chain(struct request *rq)
{
    const struct pki_issuer *i;
    struct slice text = SLICE_EMPTY;
    int r = default_issuer(rq, &i);

    if (r == 0 && i)
        r = chain_text(rq, i, &text);
    return r < 0 ? r : raw(rq, TYPE_CERT, text);
}

static int crl_der(struct request *rq)
{
    return cert_raw(rq, SLICE_LIT("crl"), false);
}

static int crl_pem(struct request *rq)
{
    return cert_raw(rq, SLICE_LIT("crl"), true);
}

static int delta_der(struct request *rq)
{
    return cert_raw(rq, SLICE_LIT("delta-crl"), false);
}

static int delta_pem(struct request *rq)
{
    return cert_raw(rq, SLICE_LIT("delta-crl"), true);
}

static int issuer_json(struct request *rq)
{
    const struct pki_issuer *i;
    int r = pki_issuer_resolve(rq, req_str(rq, "issuer_ref"), &i);

    return r != 0 ? r : pki_issuer_answer_public(rq, i);
}

static int issuer_as(struct request *rq, bool pem)
{
    const struct pki_issuer *i;
    int r = pki_issuer_resolve(rq, req_str(rq, "issuer_ref"), &i);

    if (r != 0)
        return r;
    return pem ? raw(rq, TYPE_PEM, pem_encode(rq->arena, PEM_LABEL_CERTIFICATE, i->der))
               : raw(rq, TYPE_CERT, i->der);
}

static int issuer_der(struct request *rq)
{
    return issuer_as(rq, false);
}

static int issuer_pem(struct request *rq)
{
    return issuer_as(rq, true);
}

/* issuer/:issuer_ref/crl, perhaps with /delta, and then perhaps with /der or /pem. */
static int issuer_crl(struct request *rq)
{
    struct slice pattern = slice_str(rq->route->pattern), text;
    bool der = take_suffix(&pattern, SLICE_LIT("/der"));
    bool json = !der && !take_suffix(&pattern, SLICE_LIT("/pem"));
    struct pki_crl_form form = {.delta = take_suffix(&pattern, SLICE_LIT("/delta")), .pem = !der};
    const struct pki_issuer *i;
    int r = pki_issuer_resolve(rq, req_str(rq, "issuer_ref"), &i);

    if (r == 0)
        r = pki_crl_get(rq, i->id, form, &text);
    if (r != 0)
        return r == -ENOENT ? 0 : r;
    if (!json)
        return raw_crl(rq, text, form.pem);
    out_str(rq, "crl", text);
    return 0;
}

static int respell(struct request *rq, struct slice *serial, char from, char to)
{
    char *text = serial->n ? arena_dup(rq->arena, serial->p, serial->n) : NULL;

    if (!text)
        return serial->n ? -ENOMEM : 0;
    for (size_t i = 0; i < serial->n; i++)
        if (text[i] == from)
            text[i] = to;
    serial->p = (const uint8_t *)text;
    return 0;
}

/* Serial numbers are kept with '-' and shown with ':'. */
static int list_serials(struct request *rq, struct slice dir)
{
    struct json *keys = NULL;
    struct page page;
    int r = page_read(rq, &page) ?: respell(rq, &page.after, ':', '-');

    r = r ?: view_list(&rq->view, dir, page.after, page.limit, &keys);
    if (r < 0)
        return r;
    json_each (it, keys)
        if (respell(rq, &it->text, '-', ':') < 0)
            return -ENOMEM;
    return out_keys(rq, keys);
}

static int certs_list(struct request *rq)
{
    return list_serials(rq, SLICE_LIT("certs/"));
}

static int revoked_list(struct request *rq)
{
    return list_serials(rq, SLICE_LIT("revoked/"));
}

static const struct field page_fields[] = {PAGE_FIELDS, {NULL, F_END}};

const struct route pki_fetch_routes[] = {
    {"ca", .read = ca_der, .anon = true, .help = "The default issuer's certificate, DER."},
    {"ca/pem", .read = ca_pem, .anon = true, .help = "The default issuer's certificate, PEM."},
    {"ca_chain", .read = ca_chain, .anon = true, .help = "The default issuer's chain, PEM."},
    {"crl", .read = crl_der, .anon = true, .help = "The default issuer's CRL, DER."},
    {"crl/pem", .read = crl_pem, .anon = true, .help = "The default issuer's CRL, PEM."},
    {"crl/delta", .read = delta_der, .anon = true, .help = "Its delta CRL, DER."},
    {"crl/delta/pem", .read = delta_pem, .anon = true, .help = "Its delta CRL, PEM."},
    {"certs/?", .list = certs_list, .fields = page_fields,
     .help = "Serial numbers of what was issued."},
    {"certs/revoked/?", .list = revoked_list, .fields = page_fields,
     .help = "Serial numbers of what was revoked."},
    {"cert/*serial", .read = cert, .anon = true,
     .help = "A certificate by serial number, or ca, ca_chain, crl, delta-crl; SERIAL/raw and "
             "SERIAL/raw/pem."},
    {"issuer/:issuer_ref/json", .read = issuer_json, .anon = true,
     .help = "An issuer's certificate and chain."},
    {"issuer/:issuer_ref/der", .read = issuer_der, .anon = true, .help = "The same, DER."},
    {"issuer/:issuer_ref/pem", .read = issuer_pem, .anon = true, .help = "The same, PEM."},
    {"issuer/:issuer_ref/crl", .read = issuer_crl, .anon = true, .help = "Its CRL."},
    {"issuer/:issuer_ref/crl/der", .read = issuer_crl, .anon = true, .help = "Its CRL, DER."},
    {"issuer/:issuer_ref/crl/pem", .read = issuer_crl, .anon = true, .help = "Its CRL, PEM."},
    {"issuer/:issuer_ref/crl/delta", .read = issuer_crl, .anon = true, .help = "Its delta CRL."},
    {"issuer/:issuer_ref/crl/delta/der", .read = issuer_crl, .anon = true,
     .help = "Its delta CRL, DER."},
    {"issuer/:issuer_ref/crl/delta/pem", .read = issuer_crl, .anon = true,
     .help = "Its delta CRL, PEM."},
    {0},
};
