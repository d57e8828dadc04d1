/* Roots and intermediates: made, asked for, signed. */
#include "vault/engine/pki/pki_ca.h"

#include <limits.h>

#include "base/util.h"
#include "vault/engine/pki/pki_issue.h"
#include "vault/engine/pki/pki_revoke.h"
#include "vault/engine/pki/pki_urls.h"
#include "vault/engine/pki/pki_verify.h"

static struct slice_list list_field(struct request *rq, const char *name)
{
    struct slice_list l;

    l.v = req_list(rq, name, &l.n);
    return l;
}

/* A CA's names and its end are nobody's business but the operator's: a role that allows everything.
 */
static void ca_role(struct request *rq, struct pki_role *role)
{
    static struct slice all[] = {{(const uint8_t *)"*", 1}};
    static struct slice disabled[] = {{(const uint8_t *)"disabled", 8}};
    const struct slice_list everything = {all, 1};

    *role = (struct pki_role){
        .allow_any_name = true,
        .allow_localhost = true,
        .allow_ip_sans = true,
        .allow_wildcard_certificates = true,
        .allowed_uri_sans = everything,
        .allowed_other_sans = everything,
        .allowed_serial_numbers = everything,
        .allowed_user_ids = everything,
        .cn_validations = {disabled, 1},
        .key_type = SLICE_LIT("any"),
        .signature_bits = req_int(rq, "signature_bits"),
        .use_pss = req_bool(rq, "use_pss"),
        .not_before_duration = req_seconds(rq, "not_before_duration"),
        .not_after = req_str(rq, "not_after"),
        .ou = list_field(rq, "ou"),
        .organization = list_field(rq, "organization"),
        .country = list_field(rq, "country"),
        .locality = list_field(rq, "locality"),
        .province = list_field(rq, "province"),
        .street_address = list_field(rq, "street_address"),
        .postal_code = list_field(rq, "postal_code"),
    };
}

/* A key pair as the path's last segment says: new, or one that is stored. */
struct ca_key {
    const struct pki_key *stored;
    EVP_PKEY *made; /* ours to free */
    EVP_PKEY *pkey; /* the one of the two */
    struct pkey_public pub;
    struct slice id, name;
    bool exported;
};

static void cleanup_ca_key_p(struct ca_key *k)
{
    EVP_PKEY_free(k->made);
}
#define cleanup_ca_key __attribute__((cleanup(cleanup_ca_key_p)))

static int ca_key_existing(struct request *rq, struct ca_key *k)
{
    int r = pki_key_resolve(rq, req_str(rq, "key_ref"), &k->stored);

    if (r != 0)
        return r;
    k->pkey = k->stored->pkey;
    k->pub = k->stored->pub;
    k->id = k->stored->id;
    k->name = k->stored->name;
    return 0;
}

static int ca_key_new(struct request *rq, struct ca_key *k)
{
    int64_t bits = req_int(rq, "key_bits");
    enum pkey_kind kind;
    struct err e = {0};
    int r;

    if (pki_bits_check(req_str(rq, "key_type"), &bits, &e) < 0)
        return req_fail(rq, 400, "%s", e.msg);
    if (pki_kind_parse(req_str(rq, "key_type"), &kind) < 0)
        return req_fail(rq, 400, "unknown key type %s", req_cstr(rq, "key_type"));
    k->name = req_str(rq, "key_name");
    r = pki_key_name_check(rq, k->name);
    if (r != 0)
        return r;
    r = pki_key_make(rq, kind, bits, &k->made);
    k->pkey = k->made;
    if (r == 0)
        r = pkey_public(rq->arena, k->made, &k->pub);
    return r < 0 ? r : pki_key_add(rq, k->made, k->name, &k->id);
}

static int ca_key_get(struct request *rq, const char *how, struct ca_key *k)
{
    if (strcmp(how, "existing") == 0)
        return ca_key_existing(rq, k);
    k->exported = strcmp(how, "exported") == 0;
    if (k->exported || strcmp(how, "internal") == 0)
        return ca_key_new(rq, k);
    return req_fail(rq, 400,
                    "unable to generate a key of kind \"%s\": expected internal, exported "
                    "or existing",
                    how);
}

