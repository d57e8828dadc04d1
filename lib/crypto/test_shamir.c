#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/util.h"
#include "crypto/digest.h"
#include "crypto/shamir.h"

#define SECRET_BYTES 32

struct split {
    uint8_t secret[SECRET_BYTES];
    uint8_t bytes[255][SECRET_BYTES + 1];
    uint8_t *shares[255];
};

static void split(struct split *s, unsigned parts, unsigned threshold)
{
    crypto_random(s->secret, sizeof(s->secret));
    for (unsigned i = 0; i < parts; i++)
        s->shares[i] = s->bytes[i];
    assert_int_equal(shamir_split(slice_of(s->secret, sizeof(s->secret)), parts, threshold,
                                  crypto_random, s->shares),
                     0);
}

/* Whether the shares whose bits are set give the secret back. */
static bool gives_back(const struct split *s, unsigned parts, uint32_t set)
{
    struct slice some[32];
    uint8_t out[SECRET_BYTES];
    unsigned n = 0;

    for (unsigned i = 0; i < parts; i++) {
        if (set & (1u << i))
            some[n++] = slice_of(s->bytes[i], SECRET_BYTES + 1);
    }
    return n >= 2 && shamir_combine(some, n, out) == 0 && memcmp(out, s->secret, sizeof(out)) == 0;
}

static void any_three_of_five_give_it_back_and_no_two(void **state)
{
    struct split s;

    split(&s, 5, 3);
    for (uint32_t set = 0; set < 32; set++)
        assert_int_equal(gives_back(&s, 5, set), __builtin_popcount(set) >= 3);
}

static void order_of_shares_does_not_matter(void **state)
{
    struct split s;
    uint8_t out[SECRET_BYTES];

    split(&s, 3, 3);
    struct slice turned[] = {{s.bytes[2], 33}, {s.bytes[0], 33}, {s.bytes[1], 33}};
    assert_int_equal(shamir_combine(turned, 3, out), 0);
    assert_memory_equal(out, s.secret, sizeof(out));
}

static void any_changed_bit_of_a_share_gives_another_secret(void **state)
{
    struct split s;

    split(&s, 3, 3);
    for (unsigned bit = 0; bit < SECRET_BYTES * 8; bit++) {
        s.bytes[1][bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_false(gives_back(&s, 3, 7));
        s.bytes[1][bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    assert_true(gives_back(&s, 3, 7));
}

static void the_most_shares_work(void **state)
{
    struct split s;
    struct slice all[255];
    uint8_t out[SECRET_BYTES];

    split(&s, 255, 255);
    for (unsigned i = 0; i < 255; i++)
        all[i] = slice_of(s.bytes[i], SECRET_BYTES + 1);
    assert_int_equal(shamir_combine(all, 255, out), 0);
    assert_memory_equal(out, s.secret, sizeof(out));
    assert_int_equal(shamir_combine(all, 254, out), 0);
    assert_memory_not_equal(out, s.secret, sizeof(out));
}

static void x_are_different_and_not_zero(void **state)
{
    struct split s;
    bool seen[256] = {true};

    split(&s, 255, 2);
    for (unsigned i = 0; i < 255; i++) {
        assert_false(seen[s.bytes[i][SECRET_BYTES]]);
        seen[s.bytes[i][SECRET_BYTES]] = true;
    }
}

static void bad_counts_are_refused(void **state)
{
    static const struct {
        unsigned parts, threshold;
        size_t n;
    } bad[] = {{1, 1, 4}, {5, 1, 4}, {2, 3, 4}, {256, 2, 4}, {0, 0, 4}, {5, 3, 0}};
    uint8_t bytes[256][5], *shares[256];

    for (unsigned i = 0; i < 256; i++)
        shares[i] = bytes[i];
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(shamir_split(slice_of("abcd", bad[i].n), bad[i].parts, bad[i].threshold,
                                      crypto_random, shares),
                         -EINVAL);
}

static void bad_sets_are_refused(void **state)
{
    static const struct {
        unsigned n;
        struct slice shares[3];
    } bad[] = {
        {0, {{0}}},
        {1, {SLICE_LIT("ab\1")}},
        {2, {SLICE_LIT("ab\1"), SLICE_LIT("cd\1")}},  /* x twice */
        {2, {SLICE_LIT("ab\1"), SLICE_LIT("ab\1")}},  /* the same share twice */
        {2, {SLICE_LIT("ab\1"), SLICE_LIT("cd\0")}},  /* x 0 */
        {2, {SLICE_LIT("ab\1"), SLICE_LIT("cde\2")}}, /* lengths */
        {2, {SLICE_LIT("\1"), SLICE_LIT("\2")}},      /* nothing but x */
        {3, {SLICE_LIT("ab\1"), SLICE_LIT("cd\2"), SLICE_LIT("ef\2")}},
    };
    uint8_t out[8];

    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(shamir_combine(bad[i].shares, bad[i].n, out), -EINVAL);
}

static void counting(void *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        ((uint8_t *)p)[i] = (uint8_t)(i + 1);
}

/* By hand: dice 1, 2 pick x = 2 (index 0 + 1 % 255) and x = 4 (index 1 + 2 % 254, where 4 lies);
 * coefficient 1: y = secret + 1 * x. */
static void a_line_through_the_secret(void **state)
{
    uint8_t a[2], b[2], *shares[] = {a, b}, out;
    struct slice both[] = {{a, 2}, {b, 2}};

    assert_int_equal(shamir_split(SLICE_LIT("\x50"), 2, 2, counting, shares), 0);
    assert_memory_equal(a, "\x52\x02", 2);
    assert_memory_equal(b, "\x54\x04", 2);
    assert_int_equal(shamir_combine(both, 2, &out), 0);
    assert_int_equal(out, 0x50);
}

/* FIPS 197 section 4.2: {57} * {83} = {c1}, and {57} * {13} = {fe}: the slope 0x57 seen at x. */
static void the_field_is_that_of_aes(void **state)
{
    struct slice line83[] = {SLICE_LIT("\xc1\x83"), SLICE_LIT("\xfe\x13")};
    uint8_t out;

    assert_int_equal(shamir_combine(line83, 2, &out), 0);
    assert_int_equal(out, 0); /* both lie on y = 0x57 x */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_three_of_five_give_it_back_and_no_two),
        cmocka_unit_test(order_of_shares_does_not_matter),
        cmocka_unit_test(any_changed_bit_of_a_share_gives_another_secret),
        cmocka_unit_test(the_most_shares_work),
        cmocka_unit_test(x_are_different_and_not_zero),
        cmocka_unit_test(bad_counts_are_refused),
        cmocka_unit_test(bad_sets_are_refused),
        cmocka_unit_test(a_line_through_the_secret),
        cmocka_unit_test(the_field_is_that_of_aes),
    };
    return cmocka_run_group_tests_name("shamir", tests, NULL, NULL);
}
