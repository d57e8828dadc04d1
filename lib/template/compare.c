#include "template/compare.h"

static int incompatible(struct template_call *c, struct value a, struct value b)
{

    return template_fail(c, ERR_CONFIG, "incompatible types for comparison: %T and %T", a, b);
}

/* <0, 0, >0 of numbers that are int or uint. */
static int compare_whole(struct value a, struct value b)
{
    bool a_below = value_basic(a) == BASIC_INT && a.i < 0;
    bool b_below = value_basic(b) == BASIC_INT && b.i < 0;

    if (a_below != b_below)
        return a_below ? -1 : 1;
    if (a_below)
        return a.i < b.i ? -1 : a.i > b.i;
    return a.u < b.u ? -1 : a.u > b.u;
}

static bool is_whole(enum value_basic b)
{
    return b == BASIC_INT || b == BASIC_UINT;
}

/* A json.Number compares as a string, and with a number as a number, which Go would refuse. */
static void align(struct value *a, struct value *b)
{
    if (a->kind != VALUE_STR || b->kind != VALUE_STR) {
        *a = value_numeric(*a);
        *b = value_numeric(*b);
    }
}

/* Whether a == b, in *ret. */
static int equal(struct template_call *c, struct value a, struct value b, bool *ret)
{
    align(&a, &b);
    enum value_basic is = value_basic(a), other = value_basic(b);

    if (is_whole(is) && is_whole(other)) {
        *ret = compare_whole(a, b) == 0;
    } else if (a.kind == VALUE_NONE || b.kind == VALUE_NONE) {
        *ret = a.kind == b.kind;
    } else if (is != other) {
        return incompatible(c, a, b);
    } else if (is == BASIC_BOOL) {
        *ret = a.truth == b.truth;
    } else if (is == BASIC_FLOAT) {
        *ret = !(a.f < b.f) && !(a.f > b.f) && a.f - a.f == b.f - b.f; /* NaN is none */
    } else if (is == BASIC_STR) {
        *ret = slice_eq(a.s, b.s);
    } else {
        return template_fail(c, ERR_CONFIG, "non-comparable type %T", b);
    }
    return 0;
}

/* <0, 0, >0; *ret_ordered: false when one is no number. */
static int order(struct template_call *c, int *ret, bool *ret_ordered)
{
    struct value a = c->args[0], b = c->args[1];
    align(&a, &b);
    enum value_basic is = value_basic(a), other = value_basic(b);

    *ret_ordered = true;
    if (is == BASIC_NONE || other == BASIC_NONE || (is == BASIC_BOOL && other == BASIC_BOOL))
        return template_fail(c, ERR_CONFIG, "invalid type for comparison");
    if (is_whole(is) && is_whole(other)) {
        *ret = compare_whole(a, b);
    } else if (is != other) {
        return incompatible(c, a, b);
    } else if (is == BASIC_FLOAT) {
        *ret = a.f < b.f ? -1 : a.f > b.f;
        *ret_ordered = a.f == a.f && b.f == b.f;
    } else {
        *ret = slice_cmp(a.s, b.s);
    }
    return 0;
}

int compare_eq(struct template_call *c)
{
    bool found = false;
    int r = 0;

    if (c->n < 2)
        return template_fail(c, ERR_CONFIG, "missing argument for comparison");
    for (size_t i = 1; i < c->n && r == 0 && !found; i++)
        r = equal(c, c->args[0], c->args[i], &found);
    c->ret = value_bool(found);
    return r;
}

int compare_ne(struct template_call *c)
{
    int r = compare_eq(c);

    c->ret.truth = !c->ret.truth;
    return r;
}

int compare_lt(struct template_call *c)
{
    bool ordered;
    int o = 0, r = order(c, &o, &ordered);

    c->ret = value_bool(ordered && o < 0);
    return r;
}

int compare_le(struct template_call *c)
{
    bool ordered;
    int o = 0, r = order(c, &o, &ordered);

    c->ret = value_bool(ordered && o <= 0);
    return r;
}

/* Go takes these two for the opposite of the others, also where one is no number. */
int compare_gt(struct template_call *c)
{
    int r = compare_le(c);

    c->ret.truth = !c->ret.truth;
    return r;
}

int compare_ge(struct template_call *c)
{
    int r = compare_lt(c);

    c->ret.truth = !c->ret.truth;
    return r;
}
