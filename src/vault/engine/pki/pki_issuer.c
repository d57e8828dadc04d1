/* Issuers as stored: read, found by name, added. */
#include "vault/engine/pki/pki_issuer.h"

#include <ctype.h>
#include <openssl/x509v3.h>

#include "base/hex.h"
#include "base/util.h"
#include "crypto/pem.h"
#include "vault/core/ident.h"
#include "vault/engine/pki/pki_config.h"
#include "vault/engine/pki/pki_urls.h"

#define ISSUER_ARENA (4 * 1024 * 1024) /* a certificate in three forms, lists of URLs */

static struct slice issuer_key(const struct view *v, struct slice id)
{
    return view_keyf(v, "issuer/%.*s", (int)id.n, id.p);
}

static struct slice name_key(const struct view *v, struct slice name)
{
    return view_keyf(v, "issuer-name/%.*s", (int)name.n, name.p);
}

struct slice_list pki_strs_of(struct arena *a, const struct json *arr)
{
    struct slice_list s = {0};

    if (!arr || arr->kind != JSON_ARR || arr->n == 0)
        return s;
    s.v = arena_alloc(a, arr->n * sizeof(*s.v));
    if (!s.v)
        return s;
    json_each (it, arr)
        if (it->kind == JSON_STR)
            s.v[s.n++] = it->text;
    return s;
}

static void issuer_free(void *object)
{
    struct pki_issuer *i = object;

    X509_free(i->cert);
    arena_deinit(&i->arena);
    free(i);
}

struct slice pki_hex_bytes(struct arena *a, struct slice text)
{
    uint8_t digits[4 * X509_SERIAL_BYTES], bytes[2 * X509_SERIAL_BYTES];
    size_t n = 0;

    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == ':' || text.p[i] == '-')
            continue;
        if (n == sizeof(digits))
            return SLICE_EMPTY;
        digits[n++] = text.p[i];
    }
    if (n == 0 || hex_decode(slice_of(digits, n), bytes) < 0)
        return SLICE_EMPTY;
    const void *kept = arena_dup(a, bytes, n / 2);
    return kept ? slice_of(kept, n / 2) : SLICE_EMPTY;
}

struct slice pki_serial_key(struct arena *a, struct slice text)
{
    return x509_serial_text(a, pki_hex_bytes(a, text), '-');
}

/* What is read out of the certificate once. */
static int issuer_certificate(struct pki_issuer *i)
{
    struct arena *a = &i->arena;

    i->cert = x509_read_pem(i->pem);
    if (!i->cert)
        return ERR_DATA_DAMAGED;
    i->der = x509_der(a, i->cert);
    /* Fills OpenSSL's cache of extensions now, while nobody else sees the object. */
    i->self_signed = X509_self_signed(i->cert, 0) == 1;
    i->serial = x509_serial_of(a, i->cert, ':');
    i->subject = x509_name_der(a, X509_get_subject_name(i->cert));
    i->issuer = x509_name_der(a, X509_get_issuer_name(i->cert));
    i->ski = x509_string_bytes(a, X509_get0_subject_key_id(i->cert));
    i->aki = x509_string_bytes(a, X509_get0_authority_key_id(i->cert));
    i->not_before_s = x509_time_s(X509_get0_notBefore(i->cert));
    i->not_after_s = x509_time_s(X509_get0_notAfter(i->cert));
    i->max_path_len = (int)X509_get_pathlen(i->cert);
    i->may_sign_crls = X509_get_key_usage(i->cert) & KU_CRL_SIGN;
    if (!i->may_sign_crls)
        i->usage &= ~(unsigned)PKI_USE_CRL;
    i->plain = X509_check_ca(i->cert) == 1 &&
               !(X509_get_extension_flags(i->cert) & (EXFLAG_CRITICAL | EXFLAG_INVALID)) &&
               X509_get_ext_by_NID(i->cert, NID_name_constraints, -1) < 0;
    return i->der.n && !arena_failed(a) ? 0 : -ENOMEM;
}

