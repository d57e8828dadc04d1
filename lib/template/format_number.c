/* Numbers under the verbs of Printf. */
#include "template/printer.h"

#include "base/goquote.h"
#include "base/utf8.h"

static void print_char(struct printer *p, uint64_t u, bool quoted)
{
    uint8_t bytes[UTF8_MAX];
    size_t n = utf8_encode(u > 0x10ffff ? UTF8_REPLACE : (uint32_t)u, bytes);
    struct buf text;

    if (!quoted) {
        printer_pad(p, slice_of(bytes, n), false);
        return;
    }
    /* '"' needs no escape between single quotes, and they do. */
    buf_init(&text, 32);
    go_quote(&text, slice_of(bytes, n));
    if (u == '"' || u == '\'') {
        buf_clear(&text);
        buf_append_str(&text, u == '"' ? "\"\"\"" : "'\\''");
    }
    text.p[0] = text.p[text.n - 1] = '\'';
    printer_pad(p, buf_slice(&text), false);
    buf_deinit(&text);
}

/* The digits of u before *at, moving it. */
static void digits_before(char **at, uint64_t u, unsigned base, bool upper)
{
    const char *digits = upper ? "0123456789ABCDEF" : "0123456789abcdef";

    do {
        *--*at = digits[u % base];
        u /= base;
    } while (u);
}

/* Zeros come from the precision, or from a width with the flag 0. */
static int zeros_wanted(const struct verb *v, bool sign)
{
    if (v->precision != NONE)
        return v->precision;
    return v->zero && !v->minus && v->width != NONE ? v->width - sign : 0;
}

static void print_digits(struct printer *p, uint64_t u, bool negative, unsigned base)
{
    char room[72], *end = room + sizeof room, *at = end;
    const struct verb *v = &p->v;
    const char *sign = negative ? "-" : v->plus ? "+" : v->space ? " " : "";
    const char *prefix = v->letter == 'O'                 ? "0o"
                         : !v->sharp                      ? ""
                         : base == 16 && v->letter == 'X' ? "0X"
                         : base == 16                     ? "0x"
                         : base == 2                      ? "0b"
                         : base == 8                      ? "0"
                                                          : "";
    struct buf text;

    if (v->precision == 0 && u == 0) {
        printer_blanks(p, v->width, ' ');
        return;
    }
    digits_before(&at, u, base, v->letter == 'X');
    int zeros = zeros_wanted(v, *sign) - (int)(end - at);
    if (base == 8 && v->sharp && (zeros > 0 || u == 0))
        prefix = "";
    buf_init(&text, FORMAT_WIDTH_MAX + 100);
    struct printer inner = {.out = &text};
    printer_str(&inner, sign);
    printer_str(&inner, prefix);
    printer_blanks(&inner, zeros, '0');
    printer_put(&inner, slice_of(at, (size_t)(end - at)));
    printer_pad(p, buf_slice(&text), false);
    buf_deinit(&text);
}

static void print_unicode(struct printer *p, uint64_t u)
{
    char text[40];
    uint8_t bytes[UTF8_MAX];
    int n = snprintf(text, sizeof text, "U+%04" PRIX64, u);

    if (p->v.sharp && u <= 0x10ffff && go_printable((uint32_t)u))
        snprintf(text + n, sizeof text - (size_t)n, " '%.*s'", (int)utf8_encode((uint32_t)u, bytes),
                 (const char *)bytes);
    printer_pad(p, slice_str(text), false);
}

void printer_integer(struct printer *p, struct value v)
{
    bool is_signed = value_basic(v) == BASIC_INT, negative = is_signed && v.i < 0;
    uint64_t u = negative ? 0 - (uint64_t)v.i : v.u;

    switch (p->v.letter) {
    case 'v':
        if (p->v.sharp_v && !is_signed) {
            struct verb asked = p->v;
            p->v.sharp = true;
            print_digits(p, u, false, 16);
            p->v = asked;
            return;
        }
        print_digits(p, u, negative, 10);
        return;
    case 'd':
        print_digits(p, u, negative, 10);
        return;
    case 'b':
        print_digits(p, u, negative, 2);
        return;
    case 'o':
    case 'O':
        print_digits(p, u, negative, 8);
        return;
    case 'x':
    case 'X':
        print_digits(p, u, negative, 16);
        return;
    case 'c':
    case 'q':
        print_char(p, v.u, p->v.letter == 'q');
        return;
    case 'U':
        print_unicode(p, v.u);
        return;
    default:
        printer_bad_verb(p, v);
    }
}

/* "0x1.8p+01": C's, whose exponent may have a single digit. */
static void hex_fraction(const struct verb *v, double f, struct buf *out)
{
    if (v->precision == NONE)
        buf_printf(out, v->letter == 'X' ? "%A" : "%a", f);
    else
        buf_printf(out, v->letter == 'X' ? "%.*A" : "%.*a", v->precision, f);
    if (out->n > 2 && (out->p[out->n - 2] == '+' || out->p[out->n - 2] == '-')) {
        uint8_t digit = out->p[out->n - 1];
        out->p[out->n - 1] = '0';
        buf_append_byte(out, digit);
    }
}

/* C's printf writes these as Go does, but for the shortest form. */
static void fraction_text(const struct verb *v, double f, struct buf *out)
{
    char shortest[FORMAT_FLOAT_MAX];
    int precision = v->precision;

    if (f != f || f - f != 0 || (precision == NONE && strchr("vgG", (int)v->letter))) {
        buf_append_str(out, format_float(f, shortest));
        for (size_t i = 0; i < out->n && v->letter == 'G'; i++)
            if (out->p[i] == 'e')
                out->p[i] = 'E';
        return;
    }
    if (v->letter == 'x' || v->letter == 'X') {
        hex_fraction(v, f, out);
        return;
    }
    precision = precision == NONE ? 6 : precision;
    if (v->letter == 'e')
        buf_printf(out, "%.*e", precision, f);
    else if (v->letter == 'E')
        buf_printf(out, "%.*E", precision, f);
    else if (v->letter == 'f' || v->letter == 'F')
        buf_printf(out, "%.*f", precision, f);
    else if (v->letter == 'G')
        buf_printf(out, "%.*G", precision, f);
    else
        buf_printf(out, "%.*g", precision, f);
}

void printer_fraction(struct printer *p, struct value value)
{
    const struct verb *v = &p->v;
    struct buf text;

    if (v->letter >= 0x80 || !v->letter || !strchr("veEfFgGxX", (int)v->letter)) {
        printer_bad_verb(p, value);
        return;
    }
    buf_init(&text, FORMAT_WIDTH_MAX + 400);
    fraction_text(v, value.f, &text);
    struct slice digits = buf_slice(&text);
    bool endless = value.f != value.f || value.f - value.f != 0;
    const char *sign = "";
    if (digits.n && (digits.p[0] == '-' || digits.p[0] == '+')) {
        sign = digits.p[0] == '-' ? "-" : "+";
        digits = slice_skip(digits, 1);
    } else if (v->plus || v->space) {
        sign = v->plus ? "+" : " ";
    }
    bool zeros = v->zero && !v->minus && v->width != NONE && !endless;
    if (zeros) {
        printer_str(p, sign);
        printer_blanks(p, v->width - (int)strlen(sign) - (int)digits.n, '0');
        printer_put(p, digits);
    } else {
        struct buf whole;
        buf_init(&whole, digits.n + 2);
        buf_append_str(&whole, sign);
        buf_append_slice(&whole, digits);
        printer_pad(p, buf_slice(&whole), false);
        buf_deinit(&whole);
    }
    buf_deinit(&text);
}
