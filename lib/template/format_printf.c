/* Printf: flags, widths, precisions and indexes, after doPrintf of Go's fmt. */
#include "template/printer.h"

#include "base/utf8.h"

struct formats {
    struct printer p;
    struct slice rest; /* of the format */
    const struct value *args;
    size_t nargs, at;
    bool reordered; /* by %[n] */
    bool good;      /* the last %[n] was */
    bool indexed;   /* it stands right before this place */
};

static bool take_byte(struct formats *f, char c)
{
    if (f->rest.n == 0 || f->rest.p[0] != c)
        return false;
    f->rest = slice_skip(f->rest, 1);
    return true;
}

/* Decimal digits, or NONE. Past FORMAT_WIDTH_MAX the rest of the format is gone, as in Go. */
static int take_number(struct formats *f)
{
    int v = NONE;

    while (f->rest.n && f->rest.p[0] >= '0' && f->rest.p[0] <= '9') {
        v = (v == NONE ? 0 : v) * 10 + (f->rest.p[0] - '0');
        f->rest = slice_skip(f->rest, 1);
        if (v > FORMAT_WIDTH_MAX) {
            f->rest.n = 0;
            return NONE;
        }
    }
    return v;
}

/* %[n]: the next argument is the nth. */
static void take_index(struct formats *f)
{
    const uint8_t *end;

    f->indexed = false;
    if (f->rest.n == 0 || f->rest.p[0] != '[')
        return;
    f->reordered = true;
    end = memchr(f->rest.p, ']', f->rest.n);
    if (!end) {
        f->good = false;
        f->rest = slice_skip(f->rest, 1);
        return;
    }
    struct slice behind = slice_skip(f->rest, (size_t)(end - f->rest.p) + 1);
    f->rest = slice_skip(f->rest, 1);
    int n = take_number(f);
    f->indexed = n > 0 && f->rest.p == end && (size_t)n <= f->nargs;
    f->good = f->good && f->indexed;
    if (f->indexed)
        f->at = (size_t)n - 1;
    f->rest = behind;
}

/* "*": the number is an argument. Whether it was one. */
static bool take_star(struct formats *f, int *ret)
{
    const struct value *v = f->at < f->nargs ? &f->args[f->at++] : NULL;
    enum value_basic basic = v ? value_basic(*v) : BASIC_NONE;

    f->indexed = false;
    *ret = NONE;
    if ((basic == BASIC_INT && v->i <= FORMAT_WIDTH_MAX && v->i >= -FORMAT_WIDTH_MAX) ||
        (basic == BASIC_UINT && v->u <= FORMAT_WIDTH_MAX)) {
        *ret = (int)v->i;
        return true;
    }
    return false;
}

static void take_flags(struct formats *f)
{
    struct verb *v = &f->p.v;
    const struct {
        char letter;
        bool *flag;
    } flags[] = {
        {'#', &v->sharp}, {'0', &v->zero}, {'+', &v->plus}, {'-', &v->minus}, {' ', &v->space}};

    for (size_t i = 0; i < ARRAY_LEN(flags);)
        if (take_byte(f, flags[i].letter)) {
            *flags[i].flag = true;
            i = 0;
        } else {
            i++;
        }
}

static void take_width(struct formats *f)
{
    struct verb *v = &f->p.v;
    bool indexed = f->indexed;

    if (!take_byte(f, '*')) {
        v->width = take_number(f);
        f->good = f->good && !(indexed && v->width != NONE); /* %[3]2d */
        return;
    }
    if (!take_star(f, &v->width)) {
        printer_str(&f->p, "%!(BADWIDTH)");
    } else if (v->width < 0) {
        v->width = -v->width;
        v->minus = true;
        v->zero = false;
    }
}

static void take_precision(struct formats *f)
{
    struct verb *v = &f->p.v;

    if (f->rest.n < 2 || !take_byte(f, '.'))
        return;
    f->good = f->good && !f->indexed; /* %[3].2d */
    take_index(f);
    if (take_byte(f, '*')) {
        if (!take_star(f, &v->precision) || v->precision < 0) {
            printer_str(&f->p, "%!(BADPREC)");
            v->precision = NONE;
        }
        return;
    }
    v->precision = take_number(f);
    if (v->precision == NONE)
        v->precision = 0;
}

/* The letter, and the argument as it says. */
static void apply(struct formats *f)
{
    struct verb *v = &f->p.v;
    size_t n;

    if (f->rest.n == 0) {
        printer_str(&f->p, "%!(NOVERB)");
        return;
    }
    v->letter = utf8_decode(f->rest, &n);
    f->rest = slice_skip(f->rest, n);
    if (v->letter == '%') {
        printer_str(&f->p, "%");
    } else if (!f->good || f->at >= f->nargs) {
        printer_str(&f->p, "%!");
        printer_letter(&f->p, v->letter);
        printer_str(&f->p, f->good ? "(MISSING)" : "(BADINDEX)");
    } else {
        if (v->letter == 'v') {
            v->sharp_v = v->sharp;
            v->plus_v = v->plus;
            v->sharp = v->plus = false;
        }
        printer_arg(&f->p, f->args[f->at++]);
    }
}

/* "%!(EXTRA int=3, string=x)" */
static void print_extra(struct formats *f)
{
    char type[VALUE_TYPE_MAX];

    f->p.v = printer_as_v;
    printer_str(&f->p, "%!(EXTRA ");
    for (size_t i = f->at; i < f->nargs; i++) {
        struct value v = value_unboxed(f->args[i]);
        if (i > f->at)
            printer_str(&f->p, ", ");
        if (v.kind != VALUE_NONE) {
            printer_str(&f->p, value_type(v, type));
            printer_str(&f->p, "=");
        }
        printer_arg(&f->p, v);
    }
    printer_str(&f->p, ")");
}

int format_printf(struct buf *out, struct slice format, const struct value *args, size_t n)
{
    struct formats f = {.p = {.out = out}, .rest = format, .args = args, .nargs = n};

    while (f.rest.n && !f.p.failure) {
        const uint8_t *percent = memchr(f.rest.p, '%', f.rest.n);
        size_t plain = percent ? (size_t)(percent - f.rest.p) : f.rest.n;
        printer_put(&f.p, slice_of(f.rest.p, plain));
        f.rest = slice_skip(f.rest, plain);
        if (!take_byte(&f, '%'))
            break;
        f.p.v = printer_as_v;
        f.good = true;
        take_flags(&f);
        take_index(&f);
        take_width(&f);
        take_precision(&f);
        if (!f.indexed)
            take_index(&f);
        apply(&f);
    }
    if (!f.reordered && f.at < n)
        print_extra(&f);
    return f.p.failure;
}
