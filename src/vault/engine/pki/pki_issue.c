#include "vault/engine/pki/pki_issue.h"

#include "base/clock.h"
#include "base/util.h"
#include "vault/core/mount.h"
#include "vault/engine/pki/pki_template.h"
#include "vault/engine/pki/pki_verify.h"
#include "vault/token/token.h"

static struct slice_list list_field(struct request *rq, const char *name)
{
    struct slice_list l;

    l.v = req_list(rq, name, &l.n);
    return l;
}

void pki_ask_read(struct request *rq, struct pki_ask *ret)
{
    *ret = (struct pki_ask){
        .cn = req_str(rq, "common_name"),
        .serial_number = req_str(rq, "serial_number"),
        .not_after = req_str(rq, "not_after"),
        .display_name = rq->token ? rq->token->display_name : SLICE_EMPTY,
        .alt_names = list_field(rq, "alt_names"),
        .ip_sans = list_field(rq, "ip_sans"),
        .uri_sans = list_field(rq, "uri_sans"),
        .other_sans = list_field(rq, "other_sans"),
        .user_ids = list_field(rq, "user_ids"),
        .exclude_cn = req_bool(rq, "exclude_cn_from_sans"),
        .ttl_s = req_seconds(rq, "ttl"),
    };
}

struct pki_bounds pki_bounds_of(const struct request *rq, const struct pki_issuer *issuer)
{
    return (struct pki_bounds){
        .now_s = (int64_t)(rq->now_ns / NS_PER_S),
        .default_ttl_s = mount_default_ttl(rq, rq->mount),
        .max_ttl_s = mount_max_ttl(rq, rq->mount),
        .has_ca = issuer,
        .ca_not_after_s = issuer ? issuer->not_after_s : 0,
        .leaf = issuer ? issuer->leaf : PKI_LEAF_PERMIT,
    };
}

void pki_take_verbatim(struct pki_ask *ask, struct x509_cert *cert)
{
    ask->exclude_cn = true;
    cert->subject.raw = ask->csr->subject.raw;
    cert->extra = ask->csr->extensions;
    cert->nextra = ask->csr->nextensions;
    if (ask->other_sans.n)
        x509_cert_drop_extra_sans(cert);
}

int pki_decide(struct request *rq, const struct pki_role *role, const struct pki_ask *ask,
               const struct pki_issuer *issuer, struct x509_cert *ret)
{
    struct pki_bounds bounds = pki_bounds_of(rq, issuer);
    struct slice warning;
    struct err e = {0};
    int r = pki_decide_names(rq->arena, role, ask, ret, &e);

    if (r == 0)
        r = pki_decide_times(rq->arena, role, ask, &bounds, ret, &warning, &e);
    if (r == -EINVAL)
        return req_fail(rq, 400, "%s", e.msg);
    if (r < 0)
        return r;
    if (warning.n)
        req_warn(rq, "%.*s", (int)warning.n, warning.p);
    return pki_decide_usage(rq->arena, role, ret);
}

int pki_make(struct request *rq, const struct pki_ca *ca, const struct pkey_public *pub,
             const struct pki_role *role, struct x509_cert *cert, struct slice *ret_der)
{
    struct x509_signer signer = x509_signer(ca->key->pkey, ca->key->pub.kind, ca->key->pub.bits,
                                            role->signature_bits, role->use_pss);

    x509_serial_random(cert->serial);
    cert->spki = pub->spki;
    if (cert->ski.n == 0)
        cert->ski = slice_of(pub->ski, PKEY_SKI_BYTES);
    cert->issuer = ca->issuer->subject;
    cert->aki = ca->issuer->ski;
    cert->urls = ca->urls;
    int r = x509_cert_build(rq->arena, cert, &signer, ret_der);
    return r < 0 ? r : pki_verify_signed(rq, ca->issuer, cert, *ret_der);
}

int pki_store(struct request *rq, const struct x509_cert *cert, struct slice der)
{
    struct slice serial =
        x509_serial_text(rq->arena, slice_of(cert->serial, X509_SERIAL_BYTES), '-');

    return view_put(&rq->view, view_keyf(&rq->view, "certs/%.*s", (int)serial.n, serial.p), der);
}

/* --- issue, sign, sign-verbatim --- */

static int role_find(struct request *rq, struct slice name, const struct pki_role **ret)
{
    int r = pki_role_get(&rq->view, name, ret);

    if (r == -ENOENT)
        return req_fail(rq, 400, "unknown role: %.*s", (int)name.n, name.p);
    return r;
}

