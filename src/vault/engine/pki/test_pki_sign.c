/* Requests signed, OCSP asked, other roots taken over. */
#include <openssl/ocsp.h>

#include "base/base64.h"
#include "crypto/pem.h"
#include "crypto/x509/csr.h"
#include "crypto/x509/issue.h"
#include "vault/engine/pki/pki_testing.h"

static char *make_root(struct pki_fixture *f)
{
    f->mount.max_ttl_s = 87600 * 3600;
    pki_ok(f, OP_UPDATE, "root/generate/internal",
           "{\"common_name\":\"Example Root\",\"ttl\":\"87600h\",\"key_type\":\"ec\"}");
    return pki_take(f, "certificate");
}

/* A request for cn and one DNS name and address, as a JSON body; the caller frees. */
static char *csr_body(EVP_PKEY *key, const char *cn, const char *dns, const char *more)
{
    struct slice name = slice_str(dns);
    struct x509_ip ip = {{10, 0, 0, 1}, 4};
    struct x509_csr csr = {.subject = {.cn = slice_str(cn)},
                           .sans = {.dns = {&name, 1}, .ips = &ip, .nips = 1},
                           .basic_constraints = true};
    struct slice der, pem;
    struct arena a;
    char *text, *escaped, *body;

    arena_init(&a, 1 << 20);
    assert_int_equal(x509_make_csr(&a, &csr, key, &der), 0);
    pem = pem_encode_trimmed(&a, "CERTIFICATE REQUEST", der);
    text = xasprintf("%.*s", (int)pem.n, pem.p);
    escaped = pki_escaped(text);
    body = xasprintf("{\"csr\":\"%s\"%s}", escaped, more);
    free(text);
    free(escaped);
    arena_deinit(&a);
    return body;
}

static char *subject_of(X509 *cert)
{
    return X509_NAME_oneline(X509_get_subject_name(cert), NULL, 0);
}

static void request_is_signed_within_the_role(void **state)
{
    struct pki_fixture *f = *state;
    char *root_pem = make_root(f), *pem, *subject, *body;
    EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    X509 *root = pki_x509(root_pem), *cert;

    body = csr_body(key, "a.example.com", "b.example.com", ",\"ttl\":\"1h\"");
    pki_ok(f, OP_UPDATE, "roles/web",
           "{\"allowed_domains\":\"example.com\",\"allow_subdomains\":true,\"key_type\":\"ec\","
           "\"organization\":\"Acme\"}");
    pki_ok(f, OP_UPDATE, "sign/web", body);
    assert_null(json_get(f->rq.resp.data, "private_key"));
    pem = pki_take(f, "certificate");
    cert = pki_x509(pem);
    assert_int_equal(EVP_PKEY_eq(X509_get0_pubkey(cert), key), 1);
    assert_int_equal(pki_verify(cert, root, NULL, NULL, X509_PURPOSE_SSL_SERVER, "b.example.com"),
                     X509_V_OK);
    assert_int_equal(X509_check_ip_asc(cert, "10.0.0.1", 0), 1);
    assert_int_equal(X509_check_ca(cert), 0); /* whatever the request asked for */
    subject = subject_of(cert);
    assert_string_equal(subject, "/O=Acme/CN=a.example.com");
    OPENSSL_free(subject);

    pki_ok(f, OP_PATCH, "roles/web", "{\"allow_ip_sans\":false}");
    pki_refused(f, OP_UPDATE, "sign/web", body,
                "IP Subject Alternative Names are not allowed in this role, but was provided some "
                "via CSR");
    pki_ok(f, OP_PATCH, "roles/web", "{\"key_type\":\"rsa\",\"key_bits\":0}");
    pki_refused(f, OP_UPDATE, "sign/web", body, "role requires keys of type rsa");
    pki_ok(f, OP_PATCH, "roles/web", "{\"key_type\":\"ec\",\"key_bits\":384}");
    pki_refused(f, OP_UPDATE, "sign/web", body,
                "role requires a minimum of a 384-bit key, but CSR's key is 256 bits");
    X509_free(cert);
    X509_free(root);
    EVP_PKEY_free(key);
    free(body);
    free(pem);
    free(root_pem);
}

