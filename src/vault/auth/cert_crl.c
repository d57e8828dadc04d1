/* cert_crl: crls/NAME: what has been taken back. */
#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "vault/auth/cert.h"

#define SERIAL_DIGITS_MAX 1000 /* RFC 5280 allows 49, and some authorities use more. */

static X509_CRL *read_pem(struct slice pem)
{
    return pem.n <= CERT_CRL_MAX ? x509_read_crl_pem(pem) : NULL;
}

/*
 * Kept decoded: a list may have many thousand entries.
 */

/* Vault keeps only the serial numbers of a list, in decimal, so an imported one has no issuer. */
static X509_CRL *read_serials(struct arena *a, const struct json *serials)
{
    X509_CRL *crl = X509_CRL_new();

    json_each (serial, crl ? serials : NULL) {
        const char *text = arena_dup(a, serial->key.p, serial->key.n);
        ASN1_INTEGER *number =
            text && serial->key.n <= SERIAL_DIGITS_MAX ? s2i_ASN1_INTEGER(NULL, text) : NULL;
        X509_REVOKED *entry = number ? X509_REVOKED_new() : NULL;
        bool added = entry && X509_REVOKED_set_serialNumber(entry, number) &&
                     X509_CRL_add0_revoked(crl, entry);

        ASN1_INTEGER_free(number);
        if (!added) {
            X509_REVOKED_free(entry);
            X509_CRL_free(crl);
            ERR_clear_error();
            return NULL;
        }
    }
    if (crl) /* Otherwise the first lookup sorts it, while other threads read. */
        X509_CRL_sort(crl);
    return crl;
}

static int decode(void *ctx, struct slice plain, void **ret)
{
    struct arena a;
    struct json *o;

    arena_init(&a, REQUEST_ARENA_BYTES);
    *ret = NULL;
    if (json_parse_object(&a, plain, &o, NULL) == 0)
        *ret = json_get(o, "serials") ? read_serials(&a, json_get(o, "serials"))
                                      : read_pem(json_get_str(o, "crl"));
    arena_deinit(&a);
    return *ret ? 0 : ERR_DATA_DAMAGED;
}

static void destroy(void *crl)
{
    X509_CRL_free(crl);
}

#define REVOKED_BYTES 256 /* what OpenSSL makes of an entry, about */

static size_t bytes(const void *crl)
{
    int n = sk_X509_REVOKED_num(X509_CRL_get_REVOKED((X509_CRL *)(uintptr_t)crl));

    return (size_t)MAX(n, 0) * REVOKED_BYTES;
}

static const struct memo_kind crl_kind = {"crl", decode, destroy, bytes};

static struct slice key_of(struct request *rq, struct slice name)
{
    return view_keyf(&rq->view, "crls/%.*s", (int)name.n, (const char *)name.p);
}

static bool holds(X509_CRL *crl, X509 *x)
{
    const X509_NAME *issuer = X509_CRL_get_issuer(crl);
    X509_REVOKED *entry;

    return (!X509_NAME_entry_count(issuer) ||
            X509_NAME_cmp(issuer, X509_get_issuer_name(x)) == 0) &&
           X509_CRL_get0_by_serial(crl, &entry, X509_get_serialNumber(x)) == 1;
}

int cert_revoked(struct request *rq, STACK_OF(X509) * chain)
{
    struct json *names;
    int r = view_list(&rq->view, slice_str("crls/"), SLICE_EMPTY, 0, &names);

    if (r < 0)
        return r;
    json_each (name, names) {
        const void *object;
        r = memo_get(&rq->view, &crl_kind, key_of(rq, name->text), NULL, &object);
        if (r < 0)
            return r;
        X509_CRL *crl = (X509_CRL *)(uintptr_t)object; /* looked at only */
        for (int i = 0; i < sk_X509_num(chain); i++)
            if (holds(crl, sk_X509_value(chain, i)))
                return 1;
    }
    return 0;
}

/*
 * The endpoints.
 */

static int write_crl(struct request *rq)
{
    struct slice pem = req_str(rq, "crl");
    struct json *o = json_obj(rq->arena);

    if (req_str(rq, "url").n)
        return req_fail(rq, 400, "url: lists are not fetched; give the list itself as crl");
    if (!pem.n)
        return req_fail(rq, 400, "one of CRL or URL must be provided");
    X509_CRL *crl = read_pem(pem);
    if (!crl)
        return req_fail(rq, 400, "parsing CRL failed: expected a list in PEM");
    X509_CRL_free(crl);
    json_set_cstr(o, "crl", json_str(rq->arena, pem));
    return view_put_json(&rq->view, key_of(rq, req_str(rq, "name")), o);
}

int cert_crl_put_serials(struct request *rq, struct slice name, const struct json *serials)
{
    struct json *o = json_obj(rq->arena);
    X509_CRL *crl = read_serials(rq->arena, serials);

    if (!crl)
        return arena_failed(rq->arena) ? -ENOMEM : -EINVAL;
    X509_CRL_free(crl);
    json_set_cstr(o, "serials", json_clone(rq->arena, serials));
    return view_put_json(&rq->view, key_of(rq, name), o);
}

static int show(struct request *rq, const X509_CRL *list)
{
    X509_CRL *crl = (X509_CRL *)(uintptr_t)list; /* the getter wants it so */
    STACK_OF(X509_REVOKED) *all = X509_CRL_get_REVOKED(crl);
    struct json *serials = json_obj(rq->arena);

    for (int i = 0; i < sk_X509_REVOKED_num(all); i++) {
        BIGNUM *n =
            ASN1_INTEGER_to_BN(X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(all, i)), NULL);
        char *text = n ? BN_bn2dec(n) : NULL;
        if (text) {
            struct json *one = json_obj(rq->arena);
            one->key = slice_of(arena_dup(rq->arena, text, strlen(text)), strlen(text));
            json_add(serials, one); /* as json_set, without looking for a twin each time */
        }
        OPENSSL_free(text);
        BN_free(n);
    }
    json_set_cstr(out(rq), "serials", serials);
    return 0;
}

static int read_crl(struct request *rq)
{
    const void *crl;
    int r = memo_get(&rq->view, &crl_kind, key_of(rq, req_str(rq, "name")), NULL, &crl);

    if (r < 0)
        return r == -ENOENT ? req_fail(rq, 404, "no such CRL %s", req_cstr(rq, "name")) : r;
    return show(rq, crl);
}

static int delete_crl(struct request *rq)
{
    return view_delete(&rq->view, key_of(rq, req_str(rq, "name")));
}

static int list_crls(struct request *rq)
{
    struct json *keys;
    int r = view_list(&rq->view, slice_str("crls/"), SLICE_EMPTY, 0, &keys);

    return r < 0 ? r : out_keys(rq, keys);
}

static const struct field crl_fields[] = {{"name", F_LOWER, NULL, "The list's name"},
                                          {"crl", F_STR, NULL, "The list in PEM"},
                                          {"url", F_STR, NULL, "Not served"},
                                          {NULL, F_END, NULL, NULL}};

const struct route cert_crl_routes[] = {
    {"crls/?", .list = list_crls, .help = "All revocation lists"},
    {"crls/:name", .read = read_crl, .write = write_crl, .del = delete_crl, .fields = crl_fields,
     .help = "A revocation list"},
    {NULL}};
