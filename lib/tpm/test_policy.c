#include "tpm/policy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <openssl/core_names.h>

#include "base/arena_testing.h"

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

    assert_int_equal(tpm_policy_sign(&arena, &policy, key, &e), 0);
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
        {{0xff, {[4] = {1}, [7] = {1}}}, 101, "old", "has ended"},
        {{0xff, {[4] = {1}, [7] = {2}}}, 0, "new", "PCR 4 is 0100"},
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
    };
    struct tpm_policy p = {.releases = entries, .n_releases = ARRAY_LEN(entries)}, again;
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    const struct tpm_release *found;
    struct slice text;
    struct err e = {0};

    assert_int_equal(tpm_policy_sign(&arena, &p, key, &e), 0);
    assert_int_equal(tpm_policy_write(&arena, &p, &text, &e), 0);
    assert_int_equal(tpm_policy_read(&arena, text, key, &again, &e), 0);
    assert_int_equal(again.n_releases, p.n_releases);
    for (size_t i = 0; i < p.n_releases; i++) {
        assert_int_equal(again.releases[i].signature.n, 0);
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
    assert_int_equal(tpm_policy_sign(&arena, &policy, key, &e), ERR_MALFORMED);
    assert_int_equal(tpm_policy_read_key(pkey_pem(&arena, key, PKEY_SPKI), &public, &e),
                     ERR_MALFORMED);
    assert_non_null(strstr(e.msg, "65537"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_layout_may_change_after_signing),
        cmocka_unit_test(a_release_matches_as_a_whole_until_its_end),
        cmocka_unit_test(a_private_entry_holds_for_one_tpm_and_unseals_nothing),
        cmocka_unit_test(a_key_needs_the_usual_exponent),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