static void lease(struct request *rq, const struct pki_issuer *issuer, const struct x509_cert *cert)
{
    struct secret *s = arena_alloc(rq->arena, sizeof(*s));
    struct json *internal = json_obj(rq->arena);
    struct slice serial =
        x509_serial_text(rq->arena, slice_of(cert->serial, X509_SERIAL_BYTES), ':');

    if (!s)
        return;
    json_set_cstr(internal, "serial_number", json_str(rq->arena, serial));
    json_set_cstr(internal, "issuer_id", json_str(rq->arena, issuer->id));
    json_set_cstr(internal, "not_after", json_i64(rq->arena, cert->not_after_s));
    *s = (struct secret){.ttl_s = cert->not_after_s - (int64_t)(rq->now_ns / NS_PER_S),
                         .internal = internal};
    s->max_ttl_s = s->ttl_s;
    rq->resp.secret = s;
}

int pki_issue(struct request *rq, const struct pki_role *role, const struct pki_ca *ca,
              const struct pki_ask *ask, const struct pkey_public *pub, struct x509_cert *cert,
              struct slice *ret_der)
{
    struct pki_role own;
    int r = pki_role_resolve(rq, role, &own);

    if (r == 0)
        r = pki_decide(rq, &own, ask, ca->issuer, cert);
    if (r == 0)
        r = pki_make(rq, ca, pub, role, cert, ret_der);
    if (r == 0 && !role->no_store)
        r = pki_store(rq, cert, *ret_der);
    return r;
}

static int issue(struct request *rq, const struct pki_role *role, const struct pki_ca *ca,
                 const struct pki_ask *ask, struct x509_cert *cert, const struct pkey_public *pub,
                 const EVP_PKEY *key)
{
    struct slice der = SLICE_EMPTY;
    int r = pki_issue(rq, role, ca, ask, pub, cert, &der);

    if (r == 0)
        r = pki_answer(rq, cert, der, ca, key);
    if (r == 0)
        out_str(rq, "authority_key_id", x509_serial_text(rq->arena, ca->issuer->ski, ':'));
    if (r == 0 && role->generate_lease)
        lease(rq, ca->issuer, cert);
    return r;
}

static int issue_for(struct request *rq, struct slice ref)
{
    const struct pki_role *role;
    struct x509_cert cert = {.max_path_len = -1};
    cleanup_pkey EVP_PKEY *key = NULL;
    struct pkey_public pub;
    struct pki_ask ask;
    struct pki_ca ca;
    enum pkey_kind kind;
    int r = role_find(rq, req_str(rq, "role"), &role);

    if (r != 0)
        return r;
    if (pki_kind_parse(role->key_type, &kind) < 0)
        return req_fail(rq, 400,
                        "role key type \"any\" not allowed for issuing certificates, only "
                        "signing");
    r = pki_ca_get(rq, ref.n ? ref : role->issuer_ref, PKI_USE_ISSUE, &ca);
    if (r != 0)
        return r;
    r = pki_key_make(rq, kind, role->key_bits, &key);
    if (r == 0)
        r = pkey_public(rq->arena, key, &pub);
    pki_ask_read(rq, &ask);
    return r < 0 ? r : issue(rq, role, &ca, &ask, &cert, &pub, key);
}

static int sign_with(struct request *rq, const struct pki_role *role, struct slice ref,
                     bool verbatim)
{
    struct x509_cert cert = {.max_path_len = -1};
    struct x509_request csr;
    struct err e = {0};
    struct pki_ask ask;
    struct pki_ca ca;
    int r = pki_ca_get(rq, ref.n ? ref : role->issuer_ref, PKI_USE_ISSUE, &ca);

    if (r != 0)
        return r;
    if (req_str(rq, "csr").n == 0)
        return req_fail(rq, 400, "\"csr\" is empty");
    if (x509_csr_read(rq->arena, req_str(rq, "csr"), &csr, &e) < 0 ||
        pki_decide_key(role, &csr.pub, &e) < 0)
        return req_fail(rq, 400, "%s", e.msg);
    pki_ask_read(rq, &ask);
    ask.csr = &csr;
    if (verbatim)
        pki_take_verbatim(&ask, &cert);
    return issue(rq, role, &ca, &ask, &cert, &csr.pub, NULL);
}

static int sign_for(struct request *rq, struct slice ref)
{
    const struct pki_role *role;
    int r = role_find(rq, req_str(rq, "role"), &role);

    return r != 0 ? r : sign_with(rq, role, ref, false);
}

