/* Clients that come back: with what they were given last time, and with more than anybody needs. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/clock.h"
#include "io/tls_internal.h"
#include "io/tls_testing.h"

static int setup(void **state)
{
    if (!tls_test_dir_make())
        return -1;
    struct identity ca = make("ca", NULL, 1, NULL);
    struct identity server = make("server", "DNS:store.example", 2, &ca);
    struct identity alice = make("alice", NULL, 4, &ca);
    struct identity bob = make("bob", NULL, 5, &ca);
    make_crl(&ca, &bob, -3600); /* late: it still holds */
    free_identity(ca);
    free_identity(server);
    free_identity(alice);
    free_identity(bob);
    return 0;
}

/* A client of OpenSSL's own, so that it may keep its session. */
static SSL *client_new(SSL_CTX *ctx, SSL_SESSION *session)
{
    SSL *ssl = SSL_new(ctx);

    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(ssl);
    if (session)
        assert_int_equal(SSL_set_session(ssl, session), 1);
    return ssl;
}

/* All that both have to say; then whether the server lets the client in. */
static bool talk(SSL *client, struct tls_conn *server, struct err *e)
{
    char buf[65536];
    cleanup_buf struct buf plain;
    int r = 0;

    buf_init(&plain, 1u << 20);
    for (int turn = 0; turn < 10 && r >= 0; turn++) {
        SSL_read(client, buf, sizeof buf); /* takes tickets too */
        int n = BIO_read(SSL_get_wbio(client), buf, sizeof buf);
        if (n > 0)
            r = tls_conn_feed(server, slice_of(buf, (size_t)n), &plain, e);
        struct buf *out = tls_conn_output(server);
        BIO_write(SSL_get_rbio(client), out->p, (int)out->n);
        buf_clear(out);
    }
    return r >= 0 && tls_conn_ready(server);
}

static SSL_CTX *client_ctx(int version, const char *who)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    char file[32];

    SSL_CTX_set_min_proto_version(ctx, version);
    SSL_CTX_set_max_proto_version(ctx, version);
    if (!who)
        return ctx;
    snprintf(file, sizeof file, "%s.crt", who);
    assert_int_equal(SSL_CTX_use_certificate_chain_file(ctx, path(file)), 1);
    snprintf(file, sizeof file, "%s.key", who);
    assert_int_equal(SSL_CTX_use_PrivateKey_file(ctx, path(file), SSL_FILETYPE_PEM), 1);
    return ctx;
}

struct visit {
    bool in, resumed; /* let in; by its old session */
    bool shown;       /* the server has its certificate and what was sent beside it */
    struct err e;
};

/* session: the one to resume, NULL: none; then the newest. */
static struct visit visit(struct tls_context *server, SSL_CTX *client, SSL_SESSION **session)
{
    struct visit v = {0};
    struct tls_conn *t = tls_conn_new(server, NULL);
    SSL *ssl = client_new(client, *session);

    v.in = talk(ssl, t, &v.e);
    v.resumed = v.in && SSL_session_reused(ssl);
    v.shown = v.in && tls_conn_peer_der(t).n > 0 && tls_conn_peer_chain(t).n > 0;
    SSL_SESSION_free(*session);
    *session = SSL_get1_session(ssl);
    SSL_set_shutdown(ssl, SSL_SENT_SHUTDOWN); /* else OpenSSL takes the session for a bad one */
    SSL_free(ssl);
    tls_conn_free(t);
    return v;
}

static const int versions[] = {TLS1_2_VERSION, TLS1_3_VERSION};

static struct tls_context *server_new(struct tls_files f)
{
    struct tls_context *c;
    struct err e;

    f.cert = path("server.crt");
    f.key = path("server.key");
    if (tls_server_context(&f, &c, &e) < 0)
        fail_msg("%s", e.msg);
    return c;
}

/* A chain of n copies of a certificate with 100 names: 3 KB each. */
static void many_certificates(SSL_CTX *client, int n)
{
    char names[4096] = "DNS:a";

    for (int i = 0; i < 100; i++)
        snprintf(names + strlen(names), 64, ",DNS:node-%04d.store.example", i);
    struct identity id = make("long", names, 9, NULL);
    for (int i = 0; i < n; i++)
        SSL_CTX_add1_chain_cert(client, id.cert);
    free_identity(id);
}

static void only_who_showed_no_certificate_resumes(void **state)
{
    static const struct {
        bool asked, required;
        const char *who;
        bool resumed, shown;
    } cases[] = {
        {false, false, NULL, true, false},   {false, false, "alice", true, false},
        {true, false, NULL, true, false},    {true, false, "alice", false, true},
        {false, true, "alice", false, true},
    };

    for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
        struct tls_context *server = server_new(
            (struct tls_files){.client_cert_asked = cases[i / 2].asked,
                               .trusted_ca = cases[i / 2].required ? path("ca.crt") : NULL});
        SSL_CTX *client = client_ctx(versions[i % 2], cases[i / 2].who);
        SSL_SESSION *session = NULL;
        many_certificates(client, cases[i / 2].who ? 1 : 0);
        for (int n = 0; n < 4; n++) {
            struct visit v = visit(server, client, &session);
            assert_true(v.in);
            assert_int_equal(v.resumed, n > 0 && cases[i / 2].resumed);
            assert_int_equal(v.shown, cases[i / 2].shown);
        }
        SSL_SESSION_free(session);
        SSL_CTX_free(client);
        tls_context_free(server);
    }
}

static void let_time_pass(struct tls_context *server, time_t s)
{
    X509_VERIFY_PARAM_set_time(SSL_CTX_get0_param(server->ctx), time(NULL) + s);
}

