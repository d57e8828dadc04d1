/* The engine through its routes, over a store in memory; OpenSSL judges what comes out. */
#include "vault/engine/pki/pki_testing.h"

static const char root_body[] =
    "{\"common_name\":\"Example Root\",\"ttl\":\"87600h\",\"key_type\":\"ec\"}";
static const char web_role[] =
    "{\"allowed_domains\":\"example.com\",\"allow_subdomains\":true,\"key_type\":\"ec\","
    "\"max_ttl\":\"72h\"}";

static char *make_root(struct pki_fixture *f)
{
    f->mount.max_ttl_s = 87600 * 3600;
    pki_ok(f, OP_UPDATE, "root/generate/internal", root_body);
    return pki_take(f, "certificate");
}

static void make_role(struct pki_fixture *f)
{
    pki_ok(f, OP_UPDATE, "roles/web", web_role);
}

static X509_CRL *fetch_crl(struct pki_fixture *f)
{
    const unsigned char *p;
    X509_CRL *crl;

    assert_int_equal(pki_call(f, OP_READ, "crl", NULL), 0);
    assert_string_equal(f->rq.resp.raw_type, "application/pkix-crl");
    p = f->rq.resp.raw.p;
    crl = d2i_X509_CRL(NULL, &p, (long)f->rq.resp.raw.n);
    assert_non_null(crl);
    return crl;
}

static void root_is_a_self_signed_ca(void **state)
{
    struct pki_fixture *f = *state;
    char *pem = make_root(f);
    X509 *root = pki_x509(pem);
    char name[100];

    assert_int_equal(X509_self_signed(root, 1), 1);
    assert_int_equal(X509_check_ca(root), 1);
    assert_int_equal(X509_get_key_usage(root), KU_KEY_CERT_SIGN | KU_CRL_SIGN);
    X509_NAME_oneline(X509_get_subject_name(root), name, sizeof(name));
    assert_string_equal(name, "/CN=Example Root");
    assert_true(json_get_str(f->rq.resp.data, "issuer_id").n == 36);
    assert_null(json_get(f->rq.resp.data, "private_key"));
    assert_int_equal(json_get_i64(f->rq.resp.data, "expiration", 0),
                     x509_time_s(X509_get0_notAfter(root)));
    X509_free(root);
    free(pem);
}

static void issued_certificate_verifies_and_key_fits(void **state)
{
    struct pki_fixture *f = *state;
    char *root_pem = make_root(f), *pem, *key_pem;
    X509 *root = pki_x509(root_pem), *cert;
    EVP_PKEY *key;

    make_role(f);
    pki_ok(f, OP_UPDATE, "issue/web",
           "{\"common_name\":\"a.example.com\",\"alt_names\":\"b.example.com\",\"ip_sans\":"
           "\"127.0.0.1\",\"ttl\":\"1h\"}");
    pem = pki_take(f, "certificate");
    key_pem = pki_take(f, "private_key");
    cert = pki_x509(pem);
    key = pki_key_parse_pem(slice_str(key_pem));
    assert_non_null(key);
    assert_int_equal(EVP_PKEY_eq(key, X509_get0_pubkey(cert)), 1);
    assert_non_null(strstr(key_pem, "BEGIN EC PRIVATE KEY"));
    assert_int_equal(pki_verify(cert, root, NULL, NULL, X509_PURPOSE_SSL_SERVER, "a.example.com"),
                     X509_V_OK);
    assert_int_equal(pki_verify(cert, root, NULL, NULL, X509_PURPOSE_SSL_CLIENT, "b.example.com"),
                     X509_V_OK);
    assert_int_equal(pki_verify(cert, root, NULL, NULL, X509_PURPOSE_SSL_SERVER, "c.example.com"),
                     X509_V_ERR_HOSTNAME_MISMATCH);
    assert_int_equal(X509_check_ip_asc(cert, "127.0.0.1", 0), 1);
    assert_int_equal(json_get_i64(f->rq.resp.data, "expiration", 0), TEST_NOW_S + 3600);
    assert_true(slice_eq_str(json_get_str(f->rq.resp.data, "issuing_ca"), root_pem));
    assert_true(slice_eq_str(json_get_str(f->rq.resp.data, "private_key_type"), "ec"));
    assert_null(f->rq.resp.secret);
    EVP_PKEY_free(key);
    X509_free(cert);
    X509_free(root);
    free(pem);
    free(key_pem);
    free(root_pem);
}