static void verbatim_takes_the_request_as_it_is_but_no_ca(void **state)
{
    struct pki_fixture *f = *state;
    char *root_pem = make_root(f), *pem, *subject, *body;
    EVP_PKEY *key = pkey_generate(PKEY_ED25519, 0);
    X509 *cert;

    body = csr_body(key, "Anything & all", "weird_name.test", "");
    pki_ok(f, OP_UPDATE, "sign-verbatim", body);
    pem = pki_take(f, "certificate");
    cert = pki_x509(pem);
    subject = subject_of(cert);
    assert_string_equal(subject, "/CN=Anything & all");
    assert_int_equal(X509_check_host(cert, "weird_name.test", 0, 0, NULL), 1);
    assert_int_equal(X509_check_ca(cert), 0);
    assert_int_equal(X509_get_key_usage(cert),
                     KU_DIGITAL_SIGNATURE | KU_KEY_AGREEMENT | KU_KEY_ENCIPHERMENT);
    OPENSSL_free(subject);
    X509_free(cert);
    EVP_PKEY_free(key);
    free(body);
    free(pem);
    free(root_pem);
}

static void no_way_to_ask_for_an_end_passes_the_roles(void **state)
{
    static const char *const paths[] = {"issue/web",         "issuer/default/issue/web",
                                        "sign/web",          "issuer/default/sign/web",
                                        "sign-verbatim/web", "issuer/default/sign-verbatim/web"};
    struct pki_fixture *f = *state;
    EVP_PKEY *key = pkey_generate(PKEY_EC, 256);

    free(make_root(f));
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        char *asked =
            csr_body(key, "a.test", "b.test",
                     ",\"common_name\":\"a.test\",\"not_after\":\"2030-01-01T00:00:00Z\"");
        char *plain = csr_body(key, "a.test", "b.test", ",\"common_name\":\"a.test\"");
        pki_ok(f, OP_UPDATE, "roles/web",
               "{\"allow_any_name\":true,\"key_type\":\"ec\",\"max_ttl\":\"1h\"}");
        pki_ok(f, OP_UPDATE, paths[i], asked);
        int64_t now = (int64_t)(f->rq.now_ns / NS_PER_S);
        assert_int_equal(json_get_i64(f->rq.resp.data, "expiration", 0), now + 3600);
        assert_non_null(f->rq.resp.warnings);
        pki_ok(f, OP_PATCH, "roles/web", "{\"not_after\":\"2029-01-01T00:00:00Z\"}");
        pki_ok(f, OP_UPDATE, paths[i], plain);
        assert_int_equal(json_get_i64(f->rq.resp.data, "expiration", 0), 1861920000);
        free(asked);
        free(plain);
    }
    EVP_PKEY_free(key);
}

static void forged_request_is_refused(void **state)
{
    struct pki_fixture *f = *state;
    EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    char *body = csr_body(key, "a.test", "b.test", ""), *at;

    free(make_root(f));
    pki_ok(f, OP_UPDATE, "roles/any", "{\"allow_any_name\":true,\"key_type\":\"any\"}");
    at = strstr(body, "\\n-----END") - 12; /* inside the signature */
    at[0] = at[0] == 'A' ? 'B' : 'A';
    at[1] = at[1] == 'A' ? 'B' : 'A';
    assert_int_equal(pki_call(f, OP_UPDATE, "sign/any", body), REQ_FAILED);
    pki_refused(f, OP_UPDATE, "issue/any", "{\"common_name\":\"a.test\"}",
                "role key type \"any\" not allowed for issuing certificates, only signing");
    EVP_PKEY_free(key);
    free(body);
}

static void issuer_at_the_end_of_its_path_signs_no_ca(void **state)
{
    struct pki_fixture *f = *state;
    EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    char *body = csr_body(key, "Sub CA", "b.test", "");

    pki_ok(f, OP_UPDATE, "root/generate/internal",
           "{\"common_name\":\"R\",\"key_type\":\"ec\",\"max_path_length\":0}");
    assert_non_null(f->rq.resp.warnings);
    pki_refused(f, OP_UPDATE, "root/sign-intermediate", body,
                "signing certificate has a max path length of zero");
    EVP_PKEY_free(key);
    free(body);
}

