#include "base/gotext.h"

#include "base/hex.h"
#include "base/goquote.h"

static int parse_error(const char *func, const char *s, const char *why, struct err *e)
{
    cleanup_buf struct buf quoted;

    buf_init(&quoted, ERR_MSG_MAX);
    if (go_quote(&quoted, slice_str(s)) < 0 || !buf_cstr(&quoted))
        return err_set(e, ERR_USAGE, "strconv.%s: %s", func, why);
    return err_set(e, ERR_USAGE, "strconv.%s: parsing %s: %s", func, buf_cstr(&quoted), why);
}

/* Digits only. 0, -EINVAL or -ERANGE. */
static int parse_digits(const char *s, unsigned base, uint64_t *ret)
{
    uint64_t v = 0;

    if (!*s)
        return -EINVAL;
    for (; *s; s++) {
        int d = hex_digit((uint8_t)*s);
        if (d < 0 || (unsigned)d >= base)
            return -EINVAL;
        if (__builtin_mul_overflow(v, base, &v) || __builtin_add_overflow(v, (unsigned)d, &v))
            return -ERANGE;
    }
    *ret = v;
    return 0;
}

static const char *reason(int r)
{
    return r == -ERANGE ? "value out of range" : "invalid syntax";
}

int go_parse_uint(const char *s, unsigned base, uint64_t *ret, struct err *e)
{
    int r = parse_digits(s, base, ret);

    return r < 0 ? parse_error("ParseUint", s, reason(r), e) : 0;
}

int go_parse_int(const char *s, unsigned base, int64_t *ret, struct err *e)
{
    bool negative = s[0] == '-';
    uint64_t v = 0;
    int r = parse_digits(s + (negative || s[0] == '+'), base, &v);

    if (r == 0 && v > (uint64_t)INT64_MAX + negative)
        r = -ERANGE;
    if (r < 0)
        return parse_error("ParseInt", s, reason(r), e);
    *ret = negative ? (int64_t)(0 - v) : (int64_t)v;
    return 0;
}
