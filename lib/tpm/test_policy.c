#include "tpm/policy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <openssl/core_names.h>

#include "base/arena_testing.h"
#include "crypto/openssl_testing.h"
#include "crypto/x509/issue.h"
#include "crypto/x509/read.h"

static int sign(struct arena *a, struct tpm_policy *p, EVP_PKEY *key, struct err *e)
{
    struct tpm_signer signer;

    return tpm_signer_of_key(key, &signer, e) ?: tpm_policy_sign_with(a, p, &signer, e);
}

static struct tpm_measurement event = {4, {0xee}, "kernel"};
static struct tpm_policy_machine machines[] = {{{0xaa}, false, "one"}, {{0xbb}, true, "two"}};
static struct tpm_release releases[] = {
    {"old", 100, {0x90, {[4] = {1}, [7] = {1}}}, &event, 1},
    {"new", 0, {0x90, {[4] = {2}, [7] = {2}}}},
};
static struct tpm_policy policy = {
    5, true, .machines = machines, .n_machines = 2, .releases = releases, .n_releases = 2};

static void only_the_layout_may_change_after_signing(void **state)
{
    static const struct {
        const char *from, *to;
        int result;
    } cases[] = {
        {"{\n", "\xef\xbb\xbf{\r\n\t", 0},
        {"\"aa00", "\"AA00", 0},
        {": 5", ": 6", ERR_NOT_TRUSTED},
        {"true", "false", ERR_NOT_TRUSTED},
        {"\"one\"", "\"uno\"", ERR_NOT_TRUSTED},
        {"worker", "server", ERR_NOT_TRUSTED},
        {"\"aa00", "\"ab00", ERR_NOT_TRUSTED},
        {"1970-", "2970-", ERR_NOT_TRUSTED},
        {"\"7\"", "\"8\"", ERR_NOT_TRUSTED},
        {"\"0100", "\"0300", ERR_NOT_TRUSTED},
        {"\"kernel", "\"initrd", ERR_NOT_TRUSTED},
        {"policy-1", "policy-2", ERR_MALFORMED},
        {"true", "\"true\"", ERR_MALFORMED},
        {"\"required\": true,", "", ERR_MALFORMED},
        {"{", "{\"serial\": 9,", ERR_MALFORMED},
        {"not_after", "notAfter", ERR_MALFORMED},
        {"\"7\"", "\"4\"", ERR_MALFORMED},
        {"\"7\"", "\"16\"", ERR_MALFORMED},
        {"\"bb00", "\"aa00", ERR_MALFORMED},
        {"\"old\"", "\"old\\u0000er\"", ERR_MALFORMED},
        {"\"events\": []", "\"machines\": []", ERR_MALFORMED},
        {"[]", "[\"AAAA\"]", ERR_MALFORMED},
    };
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256), *other = pkey_generate(PKEY_EC, 256);
    struct tpm_policy again;
    struct slice text;
    struct err e = {0};

    assert_int_equal(sign(&arena, &policy, key, &e), 0);
    assert_int_equal(tpm_policy_write(&arena, &policy, &text, &e), 0);
    assert_int_equal(tpm_policy_read(&arena, text, other, &again, &e), ERR_NOT_TRUSTED);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *all = (const char *)text.p, *at = strstr(all, cases[i].from);
        cleanup_free char *changed =
            xasprintf("%.*s%s%s", (int)(at - all), all, cases[i].to, at + strlen(cases[i].from));
        if (tpm_policy_read(&arena, slice_str(changed), key, &again, &e) != cases[i].result)
            fail_msg("%s: %s", cases[i].to, e.msg);
    }
}

