/* The rules of roles, one row each. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/util.h"
#include "vault/engine/pki/pki_decide.h"

#define BARE   1
#define SUB    2
#define GLOB   4
#define ANY    8
#define LOOSE  16 /* enforce_hostnames off */
#define NOWILD 32
#define LOCAL  64
#define TOKEN  128

static void names_follow_the_roles_switches(void **state)
{
    static const struct {
        unsigned flags;
        const char *domain, *name;
        bool allowed;
    } cases[] = {
        {0, "example.com", "example.com", false},
        {BARE, "example.com", "example.com", true},
        {BARE, "example.com", "EXAMPLE.com", true},
        {BARE, "example.com", "a.example.com", false},
        {BARE, "example.com", "ann@example.com", true},
        {BARE, "ann@example.com", "ann@example.com", true},
        {SUB, "example.com", "example.com", false},
        {SUB, "example.com", "a.example.com", true},
        {SUB, "example.com", "a.b.EXAMPLE.com", true},
        {SUB, "example.com", "evilexample.com", false},
        {SUB, "example.com", "a.example.com.evil.org", false},
        {SUB, "example.com", "*.example.com", true},
        {SUB, "example.com", "*.a.example.com", true},
        {SUB, "example.com", "b*z.example.com", true},
        {SUB | NOWILD, "example.com", "*.example.com", false},
        {ANY | NOWILD, "", "*.example.com", false},
        {SUB, "example.com", "a.*.example.com", false},
        {SUB, "example.com", "*.*.example.com", false},
        {SUB, "example.com", "**.example.com", false},
        {SUB, "example.com", "ann@a.example.com", true},
        {SUB, "example.com", "ann@*.example.com", false},
        {SUB, "example.com", "a@b@example.com", false},
        {SUB, "example.com", "-a.example.com", false},
        {SUB | LOOSE, "example.com", "-a.example.com", true},
        {SUB, "example.com", "a_b.example.com", false},
        {SUB, "example.com", ".example.com", false},
        {GLOB, "*.example.com", "a.example.com", true},
        {GLOB, "web-*.example.com", "web-7.example.com", true},
        {GLOB, "web-*.example.com", "db-7.example.com", false},
        {GLOB, "example.com", "example.com", false},
        {ANY, "", "anything.at.all", true},
        {ANY, "", "not a host", false},
        {ANY | LOOSE, "", "not a host", true},
        {LOCAL, "", "localhost", true},
        {LOCAL, "", "localdomain", true},
        {LOCAL, "", "ann@localhost", true},
        {LOCAL, "", "a.localhost", false},
        {LOCAL | SUB, "", "a.localhost", true},
        {0, "", "localhost", false},
        {TOKEN, "", "ann", true},
        {TOKEN, "", "bob", false},
        {TOKEN | SUB, "", "host.ann", true},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        unsigned f = cases[i].flags;
        struct slice domain = slice_str(cases[i].domain);
        struct pki_role r = {
            .allow_bare_domains = f & BARE,
            .allow_subdomains = f & SUB,
            .allow_glob_domains = f & GLOB,
            .allow_any_name = f & ANY,
            .enforce_hostnames = !(f & LOOSE),
            .allow_wildcard_certificates = !(f & NOWILD),
            .allow_localhost = f & LOCAL,
            .allow_token_displayname = f & TOKEN,
            .allowed_domains = {&domain, 1},
        };

        if (pki_name_allowed(&r, SLICE_LIT("ann"), slice_str(cases[i].name)) != cases[i].allowed)
            fail_msg("domain %s, flags %u: %s", cases[i].domain, f, cases[i].name);
    }
}

static void zero_bytes_are_in_no_name(void **state)
{
    struct pki_role r = {.allow_any_name = true, .allow_wildcard_certificates = true};

    assert_false(pki_name_allowed(&r, SLICE_EMPTY, slice_of("good.com\0.evil.org", 18)));
}

static void common_name_is_of_the_kinds_allowed(void **state)
{
    struct slice email = SLICE_LIT("email"), disabled = SLICE_LIT("disabled");
    struct pki_role r = {.allow_any_name = true, .cn_validations = {&email, 1}};

    assert_true(pki_cn_allowed(&r, SLICE_EMPTY, SLICE_LIT("ann@example.com")));
    assert_false(pki_cn_allowed(&r, SLICE_EMPTY, SLICE_LIT("example.com")));
    r = (struct pki_role){.cn_validations = {&disabled, 1}};
    assert_true(pki_cn_allowed(&r, SLICE_EMPTY, SLICE_LIT("Anything & all")));
}

