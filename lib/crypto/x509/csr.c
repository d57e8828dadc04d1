#include "crypto/x509/csr.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/util.h"

static struct slice keep(struct arena *a, const void *p, size_t n)
{
    return slice_of(arena_dup(a, p, n), n);
}

static struct slice keep_string(struct arena *a, const ASN1_STRING *s)
{
    return keep(a, ASN1_STRING_get0_data(s), (size_t)ASN1_STRING_length(s));
}

/* In UTF-8, whatever the encoding was. */
static struct slice keep_text(struct arena *a, const ASN1_STRING *s)
{
    unsigned char *utf8 = NULL;
    int n = ASN1_STRING_to_UTF8(&utf8, s);
    struct slice kept = n > 0 ? keep(a, utf8, (size_t)n) : SLICE_EMPTY;

    OPENSSL_free(utf8);
    return kept;
}

static void list_add(struct pki_strs *l, struct slice s)
{
    if (s.p)
        l->v[l->n++] = s;
}

static bool list_room(struct arena *a, struct pki_strs *l, int n)
{
    l->v = arena_alloc(a, ((size_t)n + 1) * sizeof(*l->v));
    return l->v;
}

static struct slice last_of(struct arena *a, const X509_NAME *name, int nid)
{
    int at = X509_NAME_get_index_by_NID(name, nid, -1);

    if (at < 0)
        return SLICE_EMPTY;
    return keep_text(a, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at)));
}

static int read_subject(struct arena *a, const X509_NAME *name, struct pki_subject *ret)
{
    const unsigned char *p;
    size_t n;
    int at = -1;

    if (X509_NAME_get0_der(name, &p, &n) != 1 ||
        !list_room(a, &ret->user_ids, X509_NAME_entry_count(name)))
        return -EINVAL;
    ret->raw = keep(a, p, n);
    ret->cn = last_of(a, name, NID_commonName);
    ret->serial_number = last_of(a, name, NID_serialNumber);
    while ((at = X509_NAME_get_index_by_NID(name, NID_userId, at)) >= 0)
        list_add(&ret->user_ids,
                 keep_text(a, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at))));
    return 0;
}

static int read_other(struct arena *a, const OTHERNAME *o, struct pki_sans *s)
{
    char oid[128];
    int n = OBJ_obj2txt(oid, sizeof(oid), o->type_id, 1);

    if (n <= 0 || (size_t)n >= sizeof(oid) || !der_oid_ok(slice_str(oid)) || !o->value ||
        o->value->type != V_ASN1_UTF8STRING)
        return -EINVAL;
    s->others[s->nothers++] = (struct pki_other_san){
        .oid = keep(a, oid, strlen(oid)), .value = keep_string(a, o->value->value.utf8string)};
    return 0;
}

static int read_ip(const ASN1_OCTET_STRING *o, struct pki_sans *s)
{
    struct pki_ip *ip = &s->ips[s->nips];
    int n = ASN1_STRING_length(o);

    if (n != 4 && n != 16)
        return -EINVAL;
    memcpy(ip->bytes, ASN1_STRING_get0_data(o), (size_t)n);
    ip->n = (uint8_t)n;
    s->nips++;
    return 0;
}

static int read_general(struct arena *a, const GENERAL_NAME *g, struct pki_sans *s)
{
    switch (g->type) {
    case GEN_DNS:
        list_add(&s->dns, keep_string(a, g->d.dNSName));
        return 0;
    case GEN_EMAIL:
        list_add(&s->emails, keep_string(a, g->d.rfc822Name));
        return 0;
    case GEN_URI:
        list_add(&s->uris, keep_string(a, g->d.uniformResourceIdentifier));
        return 0;
    case GEN_IPADD:
        return read_ip(g->d.iPAddress, s);
    case GEN_OTHERNAME:
        return read_other(a, g->d.otherName, s);
    default:
        return 0; /* directory names and the like are not taken over, as upstream has it */
    }
}

