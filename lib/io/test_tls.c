#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <sys/stat.h>

#include "io/tls_internal.h"
#include "base/clock.h"
#include "io/tls_testing.h"
#include "io/tls_validity.h"

static int setup(void **state)
{
    if (!tls_test_dir_make())
        return -1;
    struct identity ca = make("ca", NULL, 1, NULL);
    struct identity server = make("server", "DNS:store.example,IP:127.0.0.1", 2, &ca);
    struct identity second = make("second", "DNS:store.example", 3, &ca);
    struct identity alice = make("alice", "DNS:alice.example,IP:127.0.0.1", 4, &ca);
    struct identity bob = make("bob", NULL, 5, &ca);
    struct identity stranger = make("stranger", NULL, 6, NULL);
    make_crl(&ca, &bob, 3600);
    free_identity(ca);
    free_identity(server);
    free_identity(second);
    free_identity(alice);
    free_identity(bob);
    free_identity(stranger);
    return 0;
}

/*
 * A connection in memory.
 */

struct end {
    struct tls_context *context;
    struct tls_conn *conn;
    struct buf plain;
    int r;
    struct err e;
};
struct wire {
    struct end server, client;
};

static void end_deinit(struct end *x)
{
    tls_conn_free(x->conn);
    tls_context_free(x->context);
    buf_deinit(&x->plain);
}

static bool carry(struct end *from, struct end *to, size_t piece)
{
    struct buf *out = tls_conn_output(from->conn);

    if (out->n == 0)
        return false;
    for (size_t at = 0; at < out->n && to->r == 0; at += piece)
        to->r = tls_conn_feed(to->conn, slice_of(out->p + at, MIN(piece, out->n - at)), &to->plain,
                              &to->e);
    buf_clear(out);
    return true;
}

static void run(struct wire *w, size_t piece)
{
    for (bool moved = true; moved;) {
        moved = carry(&w->client, &w->server, piece);
        moved |= carry(&w->server, &w->client, piece);
    }
}

static void connect_ends(struct wire *w, const struct tls_files *server,
                         const struct tls_files *client, const char *name)
{
    struct err e = {0};

    *w = (struct wire){0};
    if (tls_server_context(server, &w->server.context, &e) < 0 ||
        tls_client_context(client, &w->client.context, &e) < 0)
        fail_msg("%s", e.msg);
    w->server.conn = tls_conn_new(w->server.context, NULL);
    w->client.conn = tls_conn_new(w->client.context, name);
    buf_init(&w->server.plain, 10u << 20);
    buf_init(&w->client.plain, 10u << 20);
    run(w, 100000);
}

static void wire_deinit(struct wire *w)
{
    end_deinit(&w->server);
    end_deinit(&w->client);
}

static struct tls_files server_files(void)
{
    return (struct tls_files){.cert = path("server.crt"), .key = path("server.key")};
}

static struct tls_files client_files(void)
{
    return (struct tls_files){.trusted_ca = path("ca.crt")};
}

/*
 * Tests.
 */

static void bytes_pass_both_ways(void **state)
{
    struct tls_files sf = server_files(), cf = client_files();
    struct wire w;

    connect_ends(&w, &sf, &cf, "store.example");
    assert_true(tls_conn_ready(w.server.conn) && tls_conn_ready(w.client.conn));
    assert_string_equal(tls_conn_alpn(w.server.conn), "h2");
    assert_string_equal(tls_conn_alpn(w.client.conn), "h2");
    assert_string_equal(tls_conn_peer_cn(w.client.conn), "server");
    assert_string_equal(tls_conn_peer_cn(w.server.conn), "");
    assert_int_equal(tls_conn_write(w.client.conn, SLICE_LIT("hello")), 0);
    assert_int_equal(tls_conn_write(w.server.conn, SLICE_LIT("world")), 0);
    run(&w, 1);
    assert_true(slice_eq_str(buf_slice(&w.server.plain), "hello"));
    assert_true(slice_eq_str(buf_slice(&w.client.plain), "world"));
    wire_deinit(&w);
}