static void globs_match_as_a_whole(void **state)
{
    static const struct {
        const char *pattern, *text;
        bool match;
    } cases[] = {
        {"*", "", true},        {"*", "abc", true},       {"a*c", "abbbc", true},
        {"a*c", "abcd", false}, {"a*b*c", "axbyc", true}, {"a*b*c", "acb", false},
        {"", "", true},         {"", "a", false},         {"a", "a", true},
        {"**", "x", true},      {"*b", "aabab", true},    {"a**", "a", true},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (text_glob(slice_str(cases[i].pattern), slice_str(cases[i].text)) != cases[i].match)
            fail_msg("%s against %s", cases[i].pattern, cases[i].text);
}

static void other_names_go_by_oid_and_glob(void **state)
{
    struct slice rules[] = {SLICE_LIT("1.3.6.1.4.1.311.20.2.3;utf8:*@example.com")};
    struct pki_role r = {.allowed_other_sans = {rules, 1}};
    struct x509_other_san san;

    assert_int_equal(
        pki_other_san_parse(SLICE_LIT("1.3.6.1.4.1.311.20.2.3;UTF-8:ann@example.com"), &san), 0);
    assert_int_equal(pki_other_san_allowed(&r, &san), PKI_OTHER_OK);
    san.value = SLICE_LIT("ann@evil.org");
    assert_int_equal(pki_other_san_allowed(&r, &san), PKI_OTHER_BAD_VALUE);
    san.oid = SLICE_LIT("1.2.3");
    assert_int_equal(pki_other_san_allowed(&r, &san), PKI_OTHER_BAD_OID);
    assert_int_equal(pki_other_san_parse(SLICE_LIT("1.2.3;IA5:x"), &san), -EINVAL);
    assert_int_equal(pki_other_san_parse(SLICE_LIT("1.2.x;UTF8:x"), &san), -EINVAL);
    assert_int_equal(pki_other_san_parse(SLICE_LIT("UTF8:x"), &san), -EINVAL);
}

static void usages_have_short_and_long_names(void **state)
{
    struct slice names[] = {SLICE_LIT("digitalsignature"), SLICE_LIT("KeyUsageCertSign"),
                            SLICE_LIT("Nonsense")};

    assert_int_equal(pki_key_usage(&(struct slice_list){names, 3}), 1 | X509_USAGE_CERT_SIGN);
    assert_string_equal(pki_ext_key_usage(SLICE_LIT("serverauth")), "1.3.6.1.5.5.7.3.1");
    assert_string_equal(pki_ext_key_usage(SLICE_LIT("ExtKeyUsageOCSPSigning")),
                        "1.3.6.1.5.5.7.3.9");
    assert_null(pki_ext_key_usage(SLICE_LIT("Nonsense")));
}

struct times {
    int64_t role_ttl, role_max, ask;
    const char *role_end, *ask_end;
    enum pki_leaf leaf;
    int64_t end; /* -1: refused */
    bool warned;
};

static void validity_is_bounded_by_role_mount_and_issuer(void **state)
{
    /* now 1000, mount: 100 by default, 500 at most; the issuer ends at 1400 */
    static const struct times cases[] = {
        {0, 0, 0, "", "", 0, 1100, false},
        {200, 0, 0, "", "", 0, 1200, false},
        {200, 0, 50, "", "", 0, 1050, false},
        {0, 300, 350, "", "", 0, 1300, true},
        {0, 0, 450, "", "", PKI_LEAF_ERR, -1, false},
        {0, 0, 450, "", "", PKI_LEAF_TRUNCATE, 1400, false},
        {0, 0, 450, "", "", PKI_LEAF_PERMIT, 1450, false},
        {0, 0, 900, "", "", PKI_LEAF_PERMIT, 1500, true},
        {0, 0, INT64_MAX, "", "", PKI_LEAF_PERMIT, 1500, true},
        {0, 0, -5, "", "", PKI_LEAF_PERMIT, -1, false},
        {0, 0, 0, "", "1970-01-01T00:20:00Z", 0, 1200, false},
        {0, 0, 0, "1970-01-01T00:18:20Z", "1970-01-01T00:20:00Z", 0, 1100, false},
        {0, 0, 50, "", "1970-01-01T00:20:00Z", 0, -1, false},
        {0, 0, 0, "", "tomorrow", 0, -1, false},
        {0, 0, 0, "", "1969-12-31T23:59:59Z", 0, -1, false},
        {0, 0, 0, "9999-12-31T23:59:59-01:00", "", PKI_LEAF_PERMIT, -1, false},
        {0, 0, 0, "", "9999-12-31T23:59:59Z", PKI_LEAF_PERMIT, 1500, true},
        {0, 300, 0, "", "1970-01-01T00:21:40Z", PKI_LEAF_PERMIT, 1300, false},
        {0, 300, 0, "", "1970-01-01T00:21:41Z", PKI_LEAF_PERMIT, 1300, true},
        {0, 300, 0, "9999-12-31T23:59:59Z", "", PKI_LEAF_PERMIT, 253402300799, false},
    };
    struct arena a;

    arena_init(&a, 1 << 16);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct times *c = &cases[i];
        struct pki_role role = {.ttl = c->role_ttl,
                                .max_ttl = c->role_max,
                                .not_after = slice_str(c->role_end),
                                .not_before_duration = 30};
        struct pki_ask ask = {.ttl_s = c->ask, .not_after = slice_str(c->ask_end)};
        struct pki_bounds b = {1000, 100, 500, true, 1400, c->leaf};
        struct x509_cert cert = {0};
        struct slice warning;
        struct err e = {0};
        int r = pki_decide_times(&a, &role, &ask, &b, &cert, &warning, &e);

        if (r != (c->end < 0 ? -EINVAL : 0) || (r == 0 && cert.not_after_s != c->end) ||
            (r == 0 && (warning.n > 0) != c->warned))
            fail_msg("case %zu: %d, %" PRId64 ", %s", i, r, cert.not_after_s, e.msg);
        if (r == 0)
            assert_int_equal(cert.not_before_s, 970);
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_follow_the_roles_switches),
        cmocka_unit_test(zero_bytes_are_in_no_name),
        cmocka_unit_test(common_name_is_of_the_kinds_allowed),
        cmocka_unit_test(globs_match_as_a_whole),
        cmocka_unit_test(other_names_go_by_oid_and_glob),
        cmocka_unit_test(usages_have_short_and_long_names),
        cmocka_unit_test(validity_is_bounded_by_role_mount_and_issuer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
