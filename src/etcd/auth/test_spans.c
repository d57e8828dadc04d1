#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/rng.h"
#include "base/util.h"
#include "etcd/auth/spans.h"

/* Every key of up to three of these bytes, in order: 0 is what makes edges hard. */
#define KEYS 39
static uint8_t key_bytes[KEYS][3];
static struct slice keys[KEYS];

static size_t list_keys(size_t at, const uint8_t *prefix, size_t n)
{
    for (uint8_t c = 0; n < 3 && c < 3; c++) {
        memcpy(key_bytes[at], prefix, n);
        key_bytes[at][n] = c;
        keys[at] = slice_of(key_bytes[at], n + 1);
        at = list_keys(at + 1, key_bytes[at], n + 1);
    }
    return at;
}

static int sign(int c)
{
    return (c > 0) - (c < 0);
}

static void an_edge_behind_a_key_is_the_key_with_a_nul(void **state)
{
    for (size_t i = 0; i < 2 * KEYS; i++) {
        for (size_t k = 0; k < 2 * KEYS; k++) {
            struct edge a = {keys[i / 2], i % 2}, b = {keys[k / 2], k % 2};
            uint8_t x[4] = {0}, y[4] = {0};
            memcpy(x, a.key.p, a.key.n);
            memcpy(y, b.key.p, b.key.n);
            assert_int_equal(
                sign(edge_cmp(a, b)),
                sign(slice_cmp(slice_of(x, a.key.n + a.behind), slice_of(y, b.key.n + b.behind))));
        }
    }
}

static bool holds(struct slice key, struct slice end, struct slice k)
{
    if (end.n == 0)
        return slice_eq(key, k);
    return slice_cmp(k, key) >= 0 && (slice_eq(end, SLICE_LIT("\0")) || slice_cmp(k, end) < 0);
}

static void merged_spans_hold_the_same_keys(void **state)
{
    struct rng rng;

    rng_seed(&rng, 1);
    for (int round = 0; round < 2000; round++) {
        struct spans s = {0};
        bool in[KEYS] = {false};
        for (uint64_t n = rng_below(&rng, 8); n > 0; n--) {
            struct slice key = keys[rng_below(&rng, KEYS)];
            struct slice end = rng_below(&rng, 2) ? SLICE_EMPTY : keys[rng_below(&rng, KEYS)];
            spans_add(&s, key, end);
            for (size_t i = 0; i < KEYS; i++)
                in[i] |= holds(key, end, keys[i]);
        }
        spans_merge(&s);
        for (size_t i = 0; i < KEYS; i++) {
            struct edge at = {keys[i]};
            assert_int_equal(spans_pass(&s, &at) != NULL, in[i]);
            for (size_t k = i; k < KEYS && edge_cmp((struct edge){keys[k]}, at) < 0; k++)
                assert_true(in[k]);
            assert_false(spans_pass(&s, &at));
        }
        spans_deinit(&s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_edge_behind_a_key_is_the_key_with_a_nul),
        cmocka_unit_test(merged_spans_hold_the_same_keys),
    };

    list_keys(0, key_bytes[KEYS - 1], 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