static void a_release_matches_as_a_whole_until_its_end(void **state)
{
    static const struct {
        struct tpm_pcrs pcrs;
        int64_t now_s;
        const char *release, *refusal;
    } cases[] = {
        {{0xff, {[4] = {1}, [7] = {1}}}, 100, "old"},
        {{0xff, {[4] = {2}, [7] = {2}}}, 101, "new"},
        {{0xff, {[4] = {1}, [7] = {1}}}, 101, "old", "expired at 1970-01-01T00:01:40Z"},
        {{0xff, {[4] = {1}, [7] = {2}}}, 0, "new", "PCR 4 is 0100"},
        {{0xff, {[4] = {1}, [7] = {2}}}, 0, "new", "'new', has 0200"},
        {{0x10, {[4] = {1}, [7] = {1}}}, 0, "old", "PCR 7 is missing"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct tpm_release *found;
        struct err e = {0};
        assert_int_equal(
            tpm_policy_match(&policy, NULL, &cases[i].pcrs, cases[i].now_s, &found, &e),
            cases[i].refusal ? ERR_PERMISSION_DENIED : 0);
        assert_string_equal(found->name, cases[i].release);
        assert_non_null(strstr(e.msg, cases[i].refusal ?: ""));
    }
}

static void a_private_entry_holds_for_one_tpm_and_unseals_nothing(void **state)
{
    struct tpm_release entries[] = {
        {"k", 0, {0x310, {[4] = {1}, [8] = {1}, [9] = {2}}}, .is_private = true, {0xaa}},
        {"k", 0, {0x310, {[4] = {1}, [8] = {3}, [9] = {4}}}, .is_private = true, {0xbb}},
        {"k", 0, {0x310, {[4] = {2}, [8] = {3}, [9] = {4}}}, .is_private = true, {0xcc}},
        {"k", 9, {0x310, {[4] = {2}, [8] = {5}, [9] = {4}}}, .is_private = true, {0xdd}},
        {"l", 9, {0x310, {[4] = {2}, [8] = {6}, [9] = {4}}}, .is_private = true, {0xee}},
        {"l", 9, {0x390, {[4] = {2}, [8] = {7}, [9] = {4}}}, .is_private = true, {0xff}},
    };
    struct tpm_policy p = {.releases = entries, .n_releases = ARRAY_LEN(entries)}, again;
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    const struct tpm_release *found;
    struct slice text;
    struct err e = {0};

    assert_int_equal(sign(&arena, &p, key, &e), 0);
    assert_int_equal(tpm_policy_write(&arena, &p, &text, &e), 0);
    assert_int_equal(tpm_policy_read(&arena, text, key, &again, &e), 0);
    assert_int_equal(again.n_releases, p.n_releases);
    for (size_t i = 0; i < p.n_releases; i++) {
        assert_int_equal(again.releases[i].signature.n, 0);
        assert_string_equal(again.releases[i].name, entries[i].name);
        assert_int_equal(again.releases[i].pcrs.mask, entries[i].pcrs.mask);
        assert_int_equal(again.releases[i].not_after_s, entries[i].not_after_s);
        assert_true(tpm_policy_match(&again, NULL, &entries[i].pcrs, 0, &found, &e) < 0);
        for (size_t k = 0; k < p.n_releases; k++)
            assert_int_equal(
                tpm_policy_match(&again, entries[k].owner, &entries[i].pcrs, 0, &found, &e),
                i == k ? 0 : ERR_PERMISSION_DENIED);
    }
    char *changed = arena_dup(&arena, text.p, text.n), *line = strstr(changed, "bb0000000000 03");
    line[0] = 'a';
    assert_int_equal(tpm_policy_read(&arena, slice_str(changed), key, &again, &e), ERR_NOT_TRUSTED);
    line[12] = '0';
    assert_int_equal(tpm_policy_read(&arena, slice_str(changed), key, &again, &e), ERR_MALFORMED);
}

static void a_key_needs_the_usual_exponent(void **state)
{
    unsigned exponent = 3;
    const OSSL_PARAM params[] = {OSSL_PARAM_uint(OSSL_PKEY_PARAM_RSA_E, &exponent), OSSL_PARAM_END};
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, "RSA", NULL);
    cleanup_pkey EVP_PKEY *key = NULL, *public = NULL;
    struct err e = {0};

    assert_true(EVP_PKEY_keygen_init(ctx) == 1 && EVP_PKEY_CTX_set_params(ctx, params) == 1 &&
                EVP_PKEY_generate(ctx, &key) == 1 && EVP_PKEY_get_bits(key) == 2048);
    EVP_PKEY_CTX_free(ctx);
    assert_int_equal(sign(&arena, &policy, key, &e), ERR_MALFORMED);
    assert_int_equal(tpm_policy_read_key(pkey_pem(&arena, key, PKEY_SPKI), &public, &e),
                     ERR_MALFORMED);
    assert_non_null(strstr(e.msg, "65537"));
}