static void large_writes_pass_in_any_pieces(void **state)
{
    struct tls_files sf = server_files(), cf = client_files();
    const size_t size = 3u << 20;
    cleanup_free uint8_t *big = xcalloc(1, size);
    struct wire w;

    connect_ends(&w, &sf, &cf, "store.example");
    assert_int_equal(tls_conn_write(w.server.conn, slice_of(big, size)), 0);
    run(&w, 7777);
    assert_int_equal(w.client.plain.n, size);
    wire_deinit(&w);
}

static void writes_before_the_handshake_wait(void **state)
{
    struct tls_files sf = server_files(), cf = client_files();
    struct wire w = {0};
    struct err e;

    tls_server_context(&sf, &w.server.context, &e);
    tls_client_context(&cf, &w.client.context, &e);
    w.server.conn = tls_conn_new(w.server.context, NULL);
    w.client.conn = tls_conn_new(w.client.context, "127.0.0.1");
    buf_init(&w.server.plain, 1u << 20);
    buf_init(&w.client.plain, 1u << 20);
    assert_int_equal(tls_conn_write(w.client.conn, SLICE_LIT("early")), 0);
    run(&w, 1000000);
    assert_true(slice_eq_str(buf_slice(&w.server.plain), "early"));
    wire_deinit(&w);
}

static void close_notify_ends_in_order(void **state)
{
    struct tls_files sf = server_files(), cf = client_files();
    struct wire w;

    connect_ends(&w, &sf, &cf, "store.example");
    tls_conn_write(w.server.conn, SLICE_LIT("last words"));
    tls_conn_shutdown(w.server.conn);
    run(&w, 1000000);
    assert_int_equal(w.client.r, 1);
    assert_true(slice_eq_str(buf_slice(&w.client.plain), "last words"));
    assert_int_equal(tls_conn_write(w.server.conn, SLICE_LIT("x")), -EPIPE);
    wire_deinit(&w);
}