static int signature_check(struct request *rq)
{
    struct err e = {0};

    if (pki_signature_bits_check(req_int(rq, "signature_bits"), &e) < 0)
        return req_fail(rq, 400, "%s", e.msg);
    return 0;
}

static int read_subtrees(struct request *rq, const char *field, enum x509_subtree type,
                         struct slice_list *ret)
{
    *ret = list_field(rq, field);
    for (size_t i = 0; i < ret->n; i++) {
        const char *expected = x509_constraint_check(type, ret->v[i]);
        if (expected)
            return req_fail(rq, 400, "invalid %s value \"%.*s\": expected %s", field,
                            (int)ret->v[i].n, ret->v[i].p, expected);
    }
    return 0;
}

static int read_constraints(struct request *rq, struct x509_cert *cert)
{
    static const struct {
        const char *permitted, *excluded;
    } fields[X509_SUBTREES] = {
        [X509_SUBTREE_DNS] = {"permitted_dns_domains", "excluded_dns_domains"},
        [X509_SUBTREE_IP] = {"permitted_ip_ranges", "excluded_ip_ranges"},
        [X509_SUBTREE_EMAIL] = {"permitted_email_addresses", "excluded_email_addresses"},
        [X509_SUBTREE_URI] = {"permitted_uri_domains", "excluded_uri_domains"},
    };
    struct x509_constraints *c = &cert->constraints;
    int r = 0;

    for (enum x509_subtree type = 0; r == 0 && type < X509_SUBTREES; type++) {
        r = read_subtrees(rq, fields[type].permitted, type, &c->permitted[type]);
        if (r == 0)
            r = read_subtrees(rq, fields[type].excluded, type, &c->excluded[type]);
    }
    if (r == 0 && !x509_constraints_empty(c) && x509_cert_extra_constraints(cert))
        return req_fail(rq, 400,
                        "the CSR has name constraints, which use_csr_values would put in the place "
                        "of those given here");
    return r;
}

/* The CA/Browser Forum allows a CA these three usages and no others. */
static uint32_t ca_key_usage(struct request *rq)
{
    uint32_t usage = X509_USAGE_CERT_SIGN | X509_USAGE_CRL_SIGN;
    struct slice_list names = list_field(rq, "key_usage");
    bool ignored = false;

    for (size_t i = 0; i < names.n; i++) {
        uint32_t bit = pki_key_usage(&(struct slice_list){&names.v[i], 1});
        usage |= bit & X509_USAGE_SIGNATURE;
        ignored |= !(usage & bit);
    }
    if (ignored)
        req_warn(rq, "Invalid key usage will be ignored: a CA may have CertSign, CRLSign and "
                     "DigitalSignature");
    return usage;
}

static int make_ca(struct request *rq, struct x509_cert *cert, int path_len)
{
    cert->ca = true;
    cert->max_path_len = path_len;
    cert->key_usage = ca_key_usage(rq);
    if (path_len == 0)
        req_warn(rq,
                 "Max path length of the generated certificate is zero. This certificate cannot "
                 "be used to issue intermediate CA certificates.");
    return read_constraints(rq, cert);
}

static int path_len_asked(struct request *rq)
{
    return (int)MAX(MIN(req_int(rq, "max_path_length"), (int64_t)INT16_MAX), (int64_t)-1);
}

static int root_build(struct request *rq, const struct x509_signer *signer, const struct ca_key *k,
                      struct x509_cert *cert, struct slice *ret_der)
{
    struct err e = {0};
    int r = pki_urls_get(&rq->view, NULL, &cert->urls, &e);

    if (r == ERR_USAGE) { /* A root has no {{issuer_id}} before it is made. */
        cert->urls = (struct x509_urls){0};
        req_warn(rq, "the root certificate names no URLs: %s", e.msg);
    } else if (r < 0) {
        return r;
    }
    x509_serial_random(cert->serial);
    cert->spki = k->pub.spki;
    cert->ski = cert->aki = slice_of(k->pub.ski, PKEY_SKI_BYTES);
    return x509_cert_build(rq->arena, cert, signer, ret_der);
}