#define HEX63  "00000000000000000000000000000000000000000000000000000000000000a"
#define DIGEST "\"" HEX63 "a\""
#define PCRS   "\"pcrs\":{\"4\":" DIGEST "}"
#define LINE   "\"aa0000000000 " HEX63 "a " HEX63 "a\""

/* Returns a policy with that field, which takes the place of the usual one of its name. */
static struct slice policy_with(const char *field)
{
    const char *serial = strstr(field, "serial") ? "" : "\"serial\":1,";
    const char *list = strstr(field, "releases") ? "" : "\"releases\":[],";

    return arena_fmt(&arena, "{\"format\":\"" TPM_POLICY_FORMAT "\",\"required\":true,%s%s%s}",
                     serial, list, field);
}

static void each_field_is_checked_and_says_what_is_expected(void **state)
{
    static const char *const cases[][2] = {
        {"\"serial\":-1", "a whole number"},
        {"\"serial\":9223372036854775807", "a whole number"},
        {"\"signature\":\"!\"", "base64"},
        {"\"ek_cas\":[1,2]", "base64"},
        {"\"machines\":[1]", "an object"},
        {"\"machines\":[{\"ek\":" DIGEST ",\"role\":\"Server\"}]", "server or worker"},
        {"\"machines\":[{\"ek\":\"" HEX63 "\",\"role\":\"server\"}]", "64 hexadecimal"},
        {"\"machines\":[{\"ek\":" DIGEST ",\"role\":\"server\",\"volume\":\"" HEX63 "g\"}]",
         "64 hexadecimal"},
        {"\"releases\":[{\"name\":\"\"," PCRS "}]", "with a name"},
        {"\"releases\":[{\"name\":\"\xc3\xa4\"," PCRS "}]", "printable ASCII"},
        {"\"releases\":[{\"name\":\"" HEX63 HEX63 HEX63 "\"," PCRS "}]", "a short line"},
        {"\"releases\":[{\"name\":\"a\",\"pcrs\":{}}]", "at least one PCR"},
        {"\"releases\":[{\"name\":\"a\",\"pcrs\":{\"4\":1}}]", "64 hexadecimal"},
        {"\"releases\":[{\"name\":\"a\"," PCRS ",\"not_after\":\"soon\"}]", "a time"},
        {"\"releases\":[{\"name\":\"a\"," PCRS ",\"not_after\":\"1970-01-01T00:00:00Z\"}]",
         "a time"},
        {"\"releases\":[{\"name\":\"a\"," PCRS ",\"not_after\":\"9999-12-31T23:59:59-01:00\"}]",
         "a time"},
        {"\"releases\":[{\"name\":\"a\"," PCRS ",\"events\":[{}]}]", "'pcr' is missing"},
        {"\"releases\":[{\"name\":\"a\"," PCRS ",\"machines\":[1]}]", "the first 12 digits"},
        {"\"releases\":[{\"name\":\"a\"," PCRS ",\"machines\":[\"aa0000000000 " HEX63 "g\"]}]",
         "the first 12 digits"},
        {"\"releases\":[{\"name\":\"a\"," PCRS ",\"machines\":[\"aa0000000000 " HEX63 "a " HEX63
         "aa\"]}]",
         "the first 12 digits"},
        {"\"releases\":[{\"name\":\"a\",\"pcrs\":{\"8\":" DIGEST "},\"machines\":[" LINE "]}]",
         "no PCR 8"},
        {"\"releases\":[{\"name\":\"a\"," PCRS ",\"signature\":\"AAAA\",\"machines\":[" LINE "]}]",
         "no PCR 8"},
        {"\"releases\":[{\"name\":\"a\"," PCRS ",\"machines\":[\"aa0000000000 " HEX63 "a \"]}]",
         "the first 12 digits"},
        {"\"images\":[{\"tag\":\"a\"}]", "unknown"},
        {"\"images\":[{\"key\":\"AAAA\"}]", "either a name and a key"},
        {"\"images\":[{\"name\":\"a\",\"key\":\"AAAA\",\"digest\":\"sha256:" HEX63 "a\"}]",
         "either a name"},
        {"\"images\":[{\"digest\":\"sha256:" HEX63 "A\"}]", "either a name"},
        {"\"images\":[{\"digest\":\"sha256:" HEX63 "ax\"}]", "either a name"},
        {"\"images\":[{\"digest\":\"sha384:" HEX63 "a\"}]", "either a name"},
        {"\"pcr7_changes\":[{\"from\":\"" HEX63 "a\"}]", "'to' is missing"},
        {"\"pcr7_changes\":[{\"from\":\"" HEX63 "a\",\"to\":\"a\"}]", "64 hexadecimal"},
        {"\"new_firmware\":[{\"machine\":\"a\"}]", "'not_after' is missing"},
        {"\"new_firmware\":[{\"machine\":\"a\",\"not_after\":\"soon\",\"counter\":1}]", "a time"},
        {"\"new_firmware\":[{\"machine\":\"a\",\"not_after\":\"2030-01-31T00:00:00Z\",\"counter\":"
         "0}]",
         "a whole number from 1"},
        {"\"serial\":", "line 1"},
    };
    static const uint8_t large[TPM_POLICY_MAX + 1];
    struct tpm_policy p;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        assert_int_equal(tpm_policy_read_unverified(&arena, policy_with(cases[i][0]), &p, &e),
                         ERR_MALFORMED);
        if (!strstr(e.msg, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], e.msg);
    }
    assert_int_equal(tpm_policy_read_unverified(&arena, slice_of(large, sizeof large), &p, NULL),
                     ERR_LIMIT);
}