static void every_key_kind_issues(void **state)
{
    static const char *const kinds[] = {
        "{\"allow_any_name\":true,\"enforce_hostnames\":false,\"key_type\":\"rsa\"}",
        "{\"allow_any_name\":true,\"key_type\":\"ec\",\"key_bits\":224}",
        "{\"allow_any_name\":true,\"key_type\":\"ec\",\"key_bits\":384}",
        "{\"allow_any_name\":true,\"key_type\":\"ec\",\"key_bits\":521}",
        "{\"allow_any_name\":true,\"key_type\":\"ed25519\"}",
    };
    static const char *const asks[] = {
        "{\"common_name\":\"x.test\"}",
        "{\"common_name\":\"x.test\",\"private_key_format\":\"pkcs8\"}",
    };
    struct pki_fixture *f = *state;
    char *root_pem = make_root(f);
    X509 *root = pki_x509(root_pem);

    for (size_t i = 0; i < ARRAY_LEN(kinds) * ARRAY_LEN(asks); i++) {
        char *pem, *key_pem;
        EVP_PKEY *key;
        X509 *cert;

        pki_ok(f, OP_UPDATE, "roles/any", kinds[i / 2]);
        pki_ok(f, OP_UPDATE, "issue/any", asks[i % 2]);
        pem = pki_take(f, "certificate");
        key_pem = pki_take(f, "private_key");
        cert = pki_x509(pem);
        key = pki_key_parse_pem(slice_str(key_pem));
        assert_non_null(key);
        assert_int_equal(EVP_PKEY_eq(key, X509_get0_pubkey(cert)), 1);
        assert_int_equal(pki_verify(cert, root, NULL, NULL, X509_PURPOSE_SSL_SERVER, "x.test"),
                         X509_V_OK);
        EVP_PKEY_free(key);
        X509_free(cert);
        free(pem);
        free(key_pem);
    }
    X509_free(root);
    free(root_pem);
}

static void every_root_kind_signs(void **state)
{
    static const char *const kinds[] = {
        "{\"common_name\":\"R\",\"key_type\":\"rsa\"}",
        "{\"common_name\":\"R\",\"key_type\":\"rsa\",\"signature_bits\":512}",
        "{\"common_name\":\"R\",\"key_type\":\"rsa\",\"use_pss\":true}",
        "{\"common_name\":\"R\",\"key_type\":\"ec\",\"key_bits\":521}",
        "{\"common_name\":\"R\",\"key_type\":\"ed25519\"}",
    };
    struct pki_fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        char *pem;
        X509 *root;

        pki_ok(f, OP_UPDATE, "root/generate/internal", kinds[i]);
        pem = pki_take(f, "certificate");
        root = pki_x509(pem);
        assert_int_equal(X509_self_signed(root, 1), 1);
        X509_free(root);
        free(pem);
    }
}