static void a_certificate_that_has_ended_opens_no_door(void **state)
{
    for (size_t i = 0; i < ARRAY_LEN(versions); i++) {
        struct tls_context *server = server_new((struct tls_files){.trusted_ca = path("ca.crt")});
        SSL_CTX *client = client_ctx(versions[i], "alice");
        SSL_SESSION *session = NULL;
        assert_true(visit(server, client, &session).in);
        let_time_pass(server, 2 * 3600);
        struct visit v = visit(server, client, &session);
        assert_false(v.in);
        assert_non_null(strstr(v.e.msg, "certificate has expired"));
        SSL_SESSION_free(session);
        SSL_CTX_free(client);
        tls_context_free(server);
    }
}

/* The list is late, which changes nothing for whom it does not name. */
static void a_revoked_certificate_opens_no_door(void **state)
{
    for (size_t i = 0; i < 2 * ARRAY_LEN(versions); i++) {
        bool revoked = i % 2;
        struct tls_context *server = server_new((struct tls_files){.trusted_ca = path("ca.crt")});
        SSL_CTX *client = client_ctx(versions[i / 2], revoked ? "bob" : "alice");
        SSL_SESSION *session = NULL;
        struct err e;
        assert_true(visit(server, client, &session).in);
        server->paths[TLS_FILE_CRL] = xstrdup(path("crl.pem"));
        assert_int_equal(tls_context_reload(server, &e), 0);
        struct visit v = visit(server, client, &session);
        assert_int_equal(v.in, !revoked);
        assert_true(v.in || strstr(v.e.msg, "certificate revoked"));
        SSL_SESSION_free(session);
        SSL_CTX_free(client);
        tls_context_free(server);
    }
}

/* As upstream's audit log has it; what costs more than it tells is cut. */
static void a_serial_number_is_text_of_bounded_length(void **state)
{
    static const struct {
        const char *hex, *text;
    } cases[] = {
        {"0A", "10"},
        {"7FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF",
         "730750818665451459101842416358141509827966271487"},
        {"FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF",
         "115792089237316195423570985008687907853269984665640564039457584007913129639935"},
        {"11FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF22",
         "0x11ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff..."},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls_context *server = server_new((struct tls_files){.client_cert_asked = true});
        struct identity id = make("serial", NULL, 1, NULL);
        BIGNUM *n = NULL;
        char text[TLS_SERIAL_CHARS];
        struct err e;

        BN_hex2bn(&n, cases[i].hex);
        BN_to_ASN1_INTEGER(n, X509_get_serialNumber(id.cert));
        X509_sign(id.cert, id.key, EVP_sha256());
        FILE *file = fopen(path("serial.crt"), "w");
        PEM_write_X509(file, id.cert);
        fclose(file);
        SSL_CTX *client = client_ctx(TLS1_3_VERSION, "serial");
        SSL *ssl = client_new(client, NULL);
        struct tls_conn *t = tls_conn_new(server, NULL);
        assert_true(talk(ssl, t, &e));
        tls_conn_peer_serial(t, text);
        assert_string_equal(text, cases[i].text);
        tls_conn_free(t);
        SSL_free(ssl);
        SSL_CTX_free(client);
        BN_free(n);
        free_identity(id);
        tls_context_free(server);
    }
}

static void certificates_without_end_are_refused(void **state)
{
    static const struct {
        int n;
        bool in;
    } cases[] = {{0, true}, {5, true}, {12, false}, {25, false}};

    for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
        struct tls_context *server = server_new((struct tls_files){.client_cert_asked = true});
        SSL_CTX *client = client_ctx(versions[i % 2], "alice");
        SSL_SESSION *session = NULL;
        many_certificates(client, cases[i / 2].n);
        struct visit v = visit(server, client, &session);
        assert_int_equal(v.in, cases[i / 2].in);
        if (!v.in)
            assert_non_null(strstr(v.e.msg, "excessive message size"));
        SSL_SESSION_free(session);
        SSL_CTX_free(client);
        tls_context_free(server);
    }
}

static void new_keys_are_for_those_who_send_much(void **state)
{
    static const struct {
        int updates;
        bool in;
    } cases[] = {{1, true}, {60, true}, {100, false}, {2000, false}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls_context *server = server_new((struct tls_files){0});
        SSL_CTX *ctx = client_ctx(TLS1_3_VERSION, NULL);
        struct tls_conn *t = tls_conn_new(server, NULL);
        SSL *client = client_new(ctx, NULL);
        struct err e = {0};
        assert_true(talk(client, t, &e));
        bool in = true;
        for (int n = 0; n < cases[i].updates && in; n++) {
            assert_int_equal(SSL_key_update(client, SSL_KEY_UPDATE_REQUESTED), 1);
            assert_int_equal(SSL_write(client, "x", 1), 1);
            in = talk(client, t, &e);
        }
        assert_int_equal(in, cases[i].in);
        assert_true(in || strstr(e.msg, "too many key updates"));
        SSL_free(client);
        tls_conn_free(t);
        SSL_CTX_free(ctx);
        tls_context_free(server);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_who_showed_no_certificate_resumes),
        cmocka_unit_test(a_certificate_that_has_ended_opens_no_door),
        cmocka_unit_test(a_revoked_certificate_opens_no_door),
        cmocka_unit_test(a_serial_number_is_text_of_bounded_length),
        cmocka_unit_test(certificates_without_end_are_refused),
        cmocka_unit_test(new_keys_are_for_those_who_send_much),
    };

    return cmocka_run_group_tests(tests, setup, tls_test_dir_remove);
}