static int read_sans(struct arena *a, const STACK_OF(X509_EXTENSION) * exts, struct pki_sans *ret)
{
    GENERAL_NAMES *names = X509V3_get_d2i(exts, NID_subject_alt_name, NULL, NULL);
    int n = sk_GENERAL_NAME_num(names), r = 0;

    if (n <= 0) {
        GENERAL_NAMES_free(names);
        return 0;
    }
    ret->ips = arena_alloc(a, (size_t)n * sizeof(*ret->ips));
    ret->others = arena_alloc(a, (size_t)n * sizeof(*ret->others));
    if (n > PKI_CSR_NAMES_MAX || !ret->ips || !ret->others || !list_room(a, &ret->dns, n) ||
        !list_room(a, &ret->emails, n) || !list_room(a, &ret->uris, n))
        r = -EINVAL;
    for (int i = 0; r == 0 && i < n; i++)
        r = read_general(a, sk_GENERAL_NAME_value(names, i), ret);
    GENERAL_NAMES_free(names);
    return r;
}

static int read_extensions(struct arena *a, const STACK_OF(X509_EXTENSION) * exts,
                           struct pki_request *ret)
{
    int n = sk_X509_EXTENSION_num(exts);

    if (n <= 0)
        return 0;
    ret->extensions = arena_alloc(a, (size_t)n * sizeof(*ret->extensions));
    if (!ret->extensions)
        return -ENOMEM;
    for (int i = 0; i < n; i++) {
        X509_EXTENSION *x = sk_X509_EXTENSION_value(exts, i);
        unsigned char *p = NULL;
        int len;

        if (OBJ_obj2nid(X509_EXTENSION_get_object(x)) == NID_basic_constraints)
            continue;
        len = i2d_X509_EXTENSION(x, &p);
        if (len > 0)
            ret->extensions[ret->nextensions++] = keep(a, p, (size_t)len);
        OPENSSL_free(p);
    }
    return read_sans(a, exts, &ret->sans);
}

static X509_REQ *parse(struct slice text)
{
    const unsigned char *p = text.p;
    X509_REQ *req = NULL;
    BIO *bio;

    if (text.n == 0 || text.n > INT32_MAX)
        return NULL;
    if (text.p[0] == DER_SEQ)
        return d2i_X509_REQ(NULL, &p, (long)text.n);
    bio = BIO_new_mem_buf(text.p, (int)text.n);
    req = bio ? PEM_read_bio_X509_REQ(bio, NULL, NULL, NULL) : NULL;
    BIO_free(bio);
    return req;
}

static int read_parsed(struct arena *a, X509_REQ *req, bool verify, struct pki_request *ret,
                       struct err *e)
{
    EVP_PKEY *key = X509_REQ_get0_pubkey(req);
    STACK_OF(X509_EXTENSION) * exts;
    int r;

    if (!key || pki_public(a, key, &ret->pub) < 0)
        return err_set(e, ERR_USAGE, "certificate request has a public key of an unsupported type");
    if (verify && X509_REQ_verify(req, key) != 1)
        return err_set(e, ERR_USAGE, "request signature invalid");
    exts = X509_REQ_get_extensions(req);
    r = read_extensions(a, exts, ret);
    sk_X509_EXTENSION_pop_free(exts, X509_EXTENSION_free);
    if (r == 0)
        r = read_subject(a, X509_REQ_get_subject_name(req), &ret->subject);
    if (r < 0)
        return err_set(e, ERR_USAGE,
                       "certificate request could not be parsed: its subject or alternative names "
                       "are not well-formed");
    return 0;
}

static int read_text(struct arena *a, struct slice text, bool verify, struct pki_request *ret,
                     struct err *e)
{
    X509_REQ *req = parse(text);
    int r;

    *ret = (struct pki_request){0};
    if (!req) {
        err_set(e, ERR_USAGE,
                "certificate request could not be parsed: expected a PKCS#10 request "
                "in PEM");
        return -EINVAL;
    }
    r = read_parsed(a, req, verify, ret, e);
    X509_REQ_free(req);
    return r < 0 ? -EINVAL : 0;
}

int pki_csr_read(struct arena *a, struct slice text, struct pki_request *ret, struct err *e)
{
    return read_text(a, text, true, ret, e);
}

int pki_csr_take_apart(struct arena *a, struct slice text, struct pki_request *ret, struct err *e)
{
    return read_text(a, text, false, ret, e);
}