static void client_checks_the_servers_name_and_signer(void **state)
{
    static const struct {
        const char *name;
        bool own_roots, skip;
        const char *error; /* NULL: works */
    } cases[] = {
        {"store.example", false, false, NULL},
        {"127.0.0.1", false, false, NULL},
        {"other.example", false, false, "hostname mismatch"},
        {"127.0.0.2", false, false, "IP address mismatch"},
        {"store.example", true, false, "unable to get local issuer"},
        {"other.example", true, true, NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls_files sf = server_files(), cf = client_files();
        struct wire w;
        if (cases[i].own_roots)
            cf.trusted_ca = NULL;
        cf.skip_verify = cases[i].skip;
        connect_ends(&w, &sf, &cf, cases[i].name);
        assert_int_equal(tls_conn_ready(w.client.conn), !cases[i].error);
        if (cases[i].error) {
            assert_true(w.client.r < 0);
            assert_non_null(strstr(w.client.e.msg, cases[i].error));
            assert_true(w.server.r < 0); /* told by the alert */
        }
        wire_deinit(&w);
    }
}

static void server_checks_client_certificates(void **state)
{
    static const struct {
        const char *who; /* NULL: no certificate */
        const char *cn, *hostname;
        bool crl;
        const char *error; /* the server's; NULL: works */
    } cases[] = {
        {"alice", NULL, NULL, false, NULL},
        {NULL, NULL, NULL, false, "peer did not return a certificate"},
        {"stranger", NULL, NULL, false, "certificate verify failed"},
        {"bob", NULL, NULL, false, NULL},
        {"bob", NULL, NULL, true, "certificate revoked"},
        {"alice", NULL, NULL, true, NULL},
        {"alice", "alice", NULL, false, NULL},
        {"bob", "alice", NULL, false, "client certificate is not for an allowed name"},
        {"bob", "alice, bob", NULL, false, NULL},
        {"alice", NULL, "alice.example", false, NULL},
        {"bob", NULL, "alice.example", false, "not for an allowed name"},
        {"alice", NULL, "other.example, alice.example", false, NULL},
        {"alice", NULL, "127.0.0.1", false, NULL},
        {"alice", NULL, "127.0.0.2,other.example,,", false, "not for an allowed name"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls_files sf = server_files(), cf = client_files();
        char crt[32], key[32];
        struct wire w;
        sf.trusted_ca = path("ca.crt");
        sf.allowed_cn = cases[i].cn;
        sf.allowed_hostname = cases[i].hostname;
        if (cases[i].crl)
            sf.crl = path("crl.pem");
        if (cases[i].who) {
            snprintf(crt, sizeof crt, "%s.crt", cases[i].who);
            snprintf(key, sizeof key, "%s.key", cases[i].who);
            cf.cert = path(crt);
            cf.key = path(key);
        }
        connect_ends(&w, &sf, &cf, "store.example");
        assert_int_equal(tls_conn_ready(w.server.conn), !cases[i].error);
        if (cases[i].error)
            assert_non_null(strstr(w.server.e.msg, cases[i].error));
        else
            assert_string_equal(tls_conn_peer_cn(w.server.conn), cases[i].who);
        wire_deinit(&w);
    }
}

/* Members of a cluster are each other's clients, so what is allowed holds both ways. */
static void client_checks_for_allowed_names_too(void **state)
{
    static const struct {
        const char *cn, *hostname;
        bool works;
    } cases[] = {
        {"server", NULL, true},
        {"alice", NULL, false},
        {NULL, "store.example", true},
        {NULL, "other.example", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls_files sf = server_files(), cf = client_files();
        struct wire w;
        cf.allowed_cn = cases[i].cn;
        cf.allowed_hostname = cases[i].hostname;
        connect_ends(&w, &sf, &cf, "store.example");
        assert_int_equal(tls_conn_ready(w.client.conn), cases[i].works);
        if (!cases[i].works)
            assert_non_null(
                strstr(w.client.e.msg, "server certificate is not for an allowed name"));
        wire_deinit(&w);
    }
}

static void a_pinned_key_needs_no_other_check(void **state)
{
    static const struct {
        const char *pinned, *name;
        bool works;
    } cases[] = {
        {"server.crt", "other.example", true},
        {"alice.crt", "other.example", false},
        {"alice.crt", "store.example", true},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls_files sf = server_files(), cf = client_files();
        char fingerprint[X509_FINGERPRINT_CHARS];
        cleanup_x509 X509 *cert = NULL;
        struct wire w;
        assert_int_equal(x509_read_file(path(cases[i].pinned), &cert), 0);
        cf.pinned_key = x509_key_fingerprint(cert, fingerprint);
        connect_ends(&w, &sf, &cf, cases[i].name);
        assert_int_equal(tls_conn_ready(w.client.conn), cases[i].works);
        wire_deinit(&w);
    }
}

static void a_context_is_only_for_its_own_settings(void **state)
{
    const struct tls_files same = client_files();
    struct tls_files others[] = {same, same, same, same, same, same, same, same, same, same, same};
    struct tls_context *c = NULL;
    struct err e = {0};

    others[0].cert = others[1].key = others[2].trusted_ca = others[3].crl = "other";
    others[4].allowed_cn = others[5].allowed_hostname = others[6].pinned_key = "other";
    others[7].skip_verify = others[8].tls13_only = others[9].tls12_only = true;
    others[10].http1_only = true;
    assert_int_equal(tls_client_context(&same, &c, &e), 0);
    assert_true(tls_context_is_for(c, &same));
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        assert_false(tls_context_is_for(c, &others[i]));
    tls_context_free(c);
}

static void a_certificate_says_where_it_may_be_used(void **state)
{
    static const struct {
        const char *alt, *addr;
        enum tls_source want;
        const char *name;
    } cases[] = {
        {NULL, "127.0.0.1", TLS_SOURCE_GOOD, NULL},
        {"IP:127.0.0.1", "127.0.0.1", TLS_SOURCE_GOOD, NULL},
        {"IP:127.0.0.1", "127.0.0.2", TLS_SOURCE_BAD, NULL},
        {"IP:127.0.0.1,DNS:a.example", "127.0.0.1", TLS_SOURCE_GOOD, NULL},
        {"IP:127.0.0.1,DNS:a.example", "127.0.0.2", TLS_SOURCE_NAMES, "a.example"},
        {"DNS:*.example", "::1", TLS_SOURCE_NAMES, "*.example"},
        {"IP:::1", "::1", TLS_SOURCE_GOOD, NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct identity id = make("where", cases[i].alt, 9, NULL);
        char **names = NULL;
        assert_int_equal(tls_peer_source(id.cert, cases[i].addr, &names), cases[i].want);
        assert_int_equal(names != NULL, cases[i].name != NULL);
        if (names) {
            assert_string_equal(names[0], cases[i].name);
            assert_null(names[1]);
            free(names[0]);
            free(names);
        }
        free_identity(id);
    }
}

static void versions_and_ciphers_are_what_was_asked_for(void **state)
{
    static char aes_name[] = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
                chacha_name[] = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", /* as Go has it */
        new_name[] = "TLS_AES_128_GCM_SHA256";
    static char *const aes256[] = {aes_name, NULL}, *const chacha[] = {chacha_name, NULL},
                       *const new_only[] = {new_name, NULL};
    static const struct {
        struct tls_files server, client; /* their versions and ciphers */
        bool works;
    } cases[] = {
        {{.tls12_only = true}, {0}, true},
        {{.tls12_only = true}, {.tls13_only = true}, false},
        {{.tls13_only = true}, {.tls12_only = true}, false},
        {{.ciphers = aes256}, {.tls12_only = true}, true},
        {{.ciphers = aes256}, {.tls12_only = true, .ciphers = aes256}, true},
        {{.ciphers = aes256}, {.tls12_only = true, .ciphers = chacha}, false},
        {{.ciphers = aes256}, {.tls13_only = true}, true},
        {{.ciphers = new_only}, {0}, true},
        {{.ciphers = new_only}, {.tls12_only = true}, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls_files sf = cases[i].server, cf = cases[i].client;
        struct wire w;
        sf.cert = path("server.crt");
        sf.key = path("server.key");
        cf.trusted_ca = path("ca.crt");
        connect_ends(&w, &sf, &cf, "store.example");
        if (tls_conn_ready(w.client.conn) != cases[i].works)
            fail_msg("case %zu", i);
        wire_deinit(&w);
    }
}

static void an_unknown_cipher_is_named(void **state)
{
    static char good[] = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", bad[] = "TLS_NO_SUCH";
    static char *const names[] = {good, bad, NULL};
    struct tls_files f = server_files();
    struct tls_context *c;
    struct err e = {0};

    f.ciphers = names;
    assert_int_equal(tls_server_context(&f, &c, &e), ERR_CONFIG);
    assert_non_null(strstr(e.msg, "'TLS_NO_SUCH'"));
}

static void configuration_errors_name_the_file(void **state)
{
    static const struct {
        const char *cert, *key, *ca, *error;
    } cases[] = {
        {"none.crt", "server.key", NULL, "none.crt': No such file"},
        {"server.crt", "none.key", NULL, "none.key': No such file"},
        {"server.crt", "alice.key", NULL, "alice.key'"},
        {"server.key", "server.key", NULL, "no start line"},
        {"server.crt", "server.key", "none.ca", "none.ca'"},
        {"server.crt", NULL, NULL, "together"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls_files f = {.cert = path(cases[i].cert),
                              .key = cases[i].key ? path(cases[i].key) : NULL,
                              .trusted_ca = cases[i].ca ? path(cases[i].ca) : NULL};
        struct tls_context *c;
        struct err e = {0};
        assert_int_equal(tls_server_context(&f, &c, &e), ERR_CONFIG);
        if (!strstr(e.msg, cases[i].error))
            fail_msg("'%s' does not say '%s'", e.msg, cases[i].error);
    }
}

static void copy_file(const char *from, const char *to)
{
    cleanup_free char *command = xasprintf("cp %s %s", path(from), path(to));

    assert_int_equal(system(command), 0);
}

static void reload_takes_new_files_and_keeps_old_on_error(void **state)
{
    struct tls_files sf = {.cert = path("live.crt"), .key = path("live.key")}, cf = client_files();
    struct wire w;
    struct err e = {0};

    copy_file("server.crt", "live.crt");
    copy_file("server.key", "live.key");
    connect_ends(&w, &sf, &cf, "store.example");
    assert_false(tls_context_stale(w.server.context));
    copy_file("second.crt", "live.crt");
    assert_true(tls_context_stale(w.server.context));
    assert_int_equal(tls_context_reload(w.server.context, &e), ERR_CONFIG); /* key not yet */
    assert_true(tls_context_stale(w.server.context));
    copy_file("second.key", "live.key");
    assert_int_equal(tls_context_reload(w.server.context, &e), 0);
    assert_false(tls_context_stale(w.server.context));
    tls_conn_write(w.client.conn, SLICE_LIT("still here")); /* the old connection lives on */
    run(&w, 1000000);
    assert_int_equal(w.server.plain.n, 10);
    struct tls_conn *old_server = w.server.conn, *old_client = w.client.conn;
    w.server.conn = tls_conn_new(w.server.context, NULL);
    w.client.conn = tls_conn_new(w.client.context, "store.example");
    run(&w, 1000000);
    assert_string_equal(tls_conn_peer_cn(w.client.conn), "second");
    tls_conn_free(old_server);
    tls_conn_free(old_client);
    wire_deinit(&w);
}

static void only_an_expired_certificate_with_unchanged_files_awaits_renewal(void **state)
{
    const struct tls_files files = {
        .cert = path("old.crt"), .key = path("old.key"), .skip_verify = true};
    const uint64_t failed_ns = 5, end_ns = failed_ns + TLS_EXPIRED_PAUSE_S * NS_PER_S;
    const struct identity old = make("old", NULL, 77, NULL);
    struct tls_context *c;
    struct err e = {0};

    assert_int_equal(tls_client_context(&files, &c, &e), 0);
    assert_false(tls_awaits_renewal(c, failed_ns, failed_ns));
    X509_gmtime_adj(X509_getm_notAfter(old.cert), -30);
    X509_sign(old.cert, old.key, EVP_sha256());
    BIO *file = BIO_new_file(path("old.crt"), "w");
    assert_int_equal(PEM_write_bio_X509(file, old.cert), 1);
    BIO_free(file);
    assert_int_equal(tls_context_reload(c, &e), 0);
    assert_true(tls_awaits_renewal(c, failed_ns, end_ns - 1));
    assert_false(tls_awaits_renewal(c, failed_ns, end_ns));
    assert_false(tls_awaits_renewal(c, 0, failed_ns));
    assert_false(tls_awaits_renewal(NULL, failed_ns, failed_ns));
    copy_file("second.crt", "old.crt");
    assert_false(tls_awaits_renewal(c, failed_ns, failed_ns));
    tls_context_free(c);
    free_identity(old);
}

static void append_file(const char *from, const char *to)
{
    cleanup_free char *command = xasprintf("cat %s >> %s", path(from), path(to));

    assert_int_equal(system(command), 0);
}

/* Clients know the root alone. What lies between comes with the certificate, or is found among what
 * the server trusts; when it starts, and not again for each client. */
static void the_servers_chain_is_sent_whole(void **state)
{
    static const struct {
        const char *cert, *trusted;
        bool works;
    } cases[] = {{"leaf.crt", NULL, false},
                 {"leaf-and-middle.crt", NULL, true},
                 {"leaf.crt", "middle-and-root.crt", true}};
    struct identity root = make("root", NULL, 0, NULL);
    struct identity middle = make("middle", NULL, 0, &root);
    struct identity leaf = make("leaf", "DNS:store.example", 7, &middle);

    append_file("leaf.crt", "leaf-and-middle.crt");
    append_file("middle.crt", "leaf-and-middle.crt");
    append_file("middle.crt", "middle-and-root.crt");
    append_file("root.crt", "middle-and-root.crt");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tls_files sf = {.cert = path(cases[i].cert), .key = path("leaf.key")};
        struct tls_files cf = {.trusted_ca = path("root.crt")};
        struct wire w;
        sf.trusted_ca = cases[i].trusted ? path(cases[i].trusted) : NULL;
        sf.no_client_certs = true;
        connect_ends(&w, &sf, &cf, "store.example");
        assert_int_equal(tls_conn_ready(w.client.conn), cases[i].works);
        assert_true(SSL_CTX_get_mode(w.server.context->ctx) & SSL_MODE_NO_AUTO_CHAIN);
        wire_deinit(&w);
    }
    free_identity(root);
    free_identity(middle);
    free_identity(leaf);
}

static void auto_tls_makes_a_certificate_once(void **state)
{
    struct tls_context *c;
    struct err e = {0};
    struct stat first, second;
    char auto_dir[64], key[80], cert[80];

    snprintf(auto_dir, sizeof auto_dir, "%s", path("auto"));
    snprintf(key, sizeof key, "%s/key.pem", auto_dir);
    snprintf(cert, sizeof cert, "%s/cert.pem", auto_dir);
    assert_int_equal(tls_server_context_auto(auto_dir, 0, (struct tls_files){0}, &c, &e),
                     ERR_CONFIG);
    assert_int_equal(tls_server_context_auto(auto_dir, 1, (struct tls_files){0}, &c, &e), 0);
    assert_int_equal(stat(key, &first), 0);
    assert_int_equal(first.st_mode & 0777, 0600);
    tls_context_free(c);
    assert_int_equal(tls_server_context_auto(auto_dir, 1, (struct tls_files){0}, &c, &e), 0);
    assert_int_equal(stat(key, &second), 0);
    assert_int_equal(first.st_ino, second.st_ino);
    tls_context_free(c);

    struct tls_files sf = {.cert = cert, .key = key}, cf = {.trusted_ca = cert};
    struct wire w;
    connect_ends(&w, &sf, &cf, "localhost");
    assert_true(tls_conn_ready(w.client.conn));
    wire_deinit(&w);
}

static void garbage_is_an_error_with_words(void **state)
{
    struct tls_files sf = server_files(), cf = client_files();
    struct wire w;

    connect_ends(&w, &sf, &cf, "store.example");
    tls_conn_free(w.server.conn);
    w.server.conn = tls_conn_new(w.server.context, NULL);
    assert_true(tls_conn_feed(w.server.conn, SLICE_LIT("GET / HTTP/1.1\r\n\r\n"), &w.server.plain,
                              &w.server.e) < 0);
    assert_non_null(strstr(w.server.e.msg, "http request"));
    wire_deinit(&w);
}

/* Secret 1 is retired, and 2 and 3 are accepted. */
static bool secret_of(void *family, uint32_t number, uint8_t ret[TLS_SHARED_KEY_BYTES])
{
    memset(ret, *(const char *)family, TLS_SHARED_KEY_BYTES);
    ret[0] = (uint8_t)number;
    return number == 2 || number == 3;
}

static bool any_secret_of(void *family, uint32_t number, uint8_t ret[TLS_SHARED_KEY_BYTES])
{
    (void)secret_of(family, number, ret);
    return true;
}

enum credential {
    SHARED_KEY,
    NEXT_KEY,
    RETIRED_KEY,
    OTHER_KEY,
    OTHER_NEXT_KEY,
    OTHER_CERTIFICATE,
    NO_CERTIFICATE
};

/* An end without the shared key accepts any peer, so that only the other end can refuse. */
static void open_end(struct end *x, enum credential credential, bool server)
{
    static char ours = 'a', theirs = 'b';
    static const struct tls_shared_keys keys[] = {[SHARED_KEY] = {2, secret_of, &ours},
                                                  [NEXT_KEY] = {3, secret_of, &ours},
                                                  [RETIRED_KEY] = {1, any_secret_of, &ours},
                                                  [OTHER_KEY] = {2, secret_of, &theirs},
                                                  [OTHER_NEXT_KEY] = {3, secret_of, &theirs}};
    struct tls_files f = credential == OTHER_CERTIFICATE ? server_files() : (struct tls_files){0};

    f.skip_verify = !server;
    if (credential < ARRAY_LEN(keys))
        assert_int_equal(tls_shared_key_context(&keys[credential], server, &x->context, NULL), 0);
    else
        assert_int_equal((server ? tls_server_context : tls_client_context)(&f, &x->context, NULL),
                         0);
    if (credential == OTHER_KEY || credential == OTHER_NEXT_KEY)
        SSL_CTX_set_verify(x->context->ctx, SSL_VERIFY_NONE, NULL);
    x->conn = tls_conn_new(x->context, server ? NULL : "any.example");
    buf_init(&x->plain, 1U << 20);
    assert_int_equal(tls_conn_write(x->conn, SLICE_LIT("hello")), 0);
}

/* TLS 1.3 has no server without a certificate. */
static void a_shared_key_admits_only_its_holders(void **state)
{
    static const struct {
        enum credential server, client;
    } cases[] = {{SHARED_KEY, SHARED_KEY},        {SHARED_KEY, OTHER_KEY},
                 {SHARED_KEY, OTHER_CERTIFICATE}, {SHARED_KEY, NO_CERTIFICATE},
                 {OTHER_KEY, SHARED_KEY},         {OTHER_CERTIFICATE, SHARED_KEY},
                 {SHARED_KEY, NEXT_KEY},          {SHARED_KEY, RETIRED_KEY},
                 {RETIRED_KEY, SHARED_KEY},       {SHARED_KEY, OTHER_NEXT_KEY}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *passed =
            cases[i].server == SHARED_KEY && cases[i].client <= NEXT_KEY ? "hello" : "";
        struct wire w = {0};
        open_end(&w.server, cases[i].server, true);
        open_end(&w.client, cases[i].client, false);
        run(&w, 100000);
        const struct end *holder = cases[i].server == SHARED_KEY ? &w.server : &w.client;
        if ((holder->r < 0) != !passed[0] || !slice_eq_str(buf_slice(&w.server.plain), passed) ||
            !slice_eq_str(buf_slice(&w.client.plain), passed))
            fail_msg("case %zu: %s", i, holder->e.msg);
        wire_deinit(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bytes_pass_both_ways),
        cmocka_unit_test(large_writes_pass_in_any_pieces),
        cmocka_unit_test(writes_before_the_handshake_wait),
        cmocka_unit_test(close_notify_ends_in_order),
        cmocka_unit_test(client_checks_the_servers_name_and_signer),
        cmocka_unit_test(server_checks_client_certificates),
        cmocka_unit_test(client_checks_for_allowed_names_too),
        cmocka_unit_test(a_pinned_key_needs_no_other_check),
        cmocka_unit_test(a_context_is_only_for_its_own_settings),
        cmocka_unit_test(a_certificate_says_where_it_may_be_used),
        cmocka_unit_test(versions_and_ciphers_are_what_was_asked_for),
        cmocka_unit_test(an_unknown_cipher_is_named),
        cmocka_unit_test(configuration_errors_name_the_file),
        cmocka_unit_test(reload_takes_new_files_and_keeps_old_on_error),
        cmocka_unit_test(only_an_expired_certificate_with_unchanged_files_awaits_renewal),
        cmocka_unit_test(the_servers_chain_is_sent_whole),
        cmocka_unit_test(auto_tls_makes_a_certificate_once),
        cmocka_unit_test(garbage_is_an_error_with_words),
        cmocka_unit_test(a_shared_key_admits_only_its_holders),
    };

    return cmocka_run_group_tests(tests, setup, tls_test_dir_remove);
}