static int root_with(struct request *rq, const char *how, struct slice issuer_name)
{
    struct x509_cert cert = {0};
    cleanup_ca_key struct ca_key k = {0};
    struct slice der, issuer_id;
    struct pki_role role;
    struct pki_ask ask;
    int r = signature_check(rq);

    if (r == 0)
        r = pki_issuer_name_check(rq, issuer_name);
    if (r == 0)
        r = ca_key_get(rq, how, &k);
    if (r < 0)
        return r;
    ca_role(rq, &role);
    pki_ask_read(rq, &ask);
    ask.for_ca = true;
    r = pki_decide(rq, &role, &ask, NULL, &cert);
    if (r != 0)
        return r;
    if (x509_subject_empty(&cert.subject))
        return req_fail(rq, 400,
                        "the common_name field is required, or another part of the subject");
    struct x509_signer signer =
        x509_signer(k.pkey, k.pub.kind, k.pub.bits, role.signature_bits, role.use_pss);
    r = make_ca(rq, &cert, path_len_asked(rq));
    if (r == 0)
        r = root_build(rq, &signer, &k, &cert, &der);
    if (r == 0)
        r = pki_store(rq, &cert, der);
    if (r == 0)
        r = pki_issuer_add(rq, der, issuer_name, k.id, slice_str(pki_algorithm_name(&signer)),
                           &issuer_id);
    if (r == 0)
        r = pki_issuers_changed(rq);
    if (r == 0)
        r = pki_answer(rq, &cert, der, NULL, k.exported ? k.pkey : NULL);
    if (r < 0)
        return r;
    out_str(rq, "issuer_id", issuer_id);
    out_str(rq, "issuer_name", issuer_name);
    out_str(rq, "key_id", k.id);
    out_str(rq, "key_name", k.name);
    return 0;
}

static int root_generate(struct request *rq)
{
    return root_with(rq, req_cstr(rq, "exported"), req_str(rq, "issuer_name"));
}

static int root_rotate(struct request *rq)
{
    struct slice name = req_str(rq, "issuer_name");

    return root_with(rq, req_cstr(rq, "exported"), name.n ? name : SLICE_LIT("next"));
}

static int intermediate_with(struct request *rq, const char *how)
{
    cleanup_ca_key struct ca_key k = {0};
    struct x509_cert names = {0};
    struct x509_signer signer;
    struct slice der, key_text;
    struct x509_csr csr;
    enum pki_format f;
    struct pki_role role;
    struct pki_ask ask;
    int r = signature_check(rq);

    if (r == 0)
        r = pki_format_get(rq, &f);
    if (r == 0)
        r = ca_key_get(rq, how, &k);
    if (r < 0)
        return r;
    ca_role(rq, &role);
    pki_ask_read(rq, &ask);
    ask.for_ca = true;
    r = pki_decide(rq, &role, &ask, NULL, &names);
    if (r != 0)
        return r;
    struct slice_list usages = list_field(rq, "key_usage");
    csr = (struct x509_csr){.subject = names.subject,
                            .sans = names.sans,
                            .spki = k.pub.spki,
                            .key_usage = pki_key_usage(&usages),
                            .basic_constraints = req_bool(rq, "add_basic_constraints")};
    signer = x509_signer(k.pkey, k.pub.kind, k.pub.bits, role.signature_bits, role.use_pss);
    r = x509_csr_build(rq->arena, &csr, &signer, &der);
    if (r < 0)
        return r;
    out_str(rq, "csr", pki_formatted(rq->arena, f, "CERTIFICATE REQUEST", der));
    out_str(rq, "key_id", k.id);
    return k.exported ? pki_answer_key(rq, k.pkey, &key_text) : 0;
}

static int intermediate_generate(struct request *rq)
{
    return intermediate_with(rq, req_cstr(rq, "exported"));
}

static int intermediate_cross_sign(struct request *rq)
{
    return intermediate_with(rq, "existing");
}

