#include "template/printer.h"

#include "base/err.h"
#include "base/goquote.h"
#include "base/utf8.h"

void printer_put(struct printer *p, struct slice s)
{
    if (p->failure == 0)
        p->failure = buf_append_slice(p->out, s);
}

void printer_str(struct printer *p, const char *s)
{
    printer_put(p, slice_str(s));
}

void printer_letter(struct printer *p, uint32_t c)
{
    uint8_t bytes[UTF8_MAX];

    printer_put(p, slice_of(bytes, utf8_encode(c, bytes)));
}

void printer_blanks(struct printer *p, int n, char blank)
{
    if (n <= 0 || p->failure || (p->failure = buf_reserve(p->out, (size_t)n)))
        return;
    memset(p->out->p + p->out->n, blank, (size_t)n);
    p->out->n += (size_t)n;
}

/* s in a field of the verb's width. */
void printer_pad(struct printer *p, struct slice s, bool zeros)
{
    int missing =
        p->v.width == NONE ? 0 : p->v.width - (int)MIN(utf8_count(s), (size_t)FORMAT_WIDTH_MAX);

    if (!p->v.minus)
        printer_blanks(p, missing, zeros ? '0' : ' ');
    printer_put(p, s);
    if (p->v.minus)
        printer_blanks(p, missing, ' ');
}

/* "%!d(string=x)" */
void printer_bad_verb(struct printer *p, struct value v)
{
    struct verb asked = p->v;
    char type[VALUE_TYPE_MAX];

    printer_str(p, "%!");
    printer_letter(p, asked.letter);
    if (v.kind == VALUE_NONE) {
        printer_str(p, "(<nil>)");
        return;
    }
    printer_str(p, "(");
    printer_str(p, value_type(value_unboxed(v), type));
    printer_str(p, "=");
    p->v.letter = 'v';
    printer_value(p, value_unboxed(v));
    p->v = asked;
    printer_str(p, ")");
}

/*
 * Text.
 */

static struct slice cut(const struct verb *v, struct slice s)
{
    struct slice rest = s;

    for (int i = 0; i < v->precision && rest.n; i++) {
        size_t n = utf8_char_len(rest);
        rest = slice_skip(rest, n ? n : 1);
    }
    return v->precision == NONE ? s : slice_of(s.p, s.n - rest.n);
}

static void print_hex(struct printer *p, struct slice s)
{
    const struct verb *v = &p->v;
    const char *prefix = !v->sharp ? "" : v->letter == 'X' ? "0X" : "0x";
    struct buf text;

    if (v->precision != NONE && (size_t)v->precision < s.n)
        s.n = (size_t)v->precision;
    buf_init(&text, 5 * s.n + 3);
    for (size_t i = 0; i < s.n; i++) {
        if (i == 0 || v->space)
            buf_printf(&text, "%s%s", i ? " " : "", prefix);
        buf_printf(&text, v->letter == 'X' ? "%02X" : "%02x", s.p[i]);
    }
    printer_pad(p, buf_slice(&text), v->zero);
    buf_deinit(&text);
}

/* Between double quotes, or back-quotes where %#q can. */
static void print_quoted(struct printer *p, struct slice s)
{
    bool raw = p->v.sharp && utf8_valid(s) && !memchr(s.p ? s.p : (const uint8_t *)"", '`', s.n);
    struct buf text;

    for (size_t i = 0; i < s.n && raw; i++)
        raw = (s.p[i] >= ' ' || s.p[i] == '\t') && s.p[i] != 0x7f;
    buf_init(&text, 10 * s.n + 3);
    if (raw)
        buf_printf(&text, "`%.*s`", (int)s.n, s.n ? (const char *)s.p : "");
    else
        go_quote(&text, s);
    printer_pad(p, buf_slice(&text), p->v.zero);
    buf_deinit(&text);
}

static void print_text(struct printer *p, struct value v, struct slice s)
{
    switch (p->v.letter) {
    case 'v':
        if (p->v.sharp_v)
            print_quoted(p, s);
        else
            printer_pad(p, cut(&p->v, s), p->v.zero);
        return;
    case 's':
        printer_pad(p, cut(&p->v, s), p->v.zero);
        return;
    case 'x':
    case 'X':
        print_hex(p, s);
        return;
    case 'q':
        print_quoted(p, cut(&p->v, s));
        return;
    default:
        printer_bad_verb(p, v);
    }
}

/*
 * What holds others.
 */

/* An item of a list, map or struct: nil prints as such whatever the verb. */
static void print_inner(struct printer *p, struct value v)
{
    if (v.kind == VALUE_NONE)
        printer_str(p, p->v.sharp_v ? VALUE_ANY "(nil)" : "<nil>");
    else
        printer_value(p, value_unboxed(v));
}