int pki_leaf_parse(struct slice name, enum pki_leaf *ret)
{
    static const char *const names[] = {[PKI_LEAF_ERR] = "err",
                                        [PKI_LEAF_TRUNCATE] = "truncate",
                                        [PKI_LEAF_PERMIT] = "permit",
                                        [PKI_LEAF_ALWAYS_ERR] = "always_enforce_err"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (slice_eq_str(name, names[i])) {
            *ret = (enum pki_leaf)i;
            return 0;
        }
    return -EINVAL;
}

static void issuer_fields(struct pki_issuer *i, const struct json *o)
{
    struct arena *a = &i->arena;

    i->id = json_get_str(o, "id");
    i->name = json_get_str(o, "name");
    i->key_id = json_get_str(o, "key_id");
    i->pem = json_get_str(o, "certificate");
    if (pki_leaf_parse(json_get_str(o, "leaf_not_after_behavior"), &i->leaf) < 0)
        i->leaf = PKI_LEAF_ERR;
    i->usage = (unsigned)json_get_i64(o, "usage", PKI_USE_ALL);
    i->chain = pki_strs_of(a, json_get(o, "chain"));
    i->manual_chain = pki_strs_of(a, json_get(o, "manual_chain"));
    i->own_urls = pki_urls_from_json(a, o, &i->urls);
    i->templating = json_get_bool(o, "enable_aia_url_templating", false);
    i->revoked_ns = json_get_i64(o, "revoked_ns", 0);
    i->revocation_algorithm = json_get_str(o, "revocation_signature_algorithm");
}

static int issuer_decode(void *ctx, struct slice plain, void **ret)
{
    struct pki_issuer *i = xcalloc(1, sizeof(*i));
    struct slice text;
    int r;

    arena_init(&i->arena, ISSUER_ARENA);
    text = slice_of(arena_dup(&i->arena, plain.p, plain.n), plain.n);
    r = text.p ? json_parse_object(&i->arena, text, &i->stored, NULL) : -ENOMEM;
    if (r == 0) {
        issuer_fields(i, i->stored);
        r = issuer_certificate(i);
    }
    if (r == 0 && arena_failed(&i->arena))
        r = -ENOMEM;
    if (r < 0)
        issuer_free(i);
    else
        *ret = i;
    return r;
}

int pki_issuer_get(const struct view *v, struct slice id, const struct pki_issuer **ret)
{
    static const struct memo_kind kind = {"pki issuer", issuer_decode, issuer_free};
    const void *object;
    int r = memo_get(v, &kind, issuer_key(v, id), NULL, &object);

    if (r == 0)
        *ret = object;
    return r;
}

int pki_issuer_find(const struct view *v, struct slice ref, struct slice *ret)
{
    struct slice value;
    int r;

    if (slice_eq_str(ref, "default"))
        return pki_default_issuer(v, ret);
    if (!pki_ref_name_ok(ref))
        return -ENOENT;
    r = view_get(v, name_key(v, ref), ret);
    if (r != -ENOENT)
        return r;
    *ret = ref;
    return view_get(v, issuer_key(v, ref), &value);
}

int pki_issuer_resolve(struct request *rq, struct slice ref, const struct pki_issuer **ret)
{
    struct slice id;
    int r = pki_issuer_find(&rq->view, ref, &id);

    if (r == 0)
        r = pki_issuer_get(&rq->view, id, ret);
    if (r != -ENOENT)
        return r;
    if (slice_eq_str(ref, "default"))
        return req_fail(rq, 500,
                        "error fetching CA certificate: no default issuer currently "
                        "configured");
    return req_fail(rq, 400, "unable to find PKI issuer for reference: %.*s", (int)ref.n, ref.p);
}

int pki_issuers_all(const struct view *v, const struct pki_issuer ***ret, size_t *n)
{
    struct json *ids;
    int r = view_list(v, SLICE_LIT("issuer/"), SLICE_EMPTY, PKI_ISSUERS_MAX, &ids);

    *n = 0;
    if (r < 0)
        return r;
    *ret = arena_alloc(v->arena, (ids->n + 1) * sizeof(**ret));
    if (!*ret)
        return -ENOMEM;
    json_each (it, ids) {
        r = pki_issuer_get(v, it->text, &(*ret)[*n]);
        if (r < 0)
            return r;
        ++*n;
    }
    return 0;
}

int pki_issuer_put(const struct view *v, const struct json *o, struct slice old_name)
{
    struct slice id = json_get_str(o, "id"), name = json_get_str(o, "name");
    int r = 0;

    if (old_name.n && !slice_eq(old_name, name))
        r = view_delete(v, name_key(v, old_name));
    if (r == 0 && name.n)
        r = view_put(v, name_key(v, name), id);
    return r < 0 ? r : view_put_json(v, issuer_key(v, id), o);
}

int pki_issuer_remove(const struct view *v, const struct pki_issuer *i)
{
    int r = view_delete(v, issuer_key(v, i->id));

    if (r == 0 && i->name.n)
        r = view_delete(v, name_key(v, i->name));
    if (r == 0)
        r = view_delete(v, view_keyf(v, "crl/delta/%.*s", (int)i->id.n, i->id.p));
    return r < 0 ? r : view_delete(v, view_keyf(v, "crl/of/%.*s", (int)i->id.n, i->id.p));
}

/* An issuer with that very certificate, or NULL. */
static int find_same(const struct view *v, struct slice der, const struct pki_issuer **ret)
{
    const struct pki_issuer **all;
    size_t n;
    int r = pki_issuers_all(v, &all, &n);

    *ret = NULL;
    for (size_t i = 0; r == 0 && i < n; i++)
        if (slice_eq(all[i]->der, der))
            *ret = all[i];
    return r;
}

struct json *pki_issuer_new(struct arena *a, struct slice id, struct slice der, struct slice key_id)
{
    struct json *o = json_obj(a);

    json_set_cstr(o, "id", json_str(a, id));
    json_set_cstr(o, "key_id", json_str(a, key_id));
    json_set_cstr(o, "certificate", json_str(a, pem_encode_trimmed(a, "CERTIFICATE", der)));
    json_set_cstr(o, "leaf_not_after_behavior", json_cstr(a, "err"));
    json_set_cstr(o, "usage", json_i64(a, PKI_USE_ALL));
    return o;
}

int pki_issuer_add(struct request *rq, struct slice der, struct slice name, struct slice key_id,
                   struct slice algorithm, struct slice *ret_id)
{
    const struct pki_issuer *same;
    int r = find_same(&rq->view, der, &same);

    if (r < 0)
        return r;
    if (same) {
        *ret_id = same->id;
        return 1;
    }
    *ret_id = ident_uuid_arena(rq->arena);
    struct json *o = pki_issuer_new(rq->arena, *ret_id, der, key_id);
    json_set_cstr(o, "name", json_str(rq->arena, name));
    json_set_cstr(o, "revocation_signature_algorithm", json_str(rq->arena, algorithm));
    r = pki_issuer_put(&rq->view, o, SLICE_EMPTY);
    if (r == 0)
        r = pki_chains_rebuild(rq);
    return r < 0 ? r : pki_default_issuer_follow(rq, *ret_id, key_id.n > 0);
}

/* Names are single segments of letters, digits, '_', '-', '.'. */
bool pki_ref_name_ok(struct slice s)
{
    for (size_t i = 0; i < s.n; i++)
        if (!isalnum(s.p[i]) && !((s.p[i] == '-' || s.p[i] == '.') && i && i + 1 < s.n) &&
            s.p[i] != '_')
            return false;
    return s.n > 0;
}

int pki_issuer_name_check(struct request *rq, struct slice name)
{
    struct slice id;
    int r;

    if (name.n == 0)
        return 0;
    if (slice_eq_str(name, "default"))
        return req_fail(rq, 400, "reserved keyword 'default' can not be used as issuer name");
    if (!pki_ref_name_ok(name))
        return req_fail(rq, 400, "issuer name contained invalid characters");
    r = pki_issuer_find(&rq->view, name, &id);
    if (r == 0)
        return req_fail(rq, 400, "issuer name already in use");
    return r == -ENOENT ? 0 : r;
}

struct usage_word {
    unsigned bit;
    const char *word;
};
/* They are sorted by name, because Terraform compares the list as a text. */
static const struct usage_word usage_words[] = {
    {PKI_USE_CRL, "crl-signing"},
    {PKI_USE_ISSUE, "issuing-certificates"},
    {PKI_USE_OCSP, "ocsp-signing"},
    {PKI_USE_READ, "read-only"},
};

struct slice pki_usage_text(struct arena *a, unsigned usage)
{
    struct slice s = SLICE_EMPTY;

    for (size_t i = 0; i < ARRAY_LEN(usage_words); i++)
        if (usage & usage_words[i].bit)
            s = arena_fmt(a, "%.*s%s%s", (int)s.n, s.p ? (const char *)s.p : "", s.n ? "," : "",
                          usage_words[i].word);
    return s;
}

int pki_usage_parse(const struct slice *words, size_t n, unsigned *ret)
{
    *ret = PKI_USE_READ;
    for (size_t w = 0; w < n; w++) {
        size_t i = 0;

        while (i < ARRAY_LEN(usage_words) && !slice_eq_str(words[w], usage_words[i].word))
            i++;
        if (i == ARRAY_LEN(usage_words))
            return -EINVAL;
        *ret |= usage_words[i].bit;
    }
    return 0;
}