static void revoked_certificate_is_on_the_crl(void **state)
{
    struct pki_fixture *f = *state;
    char *root_pem = make_root(f), *pem, *serial, *body;
    X509 *root = pki_x509(root_pem), *cert;
    X509_CRL *crl;

    make_role(f);
    pki_ok(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\",\"ttl\":\"1h\"}");
    pem = pki_take(f, "certificate");
    serial = pki_take(f, "serial_number");
    cert = pki_x509(pem);
    crl = fetch_crl(f);
    assert_int_equal(pki_verify(cert, root, NULL, crl, X509_PURPOSE_SSL_SERVER, NULL), X509_V_OK);
    X509_CRL_free(crl);

    for (char *p = serial; *p; p++) /* any case, any separator */
        *p = *p == ':' ? '-' : (char)(*p >= 'a' ? *p - 32 : *p);
    body = xasprintf("{\"serial_number\":\"%s\"}", serial);
    pki_ok(f, OP_UPDATE, "revoke", body);
    assert_int_equal(json_get_i64(f->rq.resp.data, "revocation_time", 0), TEST_NOW_S);
    assert_true(slice_eq_str(json_get_str(f->rq.resp.data, "state"), "revoked"));
    crl = fetch_crl(f);
    assert_int_equal(X509_CRL_verify(crl, X509_get0_pubkey(root)), 1);
    assert_int_equal(pki_verify(cert, root, NULL, crl, X509_PURPOSE_SSL_SERVER, NULL),
                     X509_V_ERR_CERT_REVOKED);
    f->manual.wall_ns += 5 * NS_PER_S;
    pki_ok(f, OP_UPDATE, "revoke", body); /* again: the first time stays */
    assert_int_equal(json_get_i64(f->rq.resp.data, "revocation_time", 0), TEST_NOW_S);
    X509_CRL_free(crl);
    X509_free(cert);
    X509_free(root);
    free(body);
    free(serial);
    free(pem);
    free(root_pem);
}

static void intermediate_signs_within_the_root(void **state)
{
    struct pki_fixture *f = *state;
    char *root_pem = make_root(f), *csr, *escaped, *body, *inter_pem, *pem;
    X509 *root = pki_x509(root_pem), *inter, *cert;

    pki_ok(f, OP_UPDATE, "intermediate/generate/internal",
           "{\"common_name\":\"Example Intermediate\",\"key_type\":\"ec\"}");
    csr = pki_take(f, "csr");
    escaped = pki_escaped(csr);
    body = xasprintf("{\"csr\":\"%s\",\"common_name\":\"Example Intermediate\",\"ttl\":\"43800h\","
                     "\"max_path_length\":0}",
                     escaped);
    pki_ok(f, OP_UPDATE, "root/sign-intermediate", body);
    inter_pem = pki_take(f, "certificate");
    inter = pki_x509(inter_pem);
    assert_int_equal(X509_get_pathlen(inter), 0);
    free(escaped);
    free(body);

    escaped = pki_escaped(inter_pem);
    body = xasprintf("{\"certificate\":\"%s\"}", escaped);
    pki_ok(f, OP_UPDATE, "intermediate/set-signed", body);
    assert_int_equal(json_get(f->rq.resp.data, "imported_issuers")->n, 1);
    free(body);
    body = xasprintf("{\"default\":\"%s\"}",
                     (const char *)json_get(f->rq.resp.data, "imported_issuers")->first->text.p);
    pki_ok(f, OP_UPDATE, "root/replace", body);
    make_role(f);
    pki_ok(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\",\"ttl\":\"1h\"}");
    assert_int_equal(json_get(f->rq.resp.data, "ca_chain")->n, 2);
    pem = pki_take(f, "certificate");
    cert = pki_x509(pem);
    assert_int_equal(pki_verify(cert, root, inter, NULL, X509_PURPOSE_SSL_SERVER, "a.example.com"),
                     X509_V_OK);
    assert_int_equal(pki_verify(cert, root, NULL, NULL, X509_PURPOSE_SSL_SERVER, NULL),
                     X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY);
    free(body);
    body = xasprintf("{\"csr\":\"%s\"}", csr);
    X509_free(cert);
    X509_free(inter);
    X509_free(root);
    free(body);
    free(escaped);
    free(pem);
    free(inter_pem);
    free(csr);
    free(root_pem);
}