/* Without an issuer, the certificate is self-signed. */
static struct slice certify(const char *name, bool ca, EVP_PKEY *key, struct slice issuer,
                            EVP_PKEY *issuer_key)
{
    const struct x509_cert cert = {.subject.cn = slice_str(name), .ca = ca, .max_path_len = -1};
    cleanup_x509 X509 *issuer_cert = x509_read_der(issuer);
    struct pkey_public public;
    struct slice der;

    assert_int_equal(pkey_public(&arena, key, &public), 0);
    if (issuer.n)
        assert_int_equal(x509_issue(&arena, &cert, &public, issuer_cert, issuer_key, &der), 0);
    else
        assert_int_equal(x509_self_sign(&arena, &cert, key, &der), 0);
    return der;
}

static bool sign_write_and_read(struct arena *a, const void *private_key)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    struct tpm_policy_image images[] = {{"a", SLICE_LIT("key"), ""},
                                        {"", SLICE_EMPTY, "sha256:" HEX63 "a"},
                                        {"", SLICE_EMPTY, "sha512-" HEX63 "a"}};
    struct tpm_policy_machine machine = {{0xaa}, true, "", true, {7}};
    struct tpm_release release = releases[1];
    struct tpm_policy p = {.machines = &machine,
                           .n_machines = 1,
                           .releases = &release,
                           .n_releases = 1,
                           .images = images,
                           .n_images = ARRAY_LEN(images)};
    struct slice text;

    key = EVP_PKEY_dup((EVP_PKEY *)(uintptr_t)private_key);
    if (sign(a, &p, key, NULL) < 0 || tpm_policy_write(a, &p, &text, NULL) < 0 ||
        tpm_policy_read(a, text, key, &p, NULL) < 0)
        return false;
    assert_true(p.machines[0].has_volume && p.machines[0].volume[0] == 7);
    assert_true(release.signature.n && slice_eq(p.releases[0].signature, release.signature));
    assert_null(tpm_policy_find_machine(&p, machines[1].ek));
    assert_int_equal(p.n_images, ARRAY_LEN(images));
    for (size_t i = 0; i < ARRAY_LEN(images); i++) {
        assert_string_equal(p.images[i].digest, images[i].digest);
        assert_true(slice_eq(p.images[i].key, images[i].key));
    }
    return true;
}

