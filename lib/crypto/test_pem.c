#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <openssl/err.h>

#include "base/arena_testing.h"
#include "crypto/pem.h"

#define A "-----BEGIN A-----\nYQ==\n-----END A-----\n"
#define B "-----BEGIN B-----\nYg==\n-----END B-----"

static void lines_have_64_characters(void **state)
{
    static const uint8_t zeros[49];
    const char *want = "-----BEGIN X-----\n"
                       "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\nAA==\n"
                       "-----END X-----\n";
    struct arena tiny;

    assert_string_equal((const char *)pem_encode(&arena, "X", slice_of(zeros, 49)).p, want);
    assert_true(slice_eq_str(pem_encode(&arena, "A", SLICE_LIT("a")), A));
    assert_true(slice_eq_str(pem_encode_trimmed(&arena, "B", SLICE_LIT("b")), B));
    arena_init(&tiny, 16);
    assert_int_equal(pem_encode(&tiny, "A", SLICE_LIT("a")).n, 0);
    arena_deinit(&tiny);
}

/* Records the label and content of each block, and stops at the label "STOP". */
static int record(void *ctx, const char *label, struct slice der)
{
    char *seen = ctx;
    size_t n = strlen(seen);

    (void)snprintf(seen + n, 32 - n, "%s%.*s", label, (int)der.n, (const char *)der.p);
    return strcmp(label, "STOP") == 0;
}

static void a_damaged_block_is_not_the_end_of_the_text(void **state)
{
    static const struct {
        const char *text, *seen;
        int result;
    } cases[] = {
        {NULL, "", 0},
        {"no block", "", 0},
        {"before\n" A "between\n" B, "AaBb", 0},
        {A "after\n", "Aa", 0},
        {"-----BEGIN STOP-----\nYQ==\n-----END STOP-----\n" B, "STOPa", 1},
        {A "-----BEGIN B-----\nYg==\n", "Aa", -EINVAL},
        {A "-----BEGIN B-----\nYg==\n-----END C-----\n", "Aa", -EINVAL},
        {A "-----BEGIN B-----\n!!!!\n-----END B-----\n" B, "Aa", -EINVAL},
        {A "-----BEGIN B-----\n-----END B-----\n" B, "Aa", -EINVAL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char seen[32] = "";

        assert_int_equal(pem_each(slice_str(cases[i].text), record, seen), cases[i].result);
        assert_string_equal(seen, cases[i].seen);
        assert_int_equal(ERR_peek_error(), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_have_64_characters),
        cmocka_unit_test(a_damaged_block_is_not_the_end_of_the_text),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