static void what_a_role_forbids_is_refused(void **state)
{
    static const struct {
        const char *path, *body, *text;
    } cases[] = {
        {"issue/nope", "{\"common_name\":\"a\"}", "unknown role: nope"},
        {"issue/web", "{\"common_name\":\"a.example.org\"}",
         "common name a.example.org not allowed by this role"},
        {"issue/web", "{\"common_name\":\"a.example.com\",\"alt_names\":\"evil.org\"}",
         "subject alternate name evil.org not allowed by this role"},
        {"issue/web", "{}", "the common_name field is required"},
        {"issue/web", "{\"common_name\":\"a.example.com\",\"ip_sans\":\"300.1.1.1\"}",
         "the value \"300.1.1.1\" is not a valid IP address"},
        {"issue/web", "{\"common_name\":\"a.example.com\",\"uri_sans\":\"spiffe://x\"}",
         "URI Subject Alternative Names are not allowed in this role"},
        {"issue/web", "{\"common_name\":\"a.example.com\",\"other_sans\":\"1.2.3;UTF8:x\"}",
         "other SAN OID 1.2.3 not allowed by this role"},
        {"issue/web", "{\"common_name\":\"a.example.com\",\"format\":\"xml\"}",
         "must be \"pem\", \"der\", or \"pem_bundle\""},
        {"sign/web", "{\"csr\":\"\"}", "\"csr\" is empty"},
        {"sign/web", "{\"csr\":\"junk\"}", "certificate request could not be parsed"},
        {"revoke", "{}", "The serial number or certificate to revoke must be provided."},
        {"revoke", "{\"serial_number\":\"aa:bb\"}", "certificate with serial aa:bb not found."},
        {"roles/bad", "{\"ttl\":\"2h\",\"max_ttl\":\"1h\"}",
         "\"ttl\" value must be less than \"max_ttl\" value"},
        {"roles/bad", "{\"key_type\":\"rsa\",\"key_bits\":1024}",
         "RSA keys < 2048 bits are unsafe"},
    };
    struct pki_fixture *f = *state;

    free(make_root(f));
    make_role(f);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        pki_refused(f, OP_UPDATE, cases[i].path, cases[i].body, cases[i].text);
}

static void leaf_never_outlives_its_issuer_unless_told(void **state)
{
    struct pki_fixture *f = *state;
    char *id, *path;

    pki_ok(f, OP_UPDATE, "root/generate/internal",
           "{\"common_name\":\"R\",\"ttl\":\"10h\",\"key_type\":\"ec\"}");
    id = pki_take(f, "issuer_id");
    path = xasprintf("issuer/%s", id);
    make_role(f);
    pki_refused(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\",\"ttl\":\"20h\"}",
                "that is beyond the expiration of the CA certificate at 2023-11-15T08:13:20Z");
    pki_ok(f, OP_PATCH, path, "{\"leaf_not_after_behavior\":\"truncate\"}");
    pki_ok(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\",\"ttl\":\"20h\"}");
    assert_int_equal(json_get_i64(f->rq.resp.data, "expiration", 0), TEST_NOW_S + 36000);
    pki_ok(f, OP_PATCH, path, "{\"leaf_not_after_behavior\":\"permit\"}");
    pki_ok(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\",\"ttl\":\"20h\"}");
    assert_int_equal(json_get_i64(f->rq.resp.data, "expiration", 0), TEST_NOW_S + 72000);
    free(path);
    free(id);
}

static void lease_revokes_the_certificate(void **state)
{
    struct pki_fixture *f = *state;
    struct json *internal;
    struct err e = {0};
    X509_CRL *crl;

    free(make_root(f));
    pki_ok(f, OP_UPDATE, "roles/leased",
           "{\"allow_any_name\":true,\"key_type\":\"ec\",\"generate_lease\":true}");
    pki_ok(f, OP_UPDATE, "issue/leased", "{\"common_name\":\"a.test\",\"ttl\":\"1h\"}");
    assert_non_null(f->rq.resp.secret);
    assert_int_equal(f->rq.resp.secret->ttl_s, 3600);
    internal = json_obj(&f->arena);
    char *serial = pki_take(f, "serial_number");
    pki_begin(f);
    internal = json_obj(&f->arena);
    json_set_cstr(internal, "serial_number", json_cstr(&f->arena, serial));
    assert_int_equal(vault_internal_end(&f->rq, pki_engine.revoke(&f->rq, internal, &e)), 0);
    crl = fetch_crl(f);
    assert_int_equal(sk_X509_REVOKED_num(X509_CRL_get_REVOKED(crl)), 1);
    X509_CRL_free(crl);
    free(serial);
}