static void a_policy_comes_back_whole_or_not_at_all(void **state)
{
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256), *public = NULL;
    struct tpm_policy p;

    sweep_openssl(sign_write_and_read, key);
    sweep_arena(sign_write_and_read, key);
    assert_int_equal(tpm_policy_read_key(SLICE_LIT("no key"), &public, NULL), ERR_MALFORMED);
    assert_int_equal(tpm_policy_read_key(pkey_pem(&arena, key, PKEY_SPKI), &public, NULL), 0);
    assert_int_equal(EVP_PKEY_eq(public, key), 1);
    assert_int_equal(tpm_policy_read(&arena, policy_with("\"serial\":1"), public, &p, NULL),
                     ERR_NOT_TRUSTED);
}

static void a_policy_that_etcd_could_not_hold_is_neither_signed_nor_written(void **state)
{
    static const uint8_t large[TPM_POLICY_MAX];
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    struct tpm_policy p = {.ek_cas = &(struct slice){large, sizeof large}, .n_ek_cas = 1};
    struct slice text;

    assert_int_equal(sign(&arena, &p, key, NULL), ERR_LIMIT);
    assert_int_equal(tpm_policy_write(&arena, &p, &text, NULL), ERR_LIMIT);
    /* A policy of this size stays within the limit only without its indentation. */
    p.ek_cas[0].n = (TPM_POLICY_MAX - 120) / 4 * 3;
    assert_int_equal(tpm_policy_write(&arena, &p, &text, NULL), ERR_LIMIT);
}

/* All these certificates expired in 1970, which the check ignores. */
static void an_endorsement_key_needs_its_own_certificate_from_a_listed_ca(void **state)
{
    cleanup_pkey EVP_PKEY *root_key = pkey_generate(PKEY_EC, 256),
                          *middle_key = pkey_generate(PKEY_EC, 256);
    cleanup_pkey EVP_PKEY *ek_key = pkey_generate(PKEY_EC, 256);
    const struct slice none = SLICE_EMPTY, root = certify("root", true, root_key, none, NULL);
    const struct slice middle = certify("middle", true, middle_key, root, root_key);
    const struct slice cert = certify("ek", false, ek_key, middle, middle_key);
    const struct slice impostor = certify("middle", true, root_key, none, NULL);
    uint8_t *forged = arena_dup(&arena, cert.p, cert.n);
    forged[cert.n - 1] ^= 1;
    const struct {
        struct slice ca, cert, chain;
        int result;
    } cases[] = {
        {middle, cert, none, 0},
        {root, cert, middle, 0},
        {root, cert, none, ERR_NOT_TRUSTED},
        {middle, {forged, cert.n}, none, ERR_NOT_TRUSTED},
        {root, {forged, cert.n}, middle, ERR_NOT_TRUSTED},
        {root, cert, impostor, ERR_NOT_TRUSTED},
        {impostor, cert, none, ERR_NOT_TRUSTED},
        {impostor, cert, middle, ERR_NOT_TRUSTED},
        {root, middle, none, ERR_NOT_TRUSTED},
        {root, none, none, ERR_NOT_TRUSTED},
        {SLICE_LIT("x"), cert, middle, ERR_NOT_TRUSTED},
    };
    uint8_t ek[SHA256_BYTES];

    sha256(pkey_der(&arena, ek_key, PKEY_SPKI), ek);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice cas[] = {cases[i].ca, cases[i].ca};
        const struct tpm_policy p = {.ek_cas = cas, .n_ek_cas = ARRAY_LEN(cas)};
        assert_int_equal(tpm_policy_check_ek_cert(&p, cases[i].cert, cases[i].chain, ek, NULL),
                         cases[i].result);
    }
}