/* What the server says of a serial number: V_OCSP_CERTSTATUS_..., its signature checked. */
static int ocsp_ask(struct pki_fixture *f, X509 *cert, X509 *root)
{
    OCSP_REQUEST *q = OCSP_REQUEST_new();
    unsigned char *der = NULL;
    const unsigned char *p;
    char text[1000], path[1100];
    OCSP_RESPONSE *o;
    OCSP_BASICRESP *b;
    OCSP_CERTID *id = OCSP_cert_to_id(EVP_sha256(), cert, root);
    STACK_OF(X509) *certs = sk_X509_new_null();
    int n, status;

    OCSP_request_add0_id(q, OCSP_CERTID_dup(id));
    OCSP_request_add1_nonce(q, NULL, 16);
    n = i2d_OCSP_REQUEST(q, &der);
    base64_encode(der, (size_t)n, text);
    text[base64_encoded_len((size_t)n)] = '\0';
    snprintf(path, sizeof(path), "ocsp/%s", text);
    assert_int_equal(pki_call(f, OP_READ, path, NULL), 0);
    assert_string_equal(f->rq.resp.raw_type, "application/ocsp-response");
    p = f->rq.resp.raw.p;
    o = d2i_OCSP_RESPONSE(NULL, &p, (long)f->rq.resp.raw.n);
    assert_int_equal(OCSP_response_status(o), OCSP_RESPONSE_STATUS_SUCCESSFUL);
    b = OCSP_response_get1_basic(o);
    sk_X509_push(certs, root);
    assert_int_equal(OCSP_check_nonce(q, b), 1);
    assert_int_equal(OCSP_basic_verify(b, certs, NULL, OCSP_NOVERIFY | OCSP_TRUSTOTHER), 1);
    assert_int_equal(OCSP_resp_find_status(b, id, &status, NULL, NULL, NULL, NULL), 1);
    sk_X509_free(certs);
    OCSP_BASICRESP_free(b);
    OCSP_RESPONSE_free(o);
    OCSP_REQUEST_free(q);
    OCSP_CERTID_free(id);
    OPENSSL_free(der);
    return status;
}

static void ocsp_tells_good_from_revoked(void **state)
{
    struct pki_fixture *f = *state;
    char *root_pem = make_root(f), *pem, *escaped, *body;
    X509 *root = pki_x509(root_pem), *cert;

    pki_ok(f, OP_UPDATE, "roles/any", "{\"allow_any_name\":true,\"key_type\":\"ec\"}");
    pki_ok(f, OP_UPDATE, "issue/any", "{\"common_name\":\"a.test\",\"ttl\":\"1h\"}");
    pem = pki_take(f, "certificate");
    cert = pki_x509(pem);
    assert_int_equal(ocsp_ask(f, cert, root), V_OCSP_CERTSTATUS_GOOD);
    escaped = pki_escaped(pem);
    body = xasprintf("{\"certificate\":\"%s\"}", escaped);
    pki_ok(f, OP_UPDATE, "revoke", body);
    assert_int_equal(ocsp_ask(f, cert, root), V_OCSP_CERTSTATUS_REVOKED);
    assert_int_equal(pki_call(f, OP_READ, "ocsp/bm9uZQ==", NULL), 0);
    assert_int_equal(f->rq.resp.status, 400);
    X509_free(cert);
    X509_free(root);
    free(body);
    free(escaped);
    free(pem);
    free(root_pem);
}

static void only_who_has_the_key_revokes_with_it(void **state)
{
    struct pki_fixture *f = *state;
    char *serial, *keys[2], *body;

    free(make_root(f));
    pki_ok(f, OP_UPDATE, "roles/any", "{\"allow_any_name\":true,\"key_type\":\"ec\"}");
    for (int i = 0; i < 2; i++) {
        char *pem;

        pki_ok(f, OP_UPDATE, "issue/any", "{\"common_name\":\"a.test\"}");
        pem = pki_take(f, "private_key");
        keys[i] = pki_escaped(pem);
        free(pem);
    }
    serial = pki_take(f, "serial_number"); /* of the second */
    body = xasprintf("{\"serial_number\":\"%s\",\"private_key\":\"%s\"}", serial, keys[0]);
    pki_refused(f, OP_UPDATE, "revoke-with-key", body, "does not match");
    free(body);
    body = xasprintf("{\"serial_number\":\"%s\",\"private_key\":\"%s\"}", serial, keys[1]);
    pki_ok(f, OP_UPDATE, "revoke-with-key", body);
    free(body);
    free(serial);
    free(keys[0]);
    free(keys[1]);
}

