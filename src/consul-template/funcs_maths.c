/* Numbers. In pipes the value comes last: 5 | subtract 2 is 3. */
#include "consul-template/funcs.h"

enum operation { ADD, SUBTRACT, MULTIPLY, DIVIDE, MODULO, MINIMUM, MAXIMUM };
static const char *const names[] = {"add",    "subtract", "multiply", "divide",
                                    "modulo", "minimum",  "maximum"};

static double as_float(struct value v)
{
    return value_basic(v) == BASIC_FLOAT  ? v.f
           : value_basic(v) == BASIC_UINT ? (double)v.u
                                          : (double)v.i;
}

static int with_floats(enum operation op, double a, double b, double *ret)
{
    *ret = op == ADD ? a + b : op == SUBTRACT ? a - b : op == MULTIPLY ? a * b : a / b;
    return 0;
}

/* Go's numbers wrap around; the one division that C does not have is that of the lowest by -1. */
static int with_ints(struct template_call *c, enum operation op, bool is_signed, uint64_t a,
                     uint64_t b, uint64_t *ret)
{
    if (op >= DIVIDE && !b)
        return template_fail(c, ERR_CONFIG, "runtime error: integer divide by zero");
    if (op == DIVIDE)
        *ret = !is_signed ? a / b : (int64_t)b == -1 ? 0 - a : (uint64_t)((int64_t)a / (int64_t)b);
    else if (op == MODULO)
        *ret = !is_signed ? a % b : (int64_t)b == -1 ? 0 : (uint64_t)((int64_t)a % (int64_t)b);
    else
        *ret = op == ADD ? a + b : op == SUBTRACT ? a - b : a * b;
    return 0;
}

static struct value wide(struct value v)
{
    const enum value_basic b = value_basic(v);

    v.kind = b == BASIC_INT ? VALUE_INT64 : b == BASIC_UINT ? VALUE_UINT64 : VALUE_FLOAT;
    return value_boxed(v);
}

static int compute(struct template_call *c, enum operation op)
{
    const struct value b = value_numeric(c->args[0]), a = value_numeric(c->args[1]);
    const enum value_basic x = value_basic(a), y = value_basic(b);
    const bool floats = x == BASIC_FLOAT || y == BASIC_FLOAT;
    const bool is_signed = x == BASIC_INT || y == BASIC_INT;

    for (size_t i = 2; i-- > 0;) {
        const enum value_basic one = i ? x : y;
        if (one == BASIC_NONE || one == BASIC_BOOL || one == BASIC_STR ||
            (one == BASIC_FLOAT && op == MODULO))
            return template_fail(c, ERR_CONFIG, "%v: unknown type for %q (%T)",
                                 template_words(names[op]), c->args[i], c->args[i]);
    }
    if (op == MINIMUM || op == MAXIMUM) {
        const bool less = floats ? as_float(a) < as_float(b) : is_signed ? a.i < b.i : a.u < b.u;
        const bool more = floats ? as_float(a) > as_float(b) : is_signed ? a.i > b.i : a.u > b.u;
        c->ret = wide((op == MINIMUM ? less : more) ? a : b);
        return 0;
    }
    c->ret = (struct value){.boxed = true,
                            .kind = floats      ? VALUE_FLOAT
                                    : is_signed ? VALUE_INT64
                                                : VALUE_UINT64};
    return floats ? with_floats(op, as_float(a), as_float(b), &c->ret.f)
                  : with_ints(c, op, is_signed, a.u, b.u, &c->ret.u);
}

#define CALL(name, op)                                                                             \
    static int name(struct template_call *c)                                                       \
    {                                                                                              \
        return compute(c, op);                                                                     \
    }
CALL(call_add, ADD)
CALL(call_subtract, SUBTRACT)
CALL(call_multiply, MULTIPLY)
CALL(call_divide, DIVIDE)
CALL(call_modulo, MODULO)
CALL(call_minimum, MINIMUM)
CALL(call_maximum, MAXIMUM)

#define TWO VALUE_ANY "," VALUE_ANY
const struct template_func maths_funcs[] = {
    {"add", TWO, call_add},           {"subtract", TWO, call_subtract},
    {"multiply", TWO, call_multiply}, {"divide", TWO, call_divide},
    {"modulo", TWO, call_modulo},     {"minimum", TWO, call_minimum},
    {"maximum", TWO, call_maximum},   {NULL},
};