/* RFC 5280, 3.3: on one list issued after its end, at least. */
static void an_ended_certificate_leaves_the_crl_late(void **state)
{
    struct pki_fixture *f = *state;
    const int64_t expiry_s = 24 * 3600;
    const struct {
        int64_t after_s; /* since it was revoked */
        int listed;
    } lists[] = {{3600 + 2, 1}, {3600 + expiry_s, 1}, {3600 + expiry_s + 2, 0}};

    free(make_root(f));
    make_role(f);
    pki_ok(f, OP_UPDATE, "config/crl", "{\"expiry\":\"24h\"}");
    for (int quiet = 0; quiet < 2; quiet++) { /* quiet: no list is issued for long */
        pki_ok(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\",\"ttl\":\"1h\"}");
        char *serial = pki_take(f, "serial_number");
        char *body = xasprintf("{\"serial_number\":\"%s\"}", serial);
        uint64_t begun_ns = f->manual.wall_ns;
        pki_ok(f, OP_UPDATE, "revoke", body);
        for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
            f->manual.wall_ns =
                begun_ns + (uint64_t)(lists[i].after_s + quiet * 3 * expiry_s) * NS_PER_S;
            pki_ok(f, OP_READ, "crl/rotate", NULL);
            X509_CRL *crl = fetch_crl(f);
            assert_int_equal(MAX(sk_X509_REVOKED_num(X509_CRL_get_REVOKED(crl)), 0),
                             quiet ? i == 0 : lists[i].listed);
            X509_CRL_free(crl);
        }
        free(body);
        free(serial);
    }
}

static void tidy_takes_out_what_expired_long_ago(void **state)
{
    struct pki_fixture *f = *state;

    free(make_root(f));
    make_role(f);
    pki_ok(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\",\"ttl\":\"1h\"}");
    pki_ok(f, OP_LIST, "certs/", NULL);
    assert_int_equal(json_get(f->rq.resp.data, "keys")->n, 2);
    f->manual.wall_ns += 30 * 3600 * NS_PER_S;
    pki_ok(f, OP_UPDATE, "tidy", "{\"tidy_cert_store\":true,\"safety_buffer\":\"72h\"}");
    assert_int_equal(f->rq.resp.status, 202);
    pki_ok(f, OP_LIST, "certs/", NULL);
    assert_int_equal(json_get(f->rq.resp.data, "keys")->n, 2);
    pki_ok(f, OP_UPDATE, "tidy", "{\"tidy_cert_store\":true,\"safety_buffer\":\"1h\"}");
    pki_ok(f, OP_LIST, "certs/", NULL);
    assert_int_equal(json_get(f->rq.resp.data, "keys")->n, 1);
    pki_ok(f, OP_READ, "tidy-status", NULL);
    assert_true(slice_eq_str(json_get_str(f->rq.resp.data, "state"), "Finished"));
    assert_int_equal(json_get_i64(f->rq.resp.data, "cert_store_deleted_count", 0), 1);
}

static void certificates_are_fetched_by_everyone(void **state)
{
    static const struct {
        const char *path, *type;
    } cases[] = {
        {"ca", "application/pkix-cert"},
        {"ca/pem", "application/pem-certificate-chain"},
        {"ca_chain", "application/pkix-cert"},
        {"crl", "application/pkix-crl"},
        {"crl/pem", "application/x-pem-file"},
        {"cert/ca/raw", "application/pkix-cert"},
        {"cert/ca/raw/pem", "application/pem-certificate-chain"},
        {"issuer/default/pem", "application/pem-certificate-chain"},
        {"issuer/default/der", "application/pkix-cert"},
        {"issuer/default/crl/der", "application/pkix-crl"},
    };
    struct pki_fixture *f = *state;
    char *root_pem, *serial, *path;

    assert_int_equal(pki_call(f, OP_READ, "ca", NULL), 0); /* nothing yet: 204 */
    assert_null(f->rq.resp.raw.p);
    root_pem = make_root(f);
    serial = pki_take(f, "serial_number");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(pki_call(f, OP_READ, cases[i].path, NULL), 0);
        assert_true(f->rq.route->anon);
        assert_string_equal(f->rq.resp.raw_type, cases[i].type);
        assert_true(f->rq.resp.raw.n > 0);
    }
    path = xasprintf("cert/%s", serial);
    pki_ok(f, OP_READ, path, NULL);
    assert_true(slice_eq_str(json_get_str(f->rq.resp.data, "certificate"), root_pem));
    assert_int_equal(json_get_i64(f->rq.resp.data, "revocation_time", -1), 0);
    assert_int_equal(pki_call(f, OP_READ, "cert/aa:bb", NULL), REQ_NOTHING);
    free(path);
    free(serial);
    free(root_pem);
}