static void another_root_is_signed_as_it_is(void **state)
{
    struct pki_fixture *f = *state;
    char *old_pem = make_root(f), *new_pem, *escaped, *body, *pem;
    X509 *old = pki_x509(old_pem), *new, *crossed;

    pki_ok(f, OP_UPDATE, "root/rotate/internal",
           "{\"common_name\":\"New Root\",\"key_type\":\"ec\",\"ttl\":\"1000h\"}");
    assert_true(slice_eq_str(json_get_str(f->rq.resp.data, "issuer_name"), "next"));
    new_pem = pki_take(f, "certificate");
    new = pki_x509(new_pem);
    escaped = pki_escaped(new_pem);
    body = xasprintf("{\"certificate\":\"%s\"}", escaped);
    pki_ok(f, OP_UPDATE, "root/sign-self-issued", body);
    pem = pki_take(f, "certificate");
    crossed = pki_x509(pem);
    assert_int_equal(X509_NAME_cmp(X509_get_subject_name(crossed), X509_get_subject_name(new)), 0);
    assert_int_equal(EVP_PKEY_eq(X509_get0_pubkey(crossed), X509_get0_pubkey(new)), 1);
    assert_int_equal(pki_verify(crossed, old, NULL, NULL, X509_PURPOSE_ANY, NULL), X509_V_OK);
    X509_free(crossed);
    X509_free(new);
    X509_free(old);
    free(pem);
    free(body);
    free(escaped);
    free(new_pem);
    free(old_pem);
}

static void issuers_are_named_and_taken_out(void **state)
{
    struct pki_fixture *f = *state;

    free(make_root(f));
    pki_ok(f, OP_UPDATE, "issuer/default", "{\"issuer_name\":\"old\",\"usage\":\"crl-signing\"}");
    assert_true(slice_eq_str(json_get_str(f->rq.resp.data, "usage"), "crl-signing,read-only"));
    pki_ok(f, OP_UPDATE, "roles/any",
           "{\"allow_any_name\":true,\"key_type\":\"ec\",\"issuer_ref\":\"old\"}");
    pki_refused(f, OP_UPDATE, "issue/any", "{\"common_name\":\"a.test\"}",
                "requested usage issuing-certificates for issuer");
    pki_refused(f, OP_UPDATE, "root/generate/internal",
                "{\"common_name\":\"x\",\"key_type\":\"ec\",\"issuer_name\":\"old\"}",
                "issuer name already in use");
    pki_ok(f, OP_PATCH, "issuer/old", "{\"usage\":\"issuing-certificates\"}");
    pki_ok(f, OP_UPDATE, "issue/any", "{\"common_name\":\"a.test\"}");
    pki_ok(f, OP_LIST, "issuers/", NULL);
    assert_int_equal(json_get(f->rq.resp.data, "keys")->n, 1);
    assert_int_equal(pki_call(f, OP_DELETE, "issuer/old", NULL), 0);
    assert_int_equal(pki_call(f, OP_LIST, "issuers/", NULL), REQ_NOTHING);
    pki_refused(f, OP_UPDATE, "issue/any", "{\"common_name\":\"a.test\"}",
                "unable to find PKI issuer for reference: old");
}

static void urls_are_written_with_templates_filled_in(void **state)
{
    struct pki_fixture *f = *state;
    char *pem;
    X509 *cert;
    STACK_OF(OPENSSL_STRING) * ocsp;

    free(make_root(f));
    pki_ok(f, OP_UPDATE, "config/urls",
           "{\"ocsp_servers\":\"{{cluster_aia_path}}/ocsp\",\"enable_templating\":true}");
    pki_ok(f, OP_UPDATE, "roles/any", "{\"allow_any_name\":true,\"key_type\":\"ec\"}");
    pki_refused(f, OP_UPDATE, "issue/any", "{\"common_name\":\"a.test\"}", "{{cluster_aia_path}}");
    pki_ok(f, OP_UPDATE, "config/cluster", "{\"aia_path\":\"http://ca.test/v1/pki\"}");
    pki_ok(f, OP_UPDATE, "issue/any", "{\"common_name\":\"a.test\"}");
    pem = pki_take(f, "certificate");
    cert = pki_x509(pem);
    ocsp = X509_get1_ocsp(cert);
    assert_int_equal(sk_OPENSSL_STRING_num(ocsp), 1);
    assert_string_equal(sk_OPENSSL_STRING_value(ocsp, 0), "http://ca.test/v1/pki/ocsp");
    X509_email_free(ocsp);
    X509_free(cert);
    free(pem);
}