static void print_list(struct printer *p, const struct value_list *l)
{
    printer_str(p, p->v.sharp_v ? "{" : "[");
    for (size_t i = 0; i < l->n && !p->failure; i++) {
        if (i)
            printer_str(p, p->v.sharp_v ? ", " : " ");
        print_inner(p, l->items[i]);
    }
    printer_str(p, p->v.sharp_v ? "}" : "]");
}

static void print_map(struct printer *p, const struct value_map *m)
{
    printer_str(p, p->v.sharp_v ? "{" : "map[");
    for (size_t i = 0; i < m->n && !p->failure; i++) {
        if (i)
            printer_str(p, p->v.sharp_v ? ", " : " ");
        print_inner(p, value_str(value_map_at(m, i)->key));
        printer_str(p, ":");
        print_inner(p, value_map_at(m, i)->value);
    }
    printer_str(p, p->v.sharp_v ? "}" : "]");
}

static void print_struct(struct printer *p, struct value v)
{
    const struct value_type *type = v.st->type;
    struct buf text;

    if (type->text && !p->v.sharp_v && p->v.letter < 0x80 && strchr("vsxXq", (int)p->v.letter)) {
        buf_init(&text, FORMAT_WIDTH_MAX);
        type->text(v.st, &text);
        print_text(p, v, buf_slice(&text));
        buf_deinit(&text);
        return;
    }
    printer_str(p, "{");
    for (size_t i = 0; type->fields && type->fields[i] && !p->failure; i++) {
        if (i)
            printer_str(p, p->v.sharp_v ? ", " : " ");
        if (p->v.plus_v || p->v.sharp_v) {
            printer_str(p, type->fields[i]);
            printer_str(p, ":");
        }
        print_inner(p, v.st->fields[i]);
    }
    printer_str(p, "}");
}

static void print_holder(struct printer *p, struct value v)
{
    char type[VALUE_TYPE_MAX];

    if (p->depth == FORMAT_DEPTH_MAX || (p->depth == 0 && value_is_too_large(v))) {
        p->failure = p->failure ? p->failure : ERR_LIMIT;
        return;
    }
    p->depth++;
    if (p->v.sharp_v)
        printer_str(p, value_type(v, type));
    if (v.kind == VALUE_LIST)
        print_list(p, v.list);
    else if (v.kind == VALUE_MAP)
        print_map(p, v.map);
    else
        print_struct(p, v);
    p->depth--;
}

void printer_value(struct printer *p, struct value v)
{
    if (v.is_number && p->v.letter < 0x80 && strchr("bdeEfFgGo", (int)p->v.letter))
        v = value_numeric(v); /* Go would print its complaint about the verb. */
    switch (value_basic(v)) {
    case BASIC_BOOL:
        if (p->v.letter == 't' || p->v.letter == 'v')
            printer_pad(p, slice_str(v.truth ? "true" : "false"), p->v.zero);
        else
            printer_bad_verb(p, v);
        return;
    case BASIC_INT:
    case BASIC_UINT:
        printer_integer(p, v);
        return;
    case BASIC_FLOAT:
        printer_fraction(p, v);
        return;
    case BASIC_STR:
        print_text(p, v, v.s);
        return;
    case BASIC_NONE:
        print_holder(p, v);
    }
}

/* An argument of Print or of a verb. */
void printer_arg(struct printer *p, struct value v)
{
    char type[VALUE_TYPE_MAX];

    v.boxed = false;
    if (v.kind == VALUE_NONE && (p->v.letter == 'v' || p->v.letter == 'T'))
        printer_pad(p, SLICE_LIT("<nil>"), p->v.zero);
    else if (v.kind == VALUE_NONE || p->v.letter == 'p')
        printer_bad_verb(p, v);
    else if (p->v.letter == 'T')
        printer_pad(p, cut(&p->v, slice_str(value_type(v, type))), p->v.zero);
    else
        printer_value(p, v);
}

int format_value(struct buf *out, struct value v)
{
    struct printer p = {.out = out, .v = printer_as_v};

    printer_arg(&p, v);
    return p.failure;
}

int format_print(struct buf *out, const struct value *args, size_t n)
{
    struct printer p = {.out = out, .v = printer_as_v};

    for (size_t i = 0; i < n; i++) {
        if (i && args[i].kind != VALUE_STR && args[i - 1].kind != VALUE_STR)
            printer_str(&p, " ");
        printer_arg(&p, args[i]);
    }
    return p.failure;
}

int format_println(struct buf *out, const struct value *args, size_t n)
{
    struct printer p = {.out = out, .v = printer_as_v};

    for (size_t i = 0; i < n; i++) {
        if (i)
            printer_str(&p, " ");
        printer_arg(&p, args[i]);
    }
    printer_str(&p, "\n");
    return p.failure;
}
