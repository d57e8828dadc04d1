/* DER, byte for byte; and OpenSSL reads back what was written. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <openssl/x509.h>

#include "base/hex.h"
#include "base/util.h"
#include "crypto/x509/cert.h"

static void expect(struct der *d, const char *hex)
{
    struct slice s = der_slice(d);
    char *got = xmalloc(2 * s.n + 1);

    assert_false(der_full(d));
    hex_encode(s.p, s.n, got);
    got[2 * s.n] = '\0';
    assert_string_equal(got, hex);
    free(got);
}

static void integers_are_minimal(void **state)
{
    static const struct {
        int64_t v;
        const char *hex;
    } cases[] = {
        {0, "020100"},         {1, "020101"},
        {127, "02017f"},       {128, "02020080"},
        {256, "02020100"},     {-1, "0201ff"},
        {-128, "020180"},      {-129, "0202ff7f"},
        {65535, "020300ffff"}, {1 << 30, "020440000000"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint8_t room[32];
        struct der d;

        der_init(&d, room, sizeof(room));
        der_i64(&d, cases[i].v);
        expect(&d, cases[i].hex);
    }
}

static void lengths_have_as_many_bytes_as_they_need(void **state)
{
    static const struct {
        size_t n;
        const char *header;
    } cases[] = {
        {0, "0400"}, {127, "047f"}, {128, "048180"}, {256, "04820100"}, {65536, "0483010000"}};
    uint8_t *zeros = xcalloc(1, 1 << 17), *room = xmalloc(1 << 18);

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct der d;

        der_init(&d, room, 1 << 18);
        der_tlv(&d, DER_OCTETS, slice_of(zeros, cases[i].n));
        d.end -= cases[i].n; /* the header alone */
        expect(&d, cases[i].header);
    }
    free(zeros);
    free(room);
}