static void secrets_of_the_ca_never_show(void **state)
{
    static const struct {
        enum vault_op op;
        const char *path;
    } reads[] = {
        {OP_LIST, "issuers/"},
        {OP_READ, "issuer/default"},
        {OP_LIST, "keys/"},
        {OP_READ, "key/default"},
        {OP_READ, "config/issuers"},
        {OP_READ, "config/keys"},
        {OP_READ, "issuer/default/json"},
    };
    struct pki_fixture *f = *state;

    free(make_root(f));
    for (size_t i = 0; i < ARRAY_LEN(reads); i++) {
        struct slice text;

        pki_ok(f, reads[i].op, reads[i].path, NULL);
        text = json_text(&f->arena, f->rq.resp.data);
        assert_null(memmem(text.p, text.n, "PRIVATE", 7));
        assert_null(memmem(text.p, text.n, "private_key", 11));
    }
}

static void key_in_use_is_not_deleted(void **state)
{
    struct pki_fixture *f = *state;

    free(make_root(f));
    make_role(f);
    pki_refused(f, OP_DELETE, "key/default", NULL, "Key in Use by Issuer");
    pki_ok(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\"}");
    assert_int_equal(pki_call(f, OP_DELETE, "issuer/default", NULL), 0);
    assert_int_equal(pki_call(f, OP_DELETE, "key/default", NULL), 0);
    assert_int_equal(pki_call(f, OP_LIST, "keys/", NULL), REQ_NOTHING);
}

static void bundle_brought_along_signs(void **state)
{
    struct pki_fixture *f = *state;
    char *bundle, *escaped, *body;

    pki_ok(f, OP_UPDATE, "root/generate/exported",
           "{\"common_name\":\"R\",\"key_type\":\"ec\",\"format\":\"pem_bundle\"}");
    bundle = pki_take(f, "certificate");
    assert_int_equal(pki_call(f, OP_DELETE, "root", NULL), 0);
    assert_int_equal(pki_call(f, OP_LIST, "issuers/", NULL), REQ_NOTHING);
    make_role(f);
    assert_int_equal(pki_call(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\"}"),
                     REQ_FAILED);
    escaped = pki_escaped(bundle);
    body = xasprintf("{\"pem_bundle\":\"%s\"}", escaped);
    pki_refused(f, OP_UPDATE, "issuers/import/cert", body, "private keys found in the PEM bundle");
    pki_ok(f, OP_UPDATE, "config/ca", body);
    assert_int_equal(json_get(f->rq.resp.data, "imported_keys")->n, 1);
    pki_ok(f, OP_UPDATE, "config/ca", body);
    assert_int_equal(json_get(f->rq.resp.data, "existing_issuers")->n, 1);
    pki_ok(f, OP_UPDATE, "issue/web", "{\"common_name\":\"a.example.com\"}");
    free(body);
    free(escaped);
    free(bundle);
}

static void role_is_patched_field_by_field(void **state)
{
    struct pki_fixture *f = *state;

    make_role(f);
    pki_ok(f, OP_PATCH, "roles/web", "{\"allow_bare_domains\":true}");
    pki_ok(f, OP_READ, "roles/web", NULL);
    assert_true(json_get_bool(f->rq.resp.data, "allow_bare_domains", false));
    assert_true(json_get_bool(f->rq.resp.data, "allow_subdomains", false));
    assert_int_equal(json_get_i64(f->rq.resp.data, "max_ttl", 0), 72 * 3600);
    assert_int_equal(json_get_i64(f->rq.resp.data, "not_before_duration", 0), 30);
    assert_int_equal(json_get(f->rq.resp.data, "key_usage")->n, 3);
    pki_refused(f, OP_PATCH, "roles/none", "{}", "unable to fetch role entry to patch");
}