static void a_release_has_to_fix_the_loader_or_secure_boot(void **state)
{
    /* This is UEFI_VARIABLE_DATA: the GUID of global variables, two lengths, a name and a value. */
    const struct slice secure_boot_on =
        SLICE_LIT("\x61\xdf\xe4\x8b\xca\x93\xd2\x11\xaa\x0d\x00\xe0\x98\x03\x2b\x8c"
                  "\x0a\0\0\0\0\0\0\0"
                  "\1\0\0\0\0\0\0\0"
                  "S\0e\0c\0u\0r\0e\0B\0o\0o\0t\0"
                  "\1");
    struct tpm_measurement events[] = {{4}, {7}, {7}};
    static const struct {
        uint32_t mask;
        size_t events;
        int result;
    } cases[] = {{1 << 4, 0, 0},
                 {1 << 0, 3, ERR_CONFIG},
                 {1 << 7, 1, 0},
                 {1 << 7, 2, ERR_CONFIG},
                 {1 << 7, 3, 0}};

    sha256(secure_boot_on, events[2].digest);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct tpm_release release = {"a", 0, {cases[i].mask}, events, cases[i].events};
        assert_int_equal(tpm_release_check_loader(&release, NULL), cases[i].result);
    }
}

static void registers_of_some_loaders_may_be_zero_only_beside_pcr_4(void **state)
{
    static const struct {
        struct tpm_pcrs pcrs;
        int result;
    } cases[] = {
        {{0xb10, {[4] = {1}}}, 0},
        {{0xb80, {[7] = {1}}}, ERR_CONFIG},
        {{0x090, {[4] = {1}}}, ERR_CONFIG},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(
            tpm_release_check_measured(&(struct tpm_release){"a", 0, cases[i].pcrs}, NULL),
            cases[i].result);
}

static bool take_events(struct arena *a, const void *log)
{
    struct tpm_release release = {.pcrs.mask = 1 << 4, .n_events = 1};

    if (tpm_release_set_events(a, &release, log, NULL) < 0)
        return false;
    assert_int_equal(release.n_events, 1);
    assert_string_equal(release.events[0].description, "type 0x77");
    assert_memory_equal(release.events[0].digest, machines[0].ek, SHA256_BYTES);
    return true;
}

static void a_release_keeps_only_the_events_of_its_registers_and_bank(void **state)
{
    const struct slice digest = {machines[0].ek, SHA256_BYTES};
    struct tpm_event wanted = {4, 0x77, {[TPM_BANK_SHA256] = digest}};
    struct tpm_event other_bank = {4, .next = &wanted};
    struct tpm_event other_pcr = {5, 0, {[TPM_BANK_SHA256] = digest}, .next = &other_bank};

    sweep_arena(take_events, &(struct tpm_eventlog){&other_pcr});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_layout_may_change_after_signing),
        cmocka_unit_test(a_release_matches_as_a_whole_until_its_end),
        cmocka_unit_test(a_private_entry_holds_for_one_tpm_and_unseals_nothing),
        cmocka_unit_test(a_key_needs_the_usual_exponent),
        cmocka_unit_test(each_field_is_checked_and_says_what_is_expected),
        cmocka_unit_test(a_policy_comes_back_whole_or_not_at_all),
        cmocka_unit_test(a_policy_that_etcd_could_not_hold_is_neither_signed_nor_written),
        cmocka_unit_test(an_endorsement_key_needs_its_own_certificate_from_a_listed_ca),
        cmocka_unit_test(a_release_has_to_fix_the_loader_or_secure_boot),
        cmocka_unit_test(registers_of_some_loaders_may_be_zero_only_beside_pcr_4),
        cmocka_unit_test(a_release_keeps_only_the_events_of_its_registers_and_bank),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