/* How many CAs may follow: as asked for, else as many as the issuer's path leaves. */
static int path_len_below(struct request *rq, const struct pki_issuer *issuer, int *ret)
{
    int left, r = pki_path_len_left(rq, issuer, &left);

    *ret = path_len_asked(rq);
    if (r < 0 || left == INT_MAX)
        return r;
    if (left < 0)
        return req_fail(rq, 400,
                        "signing certificate has a max path length of zero, and cannot "
                        "issue further CA certificates");
    if (!req_given(rq, "max_path_length"))
        *ret = left;
    if (*ret < 0 || *ret > left)
        return req_fail(rq, 400,
                        "requested max_path_length %d is not allowed: the signing CA's own allows "
                        "0 to %d",
                        *ret, left);
    return 0;
}

/* A cross-signed certificate has to repeat the key id of the one that it stands for. */
static int read_key_id(struct request *rq, struct slice *ret)
{
    struct slice text = req_str(rq, "skid");

    *ret = pki_hex_bytes(rq->arena, text);
    return text.n && !ret->n ? req_fail(rq, 400, "cannot parse requested SKID value as hex") : 0;
}

static int sign_intermediate(struct request *rq)
{
    struct x509_cert cert = {0};
    struct x509_request csr;
    struct pki_issuer bounding;
    struct pki_role role;
    struct pki_ask ask;
    struct pki_ca ca;
    struct slice der;
    struct err e = {0};
    int path_len, r = signature_check(rq);

    if (r == 0)
        r = pki_ca_get(rq, pki_ca_ref(rq), PKI_USE_ISSUE, &ca);
    if (r == 0)
        r = path_len_below(rq, ca.issuer, &path_len);
    if (r == 0)
        r = read_key_id(rq, &cert.ski);
    if (r != 0)
        return r;
    if (x509_csr_read(rq->arena, req_str(rq, "csr"), &csr, &e) < 0)
        return req_fail(rq, 400, "%s", e.msg);
    ca_role(rq, &role);
    pki_ask_read(rq, &ask);
    ask.for_ca = true;
    ask.csr = &csr;
    role.use_csr_sans = req_bool(rq, "use_csr_values");
    role.use_csr_common_name = ask.cn.n == 0 || role.use_csr_sans;
    if (pki_decide_key(&role, &csr.pub, &e) < 0)
        return req_fail(rq, 400, "%s", e.msg);
    if (role.use_csr_sans)
        pki_take_verbatim(&ask, &cert);
    /* An intermediate ends with its issuer, whatever that says of leaves. */
    bounding = *ca.issuer;
    if (!req_bool(rq, "enforce_leaf_not_after_behavior") && bounding.leaf != PKI_LEAF_ALWAYS_ERR)
        bounding.leaf = PKI_LEAF_TRUNCATE;
    r = pki_decide(rq, &role, &ask, &bounding, &cert);
    if (r != 0)
        return r;
    r = make_ca(rq, &cert, path_len);
    if (r == 0)
        r = pki_make(rq, &ca, &csr.pub, &role, &cert, &der);
    if (r == 0)
        r = pki_store(rq, &cert, der);
    return r == 0 ? pki_answer(rq, &cert, der, &ca, NULL) : r;
}

static int root_delete(struct request *rq)
{
    static const char *const below[] = {"issuer/", "issuer-name/", "key/", "key-name/", "crl/"};
    int r = 0;

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(below); i++) {
        struct view v = view_sub(&rq->view, below[i]);

        r = view_delete_all(&v);
    }
    if (r == 0)
        r = view_delete(&rq->view, SLICE_LIT("config/issuers"));
    return r < 0 ? r : view_delete(&rq->view, SLICE_LIT("config/keys"));
}

#define CA_FIELDS                                                                                  \
    PKI_ASK_FIELDS, {"ou", F_LIST, NULL, "Organizational units"},                                  \
        {"organization", F_LIST, NULL, "Organizations"}, {"country", F_LIST, NULL, "Countries"},   \
        {"locality", F_LIST, NULL, "Localities"}, {"province", F_LIST, NULL, "Provinces"},         \
        {"street_address", F_LIST, NULL, "Street addresses"},                                      \
        {"postal_code", F_LIST, NULL, "Postal codes"},                                             \
        {"not_before_duration", F_SECONDS, "30s", "How far validity begins before now"},           \
        {"signature_bits", F_INT, NULL, "256, 384 or 512: the digest of RSA signatures"},          \
        {"use_pss", F_BOOL, NULL, "RSA-PSS"},                                                      \
        {"key_usage", F_LIST, NULL, "Key usages, such as DigitalSignature"}
