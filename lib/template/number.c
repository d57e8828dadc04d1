/* Numbers as they are written in templates: Go's literals (The Go Programming Language
 * Specification, "Integer literals", "Floating-point literals"). */
#include "template/tree.h"

#include "base/goquote.h"
#include "base/hex.h"

#define DIGITS_MAX 400 /* of a float: past that only zeros make sense */

/* The digits without sign, prefix and '_'. *ret_base: 0 when the prefix stands before nothing. */
static struct slice digits_of(struct slice text, unsigned *ret_base, bool *ret_negative)
{
    static const struct {
        char letter;
        unsigned base;
    } prefixes[] = {{'x', 16}, {'o', 8}, {'b', 2}};

    *ret_base = 10;
    *ret_negative = text.n && text.p[0] == '-';
    if (text.n && (text.p[0] == '-' || text.p[0] == '+'))
        text = slice_skip(text, 1);
    if (text.n < 2 || text.p[0] != '0')
        return text;
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
        if ((text.p[1] | 0x20) == prefixes[i].letter) {
            *ret_base = prefixes[i].base;
            return slice_skip(text, 2);
        }
    *ret_base = 8;
    return slice_skip(text, 1);
}

/* '_' may stand between digits, and behind a prefix. */
static bool underscores_are_good(struct slice digits, bool behind_prefix)
{
    bool digit = behind_prefix;

    for (size_t i = 0; i < digits.n; i++) {
        if (digits.p[i] == '_' && !digit)
            return false;
        digit = digits.p[i] != '_';
    }
    return digits.n == 0 || digit;
}

/* 0, -EINVAL, -ERANGE. */
static int parse_whole(struct slice digits, unsigned base, uint64_t *ret)
{
    uint64_t v = 0;
    bool any = false, over = false;

    for (size_t i = 0; i < digits.n; i++) {
        int d = hex_digit(digits.p[i]);
        if (digits.p[i] == '_')
            continue;
        if (d < 0 || (unsigned)d >= base)
            return -EINVAL;
        any = true;
        over = over || __builtin_mul_overflow(v, (uint64_t)base, &v) ||
               __builtin_add_overflow(v, (uint64_t)d, &v);
    }
    *ret = v;
    return !any ? -EINVAL : over ? -ERANGE : 0;
}

static int parse_fraction(struct slice text, struct number *ret)
{
    char digits[DIGITS_MAX];
    size_t n = 0;
    char *end;

    if (text.n >= sizeof digits)
        return -EINVAL;
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] != '_')
            digits[n++] = (char)text.p[i];
    digits[n] = 0;
    bool hex = strpbrk(digits, "xX");
    if (hex && !strpbrk(digits, "pP"))
        return -EINVAL;
    ret->f = strtod(digits, &end);
    if (end == digits || *end || ret->f > __DBL_MAX__ || ret->f < -__DBL_MAX__)
        return -EINVAL;
    if (!strpbrk(digits, ".eEpP"))
        return -ERANGE;
    ret->is_float = ret->ideal_float = true;
    /* A fraction that is a whole number may be given where one is taken. */
    if (ret->f >= -0x1p63 && ret->f < 0x1p63 && (double)(int64_t)ret->f == ret->f) {
        ret->is_int = true;
        ret->i = (int64_t)ret->f;
    }
    if (ret->f >= 0 && ret->f < 0x1p64 && (double)(uint64_t)ret->f == ret->f) {
        ret->is_uint = true;
        ret->u = (uint64_t)ret->f;
    }
    return 0;
}

int number_parse(enum item_type type, struct slice text, struct number *ret)
{
    unsigned base;
    bool negative;
    uint64_t v;

    *ret = (struct number){0};
    if (type == ITEM_CHAR_CONSTANT) {
        uint32_t c;
        if (go_unquote_char(&text, &c) < 0 || text.n)
            return -EINVAL;
        *ret = (struct number){
            .is_int = true, .is_uint = true, .is_float = true, .i = c, .u = c, .f = c};
        return 0;
    }
    struct slice digits = digits_of(text, &base, &negative);
    if (!underscores_are_good(digits, base != 10))
        return -EINVAL;
    int r = parse_whole(digits, base, &v);
    if (r == -EINVAL)
        return parse_fraction(text, ret);
    if (r < 0 || (negative && v > (uint64_t)INT64_MAX + 1))
        return -ERANGE;
    ret->is_int = v <= INT64_MAX || negative;
    ret->i = negative ? (int64_t)(0 - v) : (int64_t)v;
    ret->is_uint = !negative || v == 0;
    ret->u = v;
    ret->is_float = true;
    ret->f = negative ? -(double)v : (double)v;
    return 0;
}