static void a_ca_may_have_any_name(void **state)
{
    struct pki_fixture *f = *state;

    pki_ok(f, OP_UPDATE, "root/generate/internal",
           "{\"common_name\":\"M\xc3\xbcller GmbH Root\",\"key_type\":\"ec\"}");
    char *pem = pki_take(f, "certificate");
    X509 *cert = pki_x509(pem);
    char *subject = X509_NAME_oneline(X509_get_subject_name(cert), NULL, 0);
    assert_string_equal(subject, "/CN=M\\xC3\\xBCller GmbH Root");
    assert_null(X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL));
    OPENSSL_free(subject);
    X509_free(cert);
    free(pem);
    /* Of a host it must be one. */
    pki_ok(f, OP_UPDATE, "roles/any", "{\"allow_any_name\":true,\"key_type\":\"ec\"}");
    assert_int_equal(
        pki_call(f, OP_UPDATE, "issue/any", "{\"common_name\":\"M\xc3\xbcller.example\"}"),
        REQ_FAILED);
}

#define ON_PKI(f) cmocka_unit_test_setup_teardown(f, pki_setup, pki_teardown)

static void serial_numbers_come_in_any_dress(void **state)
{
    static const struct {
        const char *text, *key;
    } cases[] = {
        {"AA:0b:cC", "aa-0b-cc"},
        {"aa-0b-cc", "aa-0b-cc"},
        {"aa0bcc", "aa-0b-cc"},
        {"", ""},
        {"a", ""},
        {"zz", ""},
        {"../../x", ""},
        {"aa/bb", ""},
    };
    struct arena a;

    arena_init(&a, 1 << 16);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_true(slice_eq_str(pki_serial_key(&a, slice_str(cases[i].text)), cases[i].key));
    arena_deinit(&a);
}

static void bundle_with_a_damaged_block_is_refused_whole(void **state)
{
    struct pki_fixture *f = *state;

    pki_ok(f, OP_UPDATE, "root/generate/internal", "{\"common_name\":\"R\",\"key_type\":\"ec\"}");
    cleanup_free char *root = pki_take(f, "certificate"), *escaped = pki_escaped(root);
    cleanup_free char *body =
        xasprintf("{\"pem_bundle\":\"%s\\n-----BEGIN CERTIFICATE-----\\nMIIB\\n\"}", escaped);
    assert_int_equal(pki_call(f, OP_DELETE, "root", NULL), 0);
    pki_refused(f, OP_UPDATE, "issuers/import/cert", body, "unable to parse PEM bundle");
    assert_int_equal(pki_call(f, OP_LIST, "issuers/", NULL), REQ_NOTHING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ON_PKI(root_is_a_self_signed_ca),
        ON_PKI(a_ca_may_have_any_name),
        ON_PKI(issued_certificate_verifies_and_key_fits),
        ON_PKI(every_key_kind_issues),
        ON_PKI(every_root_kind_signs),
        ON_PKI(revoked_certificate_is_on_the_crl),
        ON_PKI(intermediate_signs_within_the_root),
        ON_PKI(what_a_role_forbids_is_refused),
        ON_PKI(leaf_never_outlives_its_issuer_unless_told),
        ON_PKI(lease_revokes_the_certificate),
        ON_PKI(an_ended_certificate_leaves_the_crl_late),
        ON_PKI(tidy_takes_out_what_expired_long_ago),
        ON_PKI(certificates_are_fetched_by_everyone),
        ON_PKI(secrets_of_the_ca_never_show),
        ON_PKI(key_in_use_is_not_deleted),
        ON_PKI(bundle_brought_along_signs),
        ON_PKI(bundle_with_a_damaged_block_is_refused_whole),
        cmocka_unit_test(serial_numbers_come_in_any_dress),
        ON_PKI(role_is_patched_field_by_field),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