#define KEY_FIELDS                                                                                 \
    {"key_type", F_STR, "rsa", "rsa, ec or ed25519"},                                              \
        {"key_bits", F_INT, NULL, "Key size; 0: 2048 for rsa, 256 for ec"},                        \
        {"key_name", F_STR, NULL, "Name of the new key"},                                          \
        {"key_ref", F_STR, "default", "The key of \"existing\""}
#define SIGNED_FIELDS                                                                              \
    {"max_path_length", F_INT, "-1", "How many CAs may follow; -1: any number"},                   \
        {"permitted_dns_domains", F_LIST, NULL, "Domains this CA may sign for"},                   \
        {"excluded_dns_domains", F_LIST, NULL, "Domains it may not sign for"},                     \
        {"permitted_ip_ranges", F_LIST, NULL, "IP ranges it may sign for"},                        \
        {"excluded_ip_ranges", F_LIST, NULL, "IP ranges it may not sign for"},                     \
        {"permitted_email_addresses", F_LIST, NULL, "Email addresses it may sign for"},            \
        {"excluded_email_addresses", F_LIST, NULL, "Email addresses it may not sign for"},         \
        {"permitted_uri_domains", F_LIST, NULL, "Domains of URIs it may sign for"},                \
        {"excluded_uri_domains", F_LIST, NULL, "Domains of URIs it may not sign for"}

static const struct field root_fields[] = {
    CA_FIELDS, KEY_FIELDS, SIGNED_FIELDS, {"issuer_name", F_STR, NULL, "Name of the issuer"}, {0}};
static const struct field intermediate_fields[] = {
    CA_FIELDS,
    KEY_FIELDS,
    {"add_basic_constraints", F_BOOL, NULL, "The request says CA:TRUE, as some want it"},
    {0},
};
static const struct field sign_fields[] = {
    CA_FIELDS,
    SIGNED_FIELDS,
    {"csr", F_STR, NULL, "PKCS#10 request as PEM"},
    {"issuer_ref", F_STR, "default", "The issuer that signs"},
    {"skid", F_STR, NULL, "The subject key identifier in hexadecimal, for cross-signing"},
    {"use_csr_values", F_BOOL, NULL, "Subject and extensions as the request has them"},
    {"enforce_leaf_not_after_behavior", F_BOOL, NULL, "Apply the issuer's leaf_not_after_behavior"},
    {"issuer_name", F_STR, NULL, "Accepted and of no meaning"},
    {0},
};

const struct route pki_ca_routes[] = {
    {"root/generate/:exported", .write = root_generate, .fields = root_fields,
     .help = "Makes a self-signed CA."},
    {"issuers/generate/root/:exported", .write = root_generate, .fields = root_fields,
     .help = "Makes a self-signed CA."},
    {"root/rotate/:exported", .write = root_rotate, .fields = root_fields,
     .help = "Makes a further self-signed CA."},
    {"root", .del = root_delete, .sudo = true, .help = "Deletes all issuers and keys."},
    {"intermediate/generate/:exported", .write = intermediate_generate,
     .fields = intermediate_fields, .help = "Makes a key and a request for a CA certificate."},
    {"issuers/generate/intermediate/:exported", .write = intermediate_generate,
     .fields = intermediate_fields, .help = "Makes a key and a request for a CA certificate."},
    {"intermediate/cross-sign", .write = intermediate_cross_sign, .fields = intermediate_fields,
     .help = "A request for another certificate of a key that is here."},
    {"root/sign-intermediate", .write = sign_intermediate, .fields = sign_fields,
     .help = "Signs a CA's request."},
    {"issuer/:issuer_ref/sign-intermediate", .write = sign_intermediate, .fields = sign_fields,
     .help = "The same by a chosen issuer."},
    {0},
};
