/* What issuing and signing answer, in the three formats. */
#include "base/base64.h"
#include "base/util.h"
#include "crypto/pem.h"
#include "vault/engine/pki/pki_issue.h"

int pki_format_get(struct request *rq, enum pki_format *ret)
{
    static const char *const names[] = {"pem", "der", "pem_bundle"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (slice_eq_str(req_str(rq, "format"), names[i])) {
            *ret = (enum pki_format)i;
            return 0;
        }
    return req_fail(rq, 400,
                    "the \"format\" path parameter must be \"pem\", \"der\", or \"pem_bundle\"");
}

static struct slice base64_text(struct arena *a, struct slice der)
{
    size_t n = base64_encoded_len(der.n);
    char *text = arena_alloc(a, n + 1);

    if (!text)
        return SLICE_EMPTY;
    base64_encode(der.p, der.n, text);
    return slice_of(text, n);
}

struct slice pki_formatted(struct arena *a, enum pki_format f, const char *label, struct slice der)
{
    return f == PKI_FORMAT_DER ? base64_text(a, der) : pem_encode_trimmed(a, label, der);
}

int pki_answer_key(struct request *rq, const EVP_PKEY *key, struct slice *ret)
{
    bool pkcs8 = slice_eq_str(req_str(rq, "private_key_format"), "pkcs8");
    enum pki_format f;
    enum pkey_kind kind;
    int r = pki_format_get(rq, &f);

    if (r == 0)
        r = pkey_kind_of(key, &kind);
    if (r != 0)
        return r;
    enum pkey_format format = pkcs8 ? PKEY_PKCS8 : PKEY_TRADITIONAL;
    struct slice der = pkey_der(rq->arena, key, format);
    if (!der.n)
        return -ENOMEM;
    *ret = pki_formatted(rq->arena, f, pkey_pem_label(key, format), der);
    pkey_wipe(der);
    out_str(rq, "private_key", *ret);
    out_cstr(rq, "private_key_type", pki_kind_name(kind));
    return 0;
}

/* Key, certificate and chain one after another. */
static struct slice bundle(struct arena *a, struct slice key, struct slice cert,
                           const struct json *chain)
{
    struct slice s =
        key.n ? arena_fmt(a, "%.*s\n%.*s", (int)key.n, key.p, (int)cert.n, cert.p) : cert;

    json_each (it, chain)
        s = arena_fmt(a, "%.*s\n%.*s", (int)s.n, s.p, (int)it->text.n, it->text.p);
    return s;
}

static struct slice issuer_text(struct arena *a, const struct pki_issuer *i, enum pki_format f)
{
    return f == PKI_FORMAT_DER ? base64_text(a, i->der) : i->pem;
}

static int answer_chain(struct request *rq, const struct pki_ca *ca, enum pki_format f,
                        struct json **ret)
{
    bool without_roots = req_bool(rq, "remove_roots_from_chain");
    struct pki_chain c;
    int r = pki_chain_get(&rq->view, ca->issuer,
                          without_roots ? PKI_CHAIN_NO_ROOTS : PKI_CHAIN_ROOTS_LAST, &c);

    if (r < 0)
        return r;
    *ret = json_arr(rq->arena);
    for (size_t k = 0; k < c.n; k++)
        json_add(*ret, json_str(rq->arena, issuer_text(rq->arena, c.links[k], f)));
    out_str(rq, "issuing_ca", issuer_text(rq->arena, ca->issuer, f));
    return 0;
}

/* The chain of an intermediate begins with the intermediate, and that of a leaf with its issuer. */
static void out_chain(struct request *rq, struct slice first, const struct json *rest)
{
    struct json *chain = json_arr(rq->arena);

    if (first.n)
        json_add(chain, json_str(rq->arena, first));
    json_each (it, rest)
        json_add(chain, json_str(rq->arena, it->text));
    if (chain && chain->n)
        out_json(rq, "ca_chain", chain);
}

int pki_answer(struct request *rq, const struct x509_cert *cert, struct slice der,
               const struct pki_ca *ca, const EVP_PKEY *key)
{
    struct slice text, key_text = SLICE_EMPTY;
    struct json *chain = NULL;
    enum pki_format f;
    int r = pki_format_get(rq, &f);

    if (r != 0)
        return r;
    text = pki_formatted(rq->arena, f, "CERTIFICATE", der);
    if (ca)
        r = answer_chain(rq, ca, f, &chain);
    else
        out_str(rq, "issuing_ca", text);
    if (r == 0 && key)
        r = pki_answer_key(rq, key, &key_text);
    if (r != 0)
        return r;
    if (ca)
        out_chain(rq, cert->ca ? text : SLICE_EMPTY, chain);
    if (f == PKI_FORMAT_BUNDLE)
        text = bundle(rq->arena, key_text, text, chain);
    out_str(rq, "certificate", text);
    out_str(rq, "serial_number",
            x509_serial_text(rq->arena, slice_of(cert->serial, X509_SERIAL_BYTES), ':'));
    out_i64(rq, "expiration", cert->not_after_s);
    return 0;
}
