#include "wire/json/json.h"

/* A JSON number taken apart: digits without the point, times ten to the power of exp. */
struct decimal {
    struct slice whole, fraction;
    bool negative;
    int64_t exp;
};

#define EXP_MAX 1000000000 /* beyond any text we read, so zeros cannot make up for it */

static struct slice take_digits(struct slice *s)
{
    size_t n = 0;

    while (n < s->n && s->p[n] >= '0' && s->p[n] <= '9')
        n++;
    struct slice digits = slice_of(s->p, n);
    *s = slice_skip(*s, n);
    return digits;
}

static bool take(struct slice *s, uint8_t c)
{
    if (s->n == 0 || s->p[0] != c)
        return false;
    *s = slice_skip(*s, 1);
    return true;
}

static struct decimal split(struct slice s)
{
    struct decimal d = {.negative = take(&s, '-')};

    d.whole = take_digits(&s);
    if (take(&s, '.'))
        d.fraction = take_digits(&s);
    if (take(&s, 'e') || take(&s, 'E')) {
        bool minus = take(&s, '-');
        if (!minus)
            take(&s, '+');
        struct slice digits = take_digits(&s);
        for (size_t i = 0; i < digits.n; i++)
            d.exp = MIN(d.exp * 10 + (digits.p[i] - '0'), (int64_t)EXP_MAX);
        if (minus)
            d.exp = -d.exp;
    }
    return d;
}

static uint8_t digit_at(const struct decimal *d, size_t i)
{
    uint8_t c = i < d->whole.n ? d->whole.p[i] : d->fraction.p[i - d->whole.n];

    return (uint8_t)(c - '0');
}

/* The digits as a number: 0, -EINVAL when some stand behind the point, -ERANGE. */
static int magnitude(const struct decimal *d, uint64_t *ret)
{
    size_t n = d->whole.n + d->fraction.n;
    int64_t kept = (int64_t)d->whole.n + d->exp; /* digits before the point */
    uint64_t v = 0;

    for (size_t i = 0; i < n; i++) {
        uint8_t digit = digit_at(d, i);
        if ((int64_t)i >= kept) {
            if (digit)
                return -EINVAL;
        } else if (__builtin_mul_overflow(v, 10, &v) || __builtin_add_overflow(v, digit, &v)) {
            return -ERANGE;
        }
    }
    for (int64_t i = (int64_t)n; v && i < kept; i++)
        if (__builtin_mul_overflow(v, 10, &v))
            return -ERANGE;
    *ret = v;
    return 0;
}

/* Most numbers are up to 19 plain digits, which cannot overflow. */
static bool read_plain(struct slice s, uint64_t *ret)
{
    uint64_t v = 0;
    size_t n = 0;

    for (; n < MIN(s.n, (size_t)19) && s.p[n] >= '0' && s.p[n] <= '9'; n++)
        v = v * 10 + (uint8_t)(s.p[n] - '0');
    *ret = v;
    return n == s.n;
}

int json_to_i64(const struct json *v, int64_t *ret)
{
    uint64_t n;

    if (!v || v->kind != JSON_NUM)
        return -EINVAL;
    if (read_plain(v->text, &n) && n <= INT64_MAX) {
        *ret = (int64_t)n;
        return 0;
    }
    struct decimal d = split(v->text);
    int r = magnitude(&d, &n);
    if (r < 0)
        return r;
    if (n > (uint64_t)INT64_MAX + d.negative)
        return -ERANGE;
    *ret = d.negative ? (int64_t)(0 - n) : (int64_t)n;
    return 0;
}

int json_to_u64(const struct json *v, uint64_t *ret)
{
    uint64_t n;

    if (!v || v->kind != JSON_NUM)
        return -EINVAL;
    struct decimal d = split(v->text);
    int r = magnitude(&d, &n);
    if (r < 0)
        return r;
    if (d.negative && n)
        return -ERANGE;
    *ret = n;
    return 0;
}