/* Whatever is asked for is given: a role that allows everything, with a named role's times. */
static int verbatim_for(struct request *rq, struct slice ref, struct slice name)
{
    static struct slice all[] = {{(const uint8_t *)"*", 1}};
    static struct slice disabled[] = {{(const uint8_t *)"disabled", 8}};
    const struct slice_list everything = {all, 1};
    const struct pki_role *named;
    struct pki_role role;
    int r;

    pki_role_defaults(rq->arena, &role);
    role.allow_any_name = true;
    role.enforce_hostnames = false;
    role.require_cn = false;
    role.server_flag = role.client_flag = false;
    role.key_type = SLICE_LIT("any");
    role.allowed_uri_sans = role.allowed_other_sans = everything;
    role.allowed_serial_numbers = role.allowed_user_ids = everything;
    role.cn_validations = (struct slice_list){disabled, 1};
    role.key_usage = list_field(rq, "key_usage");
    role.ext_key_usage = list_field(rq, "ext_key_usage");
    role.ext_key_usage_oids = list_field(rq, "ext_key_usage_oids");
    role.signature_bits = req_int(rq, "signature_bits");
    role.use_pss = req_bool(rq, "use_pss");
    struct err e = {0};
    if (pki_role_check(rq->arena, &role, &e) < 0)
        return req_fail(rq, 400, "%s", e.msg);
    if (name.n) {
        r = role_find(rq, name, &named);
        if (r != 0)
            return r;
        role.ttl = named->ttl;
        role.max_ttl = named->max_ttl;
        role.not_after = named->not_after;
        role.generate_lease = named->generate_lease;
        role.no_store = named->no_store;
        role.issuer_ref = named->issuer_ref;
        role.not_before_duration = named->not_before_duration;
    }
    return sign_with(rq, &role, ref, true);
}

static int issue_default(struct request *rq)
{
    return issue_for(rq, SLICE_EMPTY);
}

static int issue_by_issuer(struct request *rq)
{
    return issue_for(rq, req_str(rq, "issuer_ref"));
}

static int sign_default(struct request *rq)
{
    return sign_for(rq, SLICE_EMPTY);
}

static int sign_by_issuer(struct request *rq)
{
    return sign_for(rq, req_str(rq, "issuer_ref"));
}

static int verbatim_role(struct request *rq)
{
    return verbatim_for(rq, SLICE_EMPTY, req_str(rq, "role"));
}

static int verbatim_by_issuer(struct request *rq)
{
    return verbatim_for(rq, req_str(rq, "issuer_ref"), SLICE_EMPTY);
}

static int verbatim_by_both(struct request *rq)
{
    return verbatim_for(rq, req_str(rq, "issuer_ref"), req_str(rq, "role"));
}

static const struct field issue_fields[] = {PKI_ASK_FIELDS, {0}};
static const struct field sign_fields[] = {
    PKI_ASK_FIELDS, {"csr", F_STR, NULL, "PKCS#10 request as PEM"}, {0}};
static const struct field verbatim_fields[] = {
    PKI_ASK_FIELDS,
    {"csr", F_STR, NULL, "PKCS#10 request as PEM"},
    {"key_usage", F_LIST, "DigitalSignature,KeyAgreement,KeyEncipherment", "Key usages"},
    {"ext_key_usage", F_LIST, NULL, "Extended key usages by name"},
    {"issuer_ref", F_STR, "default", "The issuer that signs, unless the path names a role"},
    {"ext_key_usage_oids", F_LIST, NULL, "Extended key usages by OID"},
    {"signature_bits", F_INT, NULL, "The digest of an RSA signature"},
    {"use_pss", F_BOOL, NULL, "RSA-PSS"},
    {0},
};

const struct route pki_issue_routes[] = {
    {"issue/:role", .write = issue_default, .fields = issue_fields,
     .help = "Makes a key and a certificate for it."},
    {"issuer/:issuer_ref/issue/:role", .write = issue_by_issuer, .fields = issue_fields,
     .help = "The same by a chosen issuer."},
    {"sign/:role", .write = sign_default, .fields = sign_fields, .help = "Signs a request."},
    {"issuer/:issuer_ref/sign/:role", .write = sign_by_issuer, .fields = sign_fields,
     .help = "The same by a chosen issuer."},
    {"sign-verbatim", .write = verbatim_by_issuer, .fields = verbatim_fields,
     .help = "Signs a request as it is."},
    {"sign-verbatim/:role", .write = verbatim_role, .fields = verbatim_fields,
     .help = "The same with a role's times."},
    {"issuer/:issuer_ref/sign-verbatim", .write = verbatim_by_issuer, .fields = verbatim_fields,
     .help = "The same by a chosen issuer."},
    {"issuer/:issuer_ref/sign-verbatim/:role", .write = verbatim_by_both, .fields = verbatim_fields,
     .help = "The same with a role's times."},
    {0},
};