static void crl_is_built_by_itself_before_its_end(void **state)
{
    struct pki_fixture *f = *state;
    struct slice first;
    char *kept;

    free(make_root(f));
    pki_ok(f, OP_UPDATE, "config/crl", "{\"auto_rebuild\":true}");
    assert_int_equal(pki_call(f, OP_READ, "crl/pem", NULL), 0);
    kept = xasprintf("%.*s", (int)f->rq.resp.raw.n, f->rq.resp.raw.p);
    for (int hours = 0; hours < 2; hours++) { /* an hour later nothing, 61 hours later anew */
        f->manual.wall_ns += (hours ? 60 : 1) * 3600 * NS_PER_S;
        pki_begin(f);
        assert_int_equal(vault_internal_end(&f->rq, pki_engine.tick(&f->rq)), 0);
        assert_int_equal(pki_call(f, OP_READ, "crl/pem", NULL), 0);
        first = f->rq.resp.raw;
        assert_int_equal(slice_eq_str(first, kept), hours == 0);
    }
    pki_refused(f, OP_UPDATE, "config/crl", "{\"expiry\":\"1h\"}",
                "grace period must be strictly shorter than CRL expiry");
    free(kept);
}

/* What a store would not keep is revoked by the certificate itself. */
static void unkept_certificate_is_revoked_by_itself(void **state)
{
    struct pki_fixture *f = *state;
    char *root_pem = make_root(f), *serial, *path, *pem, *escaped, *body;

    pki_ok(f, OP_UPDATE, "roles/any",
           "{\"allow_any_name\":true,\"key_type\":\"ec\",\"no_store\":true}");
    pki_ok(f, OP_UPDATE, "issue/any", "{\"common_name\":\"a.test\"}");
    pem = pki_take(f, "certificate");
    serial = pki_take(f, "serial_number");
    path = xasprintf("cert/%s", serial);
    body = xasprintf("{\"serial_number\":\"%s\"}", serial);
    assert_int_equal(pki_call(f, OP_READ, path, NULL), REQ_NOTHING);
    pki_refused(f, OP_UPDATE, "revoke", body, "not found.");
    free(body);
    escaped = pki_escaped(pem);
    body = xasprintf("{\"certificate\":\"%s\"}", escaped);
    pki_ok(f, OP_UPDATE, "revoke", body);
    pki_ok(f, OP_READ, path, NULL);
    assert_int_equal(json_get_i64(f->rq.resp.data, "revocation_time", 0), TEST_NOW_S);
    free(body);
    free(escaped);
    escaped = pki_escaped(root_pem);
    body = xasprintf("{\"certificate\":\"%s\"}", escaped);
    pki_refused(f, OP_UPDATE, "revoke", body, "to its own CRL is not allowed");
    free(body);
    free(escaped);
    free(path);
    free(serial);
    free(pem);
    free(root_pem);
}

#define ON_PKI(f) cmocka_unit_test_setup_teardown(f, pki_setup, pki_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ON_PKI(request_is_signed_within_the_role),
        ON_PKI(verbatim_takes_the_request_as_it_is_but_no_ca),
        ON_PKI(no_way_to_ask_for_an_end_passes_the_roles),
        ON_PKI(forged_request_is_refused),
        ON_PKI(issuer_at_the_end_of_its_path_signs_no_ca),
        ON_PKI(ocsp_tells_good_from_revoked),
        ON_PKI(only_who_has_the_key_revokes_with_it),
        ON_PKI(another_root_is_signed_as_it_is),
        ON_PKI(issuers_are_named_and_taken_out),
        ON_PKI(urls_are_written_with_templates_filled_in),
        ON_PKI(crl_is_built_by_itself_before_its_end),
        ON_PKI(unkept_certificate_is_revoked_by_itself),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
