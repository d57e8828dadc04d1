#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/util.h"
#include "vault/engine/transit/transit_text.h"

static struct arena arena;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 1 << 20);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_deinit(&arena);
    return 0;
}

static void texts_are_taken_apart_or_refused_by_name(void **state)
{
    static const struct {
        const char *text, *error;
        int64_t version;
        const char *body;
    } cases[] = {
        {"vault:v1:abc", NULL, 1, "abc"},
        {"vault:v12:", NULL, 12, ""},
        {"vault:v0:a:b", NULL, 0, "a:b"},
        {"vault:v+7:x", NULL, 7, "x"},
        {"vault:v-1:x", NULL, -1, "x"},
        {"vault:v99999999999999999999999:x", NULL, TRANSIT_VERSION_MAX + 1, "x"},
        {"", "invalid ciphertext: no prefix"},
        {"vault:1:abc", "invalid ciphertext: no prefix"},
        {"Vault:v1:abc", "invalid ciphertext: no prefix"},
        {"vault:v", "invalid ciphertext: wrong number of fields"},
        {"vault:v1", "invalid ciphertext: wrong number of fields"},
        {"vault:v:abc", "invalid ciphertext: version number could not be decoded"},
        {"vault:v-:abc", "invalid ciphertext: version number could not be decoded"},
        {"vault:vx:abc", "invalid ciphertext: version number could not be decoded"},
        {"vault:v1 :abc", "invalid ciphertext: version number could not be decoded"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice body = SLICE_EMPTY;
        int64_t version = -7;
        struct err e = {0};
        int r = transit_text_split(slice_str(cases[i].text), "ciphertext", &version, &body, &e);

        if (cases[i].error) {
            assert_int_equal(r, ERR_USAGE);
            assert_string_equal(e.msg, cases[i].error);
            continue;
        }
        assert_int_equal(r, 0);
        assert_int_equal(version, cases[i].version);
        assert_true(slice_eq_str(body, cases[i].body));
    }
}

static void texts_are_made_in_both_alphabets(void **state)
{
    static const uint8_t bytes[] = {0xfb, 0xff, 0xfe, 0x01};

    (void)state;
    assert_true(
        slice_eq_str(transit_text(&arena, 3, slice_of(bytes, 4), TEXT_STD), "vault:v3:+//+AQ=="));
    assert_true(
        slice_eq_str(transit_text(&arena, 3, slice_of(bytes, 4), TEXT_RAW_URL), "vault:v3:-__-AQ"));
    assert_true(slice_eq_str(transit_text(&arena, 1, SLICE_EMPTY, TEXT_STD), "vault:v1:"));
}

static void wrapped_base64_is_read(void **state)
{
    struct slice got;

    (void)state;
    assert_int_equal(text_base64(&arena, slice_str("aGVs\r\nbG8=\n"), &got), 0);
    assert_true(slice_eq_str(got, "hello"));
    assert_int_equal(text_base64(&arena, slice_str(""), &got), 0);
    assert_int_equal(got.n, 0);
    assert_int_equal(text_base64(&arena, slice_str("aGVs bG8="), &got), -EINVAL);
    assert_int_equal(text_base64_url(&arena, slice_str("-__-AQ"), &got), 0);
    assert_int_equal(text_base64_url(&arena, slice_str("+//+AQ"), &got), -EINVAL);
    assert_int_equal(text_base64_url(&arena, slice_str("-__-AQ=="), &got), -EINVAL);
}

/* As encoding/base64 counts. */
static void bad_base64_is_located_as_go_does(void **state)
{
    static const struct {
        const char *text;
        size_t at;
    } cases[] = {
        {"not base64", 3}, {"abc", 0},  {"ab=", 3},  {"ab==c", 4},     {"abcde", 4},
        {"ab=c", 2},       {"====", 0}, {"a===", 1}, {"aGVsbG8=x", 8}, {"!", 0},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(text_base64_bad_at(slice_str(cases[i].text)), cases[i].at);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(texts_are_taken_apart_or_refused_by_name),
        cmocka_unit_test(texts_are_made_in_both_alphabets),
        cmocka_unit_test(wrapped_base64_is_read),
        cmocka_unit_test(bad_base64_is_located_as_go_does),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}
