#include "consul-template/sprig/decimal.h"

#include <math.h>
#include <openssl/bn.h>

#include "template/format.h"

#define QUOTIENT_PLACES 16
#define DIGITS_MAX      4000 /* A double spans about 650, and each multiplication adds some. */

/* The number digits * 10^exponent. */
struct decimal {
    BIGNUM *digits;
    int exponent;
};

/* Takes the shortest digits that read back as v. */
static bool from_double(struct decimal *d, double v)
{
    char room[FORMAT_FLOAT_MAX], digits[FORMAT_FLOAT_MAX];
    const char *at = format_float(v, room), *point = strchr(at, '.');
    size_t n = 0;

    for (; *at && *at != 'e'; at++)
        if (*at != '.')
            digits[n++] = *at;
    digits[n] = 0;
    d->exponent = (*at ? (int)strtol(at + 1, NULL, 10) : 0) - (point ? (int)(at - point - 1) : 0);
    return isfinite(v) && BN_dec2bn(&d->digits, digits);
}

/* Gives the same number a smaller exponent. */
static bool lower_exponent(struct decimal *d, int exponent)
{
    for (; d->exponent > exponent; d->exponent--)
        if (!BN_mul_word(d->digits, 10))
            return false;
    return true;
}

/* A half is rounded away from zero. */
static bool divide(struct decimal *a, struct decimal *b, BN_CTX *ctx)
{
    const int negative = BN_is_negative(a->digits) != BN_is_negative(b->digits);
    BIGNUM *rest = BN_new();

    BN_set_negative(a->digits, 0);
    BN_set_negative(b->digits, 0);
    const bool good =
        rest && !BN_is_zero(b->digits) && lower_exponent(a, b->exponent - QUOTIENT_PLACES) &&
        lower_exponent(b, a->exponent + QUOTIENT_PLACES) &&
        BN_div(a->digits, rest, a->digits, b->digits, ctx) && BN_lshift1(rest, rest) &&
        BN_add_word(a->digits, BN_ucmp(rest, b->digits) >= 0);
    BN_free(rest);
    BN_set_negative(a->digits, negative);
    a->exponent = -QUOTIENT_PLACES;
    return good;
}

static bool apply(enum decimal_operation op, struct decimal *a, struct decimal *b, BN_CTX *ctx)
{
    if (op == DECIMAL_DIVIDE)
        return divide(a, b, ctx);
    if (op == DECIMAL_MULTIPLY) {
        a->exponent += b->exponent;
        return BN_mul(a->digits, a->digits, b->digits, ctx);
    }
    return lower_exponent(a, b->exponent) && lower_exponent(b, a->exponent) &&
           (op == DECIMAL_ADD ? BN_add : BN_sub)(a->digits, a->digits, b->digits);
}

int decimal_fold(enum decimal_operation op, const double *numbers, size_t n, double *ret)
{
    struct decimal result = {0}, next = {0};
    BN_CTX *ctx = BN_CTX_new();
    int r = ctx && from_double(&result, numbers[0]) ? 0 : -EDOM;

    for (size_t i = 1; i < n && r == 0; i++)
        if (!from_double(&next, numbers[i]) || !apply(op, &result, &next, ctx))
            r = -EDOM;
        else if (abs(result.exponent) > DIGITS_MAX || BN_num_bits(result.digits) > 4 * DIGITS_MAX)
            r = -ERANGE;
    char *digits = r == 0 ? BN_bn2dec(result.digits) : NULL;
    cleanup_free char *text = xasprintf("%se%d", digits ?: "0", result.exponent);
    *ret = strtod(text, NULL);
    OPENSSL_free(digits);
    BN_free(result.digits);
    BN_free(next.digits);
    BN_CTX_free(ctx);
    return r;
}
