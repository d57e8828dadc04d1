#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <sys/stat.h>

#include "vault/server/conf.h"
#include "vault/server/listener.h"

static struct server_conf conf;
static struct err err;

static int parse(const char *text)
{
    server_conf_deinit(&conf);
    server_conf_init(&conf);
    err = (struct err){0};
    return server_conf_parse(&conf, "vault.hcl", slice_str(text), &err);
}

static const char *warning(size_t i)
{
    const struct json *w = conf.warnings->first;

    for (; w && i; i--)
        w = w->next;
    return w ? (const char *)arena_dup(&conf.arena, w->text.p, w->text.n) : "";
}

static void a_whole_file_is_read(void **state)
{
    static const char text[] = "storage \"file\" { path = \"/var/lib/vault\" }\n"
                               "listener \"tcp\" {\n"
                               "  address = \"10.0.0.1:8300\"\n"
                               "  tls_cert_file = \"c.pem\"\n"
                               "  tls_key_file = \"k.pem\"\n"
                               "  tls_client_ca_file = \"ca.pem\"\n"
                               "  tls_require_and_verify_client_cert = \"true\"\n"
                               "  tls_min_version = \"tls13\"\n"
                               "  max_request_size = 1024\n"
                               "  max_json_depth = 9\n"
                               "  max_json_string_value_length = 8\n"
                               "  max_json_object_entry_count = 7\n"
                               "  max_json_array_element_count = 6\n"
                               "  telemetry { unauthenticated_metrics_access = true }\n"
                               "}\n"
                               "listener \"tcp\" { tls_disable = 1 }\n"
                               "default_lease_ttl = \"10h\"\n"
                               "max_lease_ttl = 72000\n"
                               "ui = true\n"
                               "log_level = \"debug\"\n"
                               "api_addr = \"https://v:8200\"\n"
                               "raw_storage_endpoint = true\n";

    assert_int_equal(parse(text), 0);
    assert_int_equal(server_conf_check(&conf, &err), 0);
    assert_string_equal(conf.storage_type, "file");
    assert_string_equal(conf.storage_path, "/var/lib/vault");
    assert_int_equal(conf.nlisteners, 2);
    const struct listener_conf *l = &conf.listeners[0];
    assert_string_equal(l->host, "10.0.0.1");
    assert_int_equal(l->port, 8300);
    assert_string_equal(l->cert, "c.pem");
    assert_string_equal(l->client_ca, "ca.pem");
    assert_true(l->tls_require_client_cert && l->tls13_only && l->metrics_anon && !l->tls_disable);
    assert_int_equal(l->body_max, 1024);
    assert_int_equal(l->json.depth, 9);
    assert_int_equal(l->json.string_bytes, 8);
    assert_int_equal(l->json.entries, 7);
    assert_int_equal(l->json.elements, 6);
    assert_string_equal(conf.listeners[1].host, "127.0.0.1");
    assert_int_equal(conf.listeners[1].port, 8200);
    assert_true(conf.listeners[1].tls_disable);
    assert_int_equal(conf.default_ttl_s, 36000);
    assert_int_equal(conf.max_ttl_s, 72000);
    assert_true(conf.ui && conf.raw_endpoint);
    assert_string_equal(conf.log_level, "debug");
    assert_int_equal(conf.warnings->n, 0);
    assert_int_equal(json_get_i64(conf.sanitized, "max_lease_ttl", 0), 72000);
}

static void json_says_the_same(void **state)
{
    assert_int_equal(parse("{\"storage\":{\"inmem\":{}},\"listener\":[{\"tcp\":{\"address\":"
                           "\"[::1]:1\",\"tls_disable\":true}},{\"tcp\":[{\"tls_disable\":1},"
                           "{\"tls_disable\":\"1\"}]}]}"),
                     0);
    assert_int_equal(conf.nlisteners, 3);
    assert_string_equal(conf.listeners[0].host, "::1");
    assert_int_equal(conf.listeners[0].port, 1);
    assert_string_equal(conf.storage_type, "inmem");
    assert_null(conf.storage_path);
}