static void object_identifiers_are_read_and_refused(void **state)
{
    static const struct {
        const char *text, *hex; /* hex NULL: refused */
    } cases[] = {
        {"1.2.840.10045.3.1.7", "06082a8648ce3d030107"},
        {"2.5.29.15", "0603551d0f"},
        {"2.999.3", "0603883703"},
        {"0.0", "060100"},
        {"", NULL},
        {"1", NULL},
        {"1.", NULL},
        {".1", NULL},
        {"1..2", NULL},
        {"1.2.", NULL},
        {"3.1", NULL},
        {"1.40", NULL},
        {"1.2.x", NULL},
        {"1.2.99999999999999999999", NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint8_t room[64];
        struct der d;

        der_init(&d, room, sizeof(room));
        assert_int_equal(der_oid(&d, slice_str(cases[i].text)), cases[i].hex ? 0 : -EINVAL);
        if (cases[i].hex)
            expect(&d, cases[i].hex);
    }
}

static void times_change_form_in_2050(void **state)
{
    static const struct {
        int64_t s;
        const char *text;
    } cases[] = {
        {1700000000, "\x17\x0d"
                     "231114221320Z"},
        {2524607999, "\x17\x0d"
                     "491231235959Z"},
        {2524608000, "\x18\x0f"
                     "20500101000000Z"},
        {253402300799, "\x18\x0f"
                       "99991231235959Z"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint8_t room[32];
        struct der d;

        der_init(&d, room, sizeof(room));
        der_time(&d, cases[i].s);
        assert_true(slice_eq_str(der_slice(&d), cases[i].text));
    }
}

static void named_bits_lose_trailing_zeros(void **state)
{
    static const struct {
        uint32_t v;
        const char *hex;
    } cases[] = {{0, "030100"},
                 {1, "03020780"},
                 {0x15, "030203a8"},
                 {0x60, "03020106"},
                 {0x100, "0303070080"}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint8_t room[16];
        struct der d;

        der_init(&d, room, sizeof(room));
        der_named_bits(&d, cases[i].v);
        expect(&d, cases[i].hex);
    }
}

static void no_room_is_noticed_not_overrun(void **state)
{
    uint8_t room[8] = {0xee, 0xee};
    struct der d;

    der_init(&d, room + 2, sizeof(room) - 2);
    der_tlv(&d, DER_OCTETS, SLICE_LIT("123456"));
    assert_true(der_full(&d));
    assert_int_equal(room[1], 0xee);
}

static int write_much(struct der *d, void *ctx)
{
    for (int i = 0; i < 10000; i++)
        der_i64(d, i);
    return 0;
}

static void room_grows_until_it_fits(void **state)
{
    struct slice out;
    struct arena a;

    arena_init(&a, 1 << 22);
    assert_int_equal(der_build(&a, write_much, NULL, &out), 0);
    assert_true(out.n > 30000);
    arena_deinit(&a);
    arena_init(&a, 1 << 13);
    assert_int_equal(der_build(&a, write_much, NULL, &out), -ENOMEM);
    arena_deinit(&a);
}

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

/* What OpenSSL says of a key's own encodings is the judge of ours. */
static void keys_are_written_as_openssl_writes_them(void **state)
{
    static const struct {
        enum pki_kind kind;
        int bits;
    } cases[] = {{PKI_EC, 224}, {PKI_EC, 256},   {PKI_EC, 384},
                 {PKI_EC, 521}, {PKI_RSA, 2048}, {PKI_ED25519, 0}};
    struct arena a;

    arena_init(&a, 1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        EVP_PKEY *key = pki_key_new(cases[i].kind, cases[i].bits);
        struct pki_public pub;
        struct slice der;
        unsigned char *p = NULL;
        int n;

        assert_non_null(key);
        assert_int_equal(pki_public(&a, key, &pub), 0);
        n = i2d_PUBKEY(key, &p);
        assert_true(slice_eq(pub.spki, slice_of(p, (size_t)n)));
        OPENSSL_free(p);
        for (int pkcs8 = 0; pkcs8 < 2; pkcs8++) {
            PKCS8_PRIV_KEY_INFO *info = EVP_PKEY2PKCS8(key);

            p = NULL;
            n = pkcs8 || cases[i].kind == PKI_ED25519 ? i2d_PKCS8_PRIV_KEY_INFO(info, &p)
                                                      : i2d_PrivateKey(key, &p);
            assert_int_equal(pki_private_der(&a, key, pkcs8, &der), 0);
            assert_true(slice_eq(der, slice_of(p, (size_t)n)));
            OPENSSL_free(p);
            PKCS8_PRIV_KEY_INFO_free(info);
        }
        EVP_PKEY_free(key);
        arena_reset(&a);
    }
    arena_deinit(&a);
}

/* OpenSSL parses and writes back the very bytes: our DER is DER. */
static void certificate_survives_a_round_trip(void **state)
{
    struct slice dns[] = {SLICE_LIT("a.example.com"), SLICE_LIT("*.example.com")};
    struct slice orgs[] = {SLICE_LIT("Zed & Co"), SLICE_LIT("Ä"), SLICE_LIT("Acme")};
    struct slice oids[] = {SLICE_LIT("1.3.6.1.5.5.7.3.1")};
    struct slice urls[] = {SLICE_LIT("http://crl.example.com/x")};
    struct pki_other_san other = {SLICE_LIT("1.3.6.1.4.1.311.20.2.3"), SLICE_LIT("ann@ad")};
    struct pki_ip ip = {{127, 0, 0, 1}, 4};
    EVP_PKEY *key = pki_key_new(PKI_EC, 256);
    struct pki_signer signer = pki_signer(key, PKI_EC, 256, 0, false);
    struct pki_public pub;
    struct pki_cert c = {
        .serial = {0x40, 1},
        .not_before_s = 1700000000,
        .not_after_s = 2600000000,
        .subject = {.cn = SLICE_LIT("a.example.com"),
                    .organization = {orgs, 3},
                    .user_ids = {orgs, 1}},
        .sans = {.dns = {dns, 2},
                 .ips = &ip,
                 .nips = 1,
                 .others = &other,
                 .nothers = 1,
                 .uris = {urls, 1}},
        .key_usage = PKI_USAGE_CERT_SIGN | PKI_USAGE_CRL_SIGN,
        .eku = {oids, 1},
        .ca = true,
        .max_path_len = 3,
        .policies = {oids, 1},
        .constraints.permitted[PKI_SUBTREE_DNS] = {dns, 1},
        .urls = {{urls, 1}, {urls, 1}, {urls, 1}},
    };
    const unsigned char *p;
    unsigned char *again = NULL;
    struct slice der;
    struct arena a;
    X509 *cert;
    int n;

    arena_init(&a, 1 << 20);
    assert_int_equal(pki_public(&a, key, &pub), 0);
    c.spki = pub.spki;
    c.ski = c.aki = slice_of(pub.ski, sizeof(pub.ski));
    assert_int_equal(pki_cert_build(&a, &c, &signer, &der), 0);
    p = der.p;
    cert = d2i_X509(NULL, &p, (long)der.n);
    assert_non_null(cert);
    assert_int_equal(X509_get_ext_count(cert), 10);
    assert_int_equal(X509_verify(cert, key), 1);
    assert_int_equal(X509_NAME_entry_count(X509_get_subject_name(cert)), 5);
    /* From the parsed parts, not from a copy that was kept. */
    assert_true(i2d_re_X509_tbs(cert, NULL) > 0);
    n = i2d_X509(cert, &again);
    assert_true(slice_eq(der, slice_of(again, (size_t)n)));
    OPENSSL_free(again);
    X509_free(cert);
    EVP_PKEY_free(key);
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(integers_are_minimal),
        cmocka_unit_test(lengths_have_as_many_bytes_as_they_need),
        cmocka_unit_test(object_identifiers_are_read_and_refused),
        cmocka_unit_test(times_change_form_in_2050),
        cmocka_unit_test(named_bits_lose_trailing_zeros),
        cmocka_unit_test(no_room_is_noticed_not_overrun),
        cmocka_unit_test(room_grows_until_it_fits),
        cmocka_unit_test(serial_numbers_come_in_any_dress),
        cmocka_unit_test(keys_are_written_as_openssl_writes_them),
        cmocka_unit_test(certificate_survives_a_round_trip),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