static void later_files_win_and_listeners_gather(void **state)
{
    assert_int_equal(parse("storage \"file\" { path = \"a\" }\nlog_level = \"warn\"\n"
                           "listener \"tcp\" { tls_disable = true }"),
                     0);
    assert_int_equal(server_conf_parse(&conf, "more.hcl",
                                       SLICE_LIT("backend \"raft\" { path = \"b\" }\n"
                                                 "log_level = \"info\"\n"
                                                 "listener \"tcp\" { tls_disable = true }"),
                                       &err),
                     0);
    assert_string_equal(conf.storage_type, "raft");
    assert_string_equal(conf.storage_path, "b");
    assert_string_equal(conf.log_level, "info");
    assert_int_equal(conf.nlisteners, 2);
}

static void addresses_have_hosts_and_ports(void **state)
{
    static const struct {
        const char *address, *host; /* host NULL: refused */
        uint16_t port;
    } cases[] = {
        {"127.0.0.1:8200", "127.0.0.1", 8200},
        {"[::1]:8200", "::1", 8200},
        {"[::1]", "::1", 8200},
        {":8300", "", 8300},
        {"0.0.0.0", "0.0.0.0", 8200},
        {"localhost:0", "localhost", 0},
        {"::1", NULL, 0},
        {"::1:8200", NULL, 0},
        {"a:", NULL, 0},
        {"a:65536", NULL, 0},
        {"a:-1", NULL, 0},
        {"a:http", NULL, 0},
        {"a: 80", NULL, 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *text = xasprintf(
            "listener \"tcp\" { tls_disable = true\n address = \"%s\" }", cases[i].address);
        int r = parse(text);
        if (r != (cases[i].host ? 0 : ERR_CONFIG))
            fail_msg("%s: %d", cases[i].address, r);
        if (!cases[i].host)
            continue;
        assert_string_equal(conf.listeners[0].host, cases[i].host);
        assert_int_equal(conf.listeners[0].port, cases[i].port);
    }
}

static void mistakes_are_told_with_file_line_and_key(void **state)
{
    static const struct {
        const char *text, *error;
    } cases[] = {
        {"ui = true\nui = maybe", "vault.hcl: line 2, column 6"},
        {"\nui = \"maybe\"", "vault.hcl: line 2: ui: expected true or false"},
        {"default_lease_ttl = \"soon\"", "vault.hcl: line 1: default_lease_ttl: expected seconds"},
        {"max_lease_ttl = []", "vault.hcl: line 1: max_lease_ttl: expected seconds"},
        {"log_level = {}", "vault.hcl: line 1: log_level: expected a string"},
        {"storage \"consul\" {}", "vault.hcl: line 1: consul: expected storage \"file\""},
        {"\nstorage \"file\" {}", "vault.hcl: line 2: storage \"file\" needs a path"},
        {"storage \"file\" { path = 7 }", "storage \"file\" needs a path"},
        {"storage = \"file\"", "vault.hcl: line 1: storage: expected a block with a type"},
        {"storage {}", "vault.hcl: line 1: storage: expected a block with a type"},
        {"listener \"unix\" {}", "vault.hcl: line 1: unix: expected an address"},
        {"listener \"udp\" {}", "udp: expected a listener of type tcp or unix"},
        {"listener \"unix\" {\naddress = \"s\"\nsocket_mode = \"rw\"\n}", "expected an octal mode"},
        {"listener = []\nlistener = 5", "vault.hcl: line 2: listener: expected a block"},
        {"listener \"tcp\" {\n address = 8200 }",
         "vault.hcl: line 2: address: expected an address"},
        {"listener \"tcp\" {\n tls_cert_file = \"c\" }",
         "tls_cert_file and tls_key_file are needed"},
        {"listener \"tcp\" = 5", "expected"},
        {"listener \"tcp\" {\n x_forwarded_for_authorized_addrs = [\"10.0.0.0/33\"] }",
         "vault.hcl: line 2: x_forwarded_for_authorized_addrs: expected addresses or networks"},
        {"listener \"tcp\" { x_forwarded_for_hop_skips = -1 }", "expected 0 or more"},
        {"listener \"tcp\" { custom_response_headers = 5 }", "expected a block of statuses"},
        {"listener \"tcp\" { custom_response_headers { \"6xx\" = {} } }", "6xx: expected a status"},
        {"listener \"tcp\" { custom_response_headers { \"404\" = { \"X\" = 7 } } }",
         "X: expected a string or a list of strings"},
        {"user_lockout \"github\" {}", "vault.hcl: line 1: github: expected user_lockout \"all\""},
        {"user_lockout \"all\" { lockout_threshold = -1 }", "all: expected numbers and times that"},
        {"listener \"tcp\" {", "vault.hcl: line 1"},
        {"{\"ui\":}", "vault.hcl: line 1"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_true(parse(cases[i].text) < 0);
        if (!strstr(err.msg, cases[i].error))
            fail_msg("%s: said '%s', not '%s'", cases[i].text, err.msg, cases[i].error);
    }
}

static void what_no_new_store_is_made_with_is_told_apart(void **state)
{
    static const struct {
        const char *text, *said; /* NULL: no such thing */
    } cases[] = {
        {"seal \"gcpckms\" {}",
         "vault.hcl: line 1: seal \"gcpckms\": this type of seal is not supported"},
        {"seal \"gcpckms\" { disabled = true }", NULL},
        {"seal \"shamir\" {}\nha_storage \"x\" {}", NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(parse(cases[i].text), 0);
        assert_int_equal(!conf.unserved, !cases[i].said);
        if (!cases[i].said)
            continue;
        assert_non_null(strstr(conf.unserved, cases[i].said));
        assert_string_equal(conf.unserved, warning(0));
    }
}

static void what_connections_begin_with_is_taken(void **state)
{
#define LISTENER(text) "storage \"inmem\" {}\nlistener \"tcp\" {\n tls_disable = true\n" text " }"
    static const struct {
        const char *text;
        bool tls12_only, tls13_only;
        const char *error; /* NULL: none */
    } cases[] = {
        {LISTENER(""), false, false, NULL},
        {LISTENER("tls_min_version = \"tls12\""), false, false, NULL},
        {LISTENER("tls_min_version = \"tls13\""), false, true, NULL},
        {LISTENER("tls_max_version = \"tls12\""), true, false, NULL},
        {LISTENER("tls_min_version = \"tls10\"\ntls_max_version = \"tls11\""), true, false, NULL},
        {LISTENER("tls_min_version = \"tls13\"\ntls_max_version = \"tls12\""), false, false,
         "line 5: tls_max_version: expected no older version"},
        {LISTENER("proxy_protocol_behavior = \"use_always\""), false, false, NULL},
        {LISTENER("proxy_protocol_behavior = \"always\""), false, false, "expected \"use_always\""},
        {LISTENER("proxy_protocol_behavior = \"allow_authorized\""), false, false,
         "expected proxy_protocol_authorized_addrs beside it"},
        {LISTENER("tls_max_version = \"1.2\""), false, false,
         "line 4: tls_max_version: expected \"tls12\" or \"tls13\""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int r = parse(cases[i].text);
        if (cases[i].error && (r == 0 || !strstr(err.msg, cases[i].error)))
            fail_msg("%s: %d, %s", cases[i].text, r, err.msg);
        if (cases[i].error)
            continue;
        assert_int_equal(r, 0);
        assert_int_equal(conf.listeners[0].tls12_only, cases[i].tls12_only);
        assert_int_equal(conf.listeners[0].tls13_only, cases[i].tls13_only);
    }
    assert_int_equal(parse(LISTENER("proxy_protocol_behavior = \"deny_unauthorized\"\n"
                                    "proxy_protocol_authorized_addrs = \"10.0.0.0/8,192.0.2.1\"")),
                     0);
    assert_int_equal(listener_proxied(&conf.listeners[0], "10.9.9.9"), IO_PROXIED);
    assert_int_equal(listener_proxied(&conf.listeners[0], "192.0.2.1"), IO_PROXIED);
    assert_int_equal(listener_proxied(&conf.listeners[0], "192.0.2.2"), IO_REFUSED);
    assert_int_equal(parse(LISTENER("tls_cipher_suites = \"A, B\"")), 0);
    assert_string_equal(conf.listeners[0].ciphers[0], "A");
    assert_string_equal(conf.listeners[0].ciphers[1], "B");
    assert_null(conf.listeners[0].ciphers[2]);
}

static void what_has_no_effect_is_warned_of(void **state)
{
    assert_int_equal(parse("ha_storage \"x\" {}\n\nlisteners = 1\n"
                           "listener \"tcp\" {\n tls_disable = true\n require_request_header = 1\n"
                           " colour = \"red\" }\n"
                           "telemetry { disable_hostname = true\n statsd_address = \"x\" }\n"
                           "storage \"file\" { path = \"x\" redirect_addr = \"x\" }\n"),
                     0);
    assert_string_equal(warning(0), "vault.hcl: line 1: ha_storage has no effect here");
    assert_string_equal(warning(1), "vault.hcl: line 3: unknown key 'listeners'");
    assert_string_equal(warning(2), "vault.hcl: line 6: require_request_header has no effect here");
    assert_string_equal(warning(3), "vault.hcl: line 7: unknown key 'colour'");
    assert_string_equal(warning(4), "vault.hcl: line 9: statsd_address has no effect here");
    assert_string_equal(warning(5), "vault.hcl: line 10: redirect_addr has no effect here");
    assert_int_equal(conf.warnings->n, 6);
}

static void a_guard_is_taken_or_refused(void **state)
{
    const struct http_timeouts timeouts = {86400 * NS_PER_S, 500 * NS_PER_MS, 7 * NS_PER_S, 0};

    assert_int_equal(parse(LISTENER("http_idle_timeout = \"1d\" http_read_timeout = 7 "
                                    "http_read_header_timeout = \"500ms\" "
                                    "http_write_timeout = \"0\"")),
                     0);
    assert_memory_equal(&conf.listeners[0].timeouts, &timeouts, sizeof timeouts);
    assert_int_equal(parse(LISTENER("http_idle_timeout = \"x\"")), ERR_CONFIG);
    assert_int_equal(parse("audit \"file\" \"log\" { options { file_path = \"x\" } }"), 0);
    assert_non_null(conf.audit_warning);
}

static void an_hsm_stops_only_new_storage(void **state)
{
    static const struct {
        const char *text;
        bool stops;
    } cases[] = {
        {"hsm \"pkcs11\" {}", true}, {"kms \"gcpckms\" {}", true}, {"entropy \"seal\" {}", false}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(parse("storage \"inmem\" {}\nlistener \"tcp\" { tls_disable = true }"), 0);
        assert_int_equal(server_conf_parse(&conf, "more.hcl", slice_str(cases[i].text), &err), 0);
        assert_int_equal(server_conf_check(&conf, &err), 0);
        assert_non_null(strstr(warning(0), "has no effect"));
        assert_int_equal(conf.unserved != NULL, cases[i].stops);
    }
}

static void clients_do_not_get_the_certificate_of_their_proxy(void **state)
{
    struct http_request http = {.headers = {{slice_str("x-cert"), slice_str("client")}}};
    struct request rq = {.http = &http};
    struct peer peer = {.cert_der = slice_str("proxy")};

    assert_int_equal(parse(LISTENER("x_forwarded_for_client_cert_header = \"X-Cert\"")), 0);
    assert_non_null(strstr(warning(0), "cannot log in by certificate"));
    for (; http.nheaders < 2; http.nheaders++) {
        assert_int_equal(listener_client(&conf.listeners[0], &rq, &peer), 0);
        assert_true(slice_eq_str(peer.cert_der, http.nheaders ? "" : "proxy"));
    }
}

static void what_must_be_there_is_asked_for(void **state)
{
    static const struct {
        const char *text, *error;
    } cases[] = {
        {"listener \"tcp\" { tls_disable = true }", "no storage"},
        {"storage \"inmem\" {}", "no listener"},
        {"storage \"inmem\" {}\nlistener \"tcp\" { tls_disable = true }\ndefault_lease_ttl = -1",
         "not be negative"},
        {"storage \"inmem\" {}\nlistener \"tcp\" { tls_disable = true }\nmax_lease_ttl = \"-1h\"",
         "not be negative"},
        {"storage \"inmem\" {}\nlistener \"tcp\" { tls_disable = true }\nmax_lease_ttl = \"1h\"",
         "not above the maximum"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(parse(cases[i].text), 0);
        assert_int_equal(server_conf_check(&conf, &err), ERR_CONFIG);
        assert_non_null(strstr(err.msg, cases[i].error));
    }
}

static void what_is_said_of_one_method_goes_before_all(void **state)
{
    assert_int_equal(
        parse("user_lockout \"approle\" { lockout_threshold = 9 }\n"
              "user_lockout \"all\" { lockout_duration = \"1h\" disable_lockout = true }"),
        0);
    const struct lockout_rules *one = &conf.lockout[LOCKOUT_APPROLE];
    const struct lockout_rules *other = &conf.lockout[LOCKOUT_USERPASS];
    assert_int_equal(one->threshold, 9);
    assert_int_equal(other->threshold, LOCKOUT_THRESHOLD);
    assert_int_equal(one->duration_s, 3600);
    assert_int_equal(other->duration_s, 3600);
    assert_true(one->disabled && other->disabled);
    assert_int_equal(server_conf_parse(&conf, "later.hcl",
                                       SLICE_LIT("user_lockout \"all\" { lockout_threshold = 3 }"),
                                       &err),
                     0);
    assert_int_equal(one->threshold, 9);
    assert_int_equal(other->threshold, 3);
    assert_false(one->disabled);
}

static void a_log_file_without_name_or_age_is_as_if_unsaid(void **state)
{
    assert_int_equal(parse("storage \"inmem\" {}\nlistener \"tcp\" { tls_disable = true }\n"
                           "log_file = \"\"\nlog_rotate_duration = 0"),
                     0);
    assert_int_equal(server_conf_check(&conf, &err), 0);
    assert_null(conf.log_file.path);
    assert_int_equal(conf.log_file.age_s, LOG_FILE_AGE_S);
}

static void headers_of_answers_have_a_bound(void **state)
{
    cleanup_buf struct buf b;

    buf_init(&b, 1 << 20);
    buf_append_str(&b,
                   "listener \"tcp\" { tls_disable = true\n custom_response_headers { \"200\" = {");
    for (int i = 0; i <= CONF_HEADERS_MAX; i++)
        buf_printf(&b, "\"X%d\" = \"y\"\n", i);
    buf_append_str(&b, "} } }");
    assert_int_equal(parse(buf_cstr(&b)), ERR_CONFIG);
    assert_non_null(strstr(err.msg, "more than 16 headers"));
}

static void listeners_have_a_bound(void **state)
{
    cleanup_buf struct buf b;

    buf_init(&b, 1 << 20);
    for (int i = 0; i <= CONF_LISTENERS_MAX; i++)
        assert_int_equal(buf_printf(&b, "listener \"tcp\" { tls_disable = true }\n"), 0);
    buf_append_byte(&b, 0);
    assert_int_equal(parse((const char *)b.p), ERR_CONFIG);
    assert_non_null(strstr(err.msg, "more than 16 listeners"));
}

static void put_file(const char *dir, const char *name, const char *text)
{
    cleanup_free char *path = xasprintf("%s/%s", dir, name);
    cleanup_close int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
}

static void a_directorys_files_are_read_in_the_order_of_names(void **state)
{
    char dir[] = "/tmp/test_conf_XXXXXX";
    static const char *const names[] = {"b.hcl", "a.json", "c.txt"};

    assert_non_null(mkdtemp(dir));
    put_file(dir, "b.hcl", "log_level = \"second\"\n");
    put_file(dir, "a.json", "{\"log_level\": \"first\", \"ui\": true}");
    put_file(dir, "c.txt", "log_level = \"not read\"");
    parse("");
    assert_int_equal(server_conf_read(&conf, dir, &err), 0);
    assert_string_equal(conf.log_level, "second");
    assert_true(conf.ui);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        cleanup_free char *path = xasprintf("%s/%s", dir, names[i]);
        unlink(path);
    }
    rmdir(dir);
    assert_int_equal(server_conf_read(&conf, dir, &err), -ENOENT);
    assert_non_null(strstr(err.msg, dir));
}

static int teardown(void **state)
{
    server_conf_deinit(&conf);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_whole_file_is_read),
        cmocka_unit_test(json_says_the_same),
        cmocka_unit_test(later_files_win_and_listeners_gather),
        cmocka_unit_test(addresses_have_hosts_and_ports),
        cmocka_unit_test(mistakes_are_told_with_file_line_and_key),
        cmocka_unit_test(what_no_new_store_is_made_with_is_told_apart),
        cmocka_unit_test(what_connections_begin_with_is_taken),
        cmocka_unit_test(what_has_no_effect_is_warned_of),
        cmocka_unit_test(a_guard_is_taken_or_refused),
        cmocka_unit_test(an_hsm_stops_only_new_storage),
        cmocka_unit_test(clients_do_not_get_the_certificate_of_their_proxy),
        cmocka_unit_test(what_must_be_there_is_asked_for),
        cmocka_unit_test(what_is_said_of_one_method_goes_before_all),
        cmocka_unit_test(a_log_file_without_name_or_age_is_as_if_unsaid),
        cmocka_unit_test(headers_of_answers_have_a_bound),
        cmocka_unit_test(listeners_have_a_bound),
        cmocka_unit_test(a_directorys_files_are_read_in_the_order_of_names),
    };

    return cmocka_run_group_tests(tests, NULL, teardown);
}
