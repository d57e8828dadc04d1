#include "template/yaml_value.h"

#include <ctype.h>
#include <yaml.h>

#include "template/format.h"

#define NUMBER_MAX 400 /* bytes; longer ones are texts */

/*
 * What a text without quotes is.
 */

static bool is_one_of(const char *s, const char *const *names)
{
    for (; *names; names++)
        if (strcmp(s, *names) == 0)
            return true;
    return false;
}

static bool read_word(const char *s, struct value *ret)
{
    static const char *const nothing[] = {"", "~", "null", "Null", "NULL", NULL};
    static const char *const yes[] = {"y",    "Y",    "yes", "Yes", "YES", "true",
                                      "True", "TRUE", "on",  "On",  "ON",  NULL};
    static const char *const no[] = {"n",     "N",     "no",  "No",  "NO",  "false",
                                     "False", "FALSE", "off", "Off", "OFF", NULL};

    *ret = is_one_of(s, nothing) ? value_nil() : value_bool(is_one_of(s, yes));
    return ret->kind == VALUE_NONE || ret->truth || is_one_of(s, no);
}

static bool read_number(const char *s, struct value *ret)
{
    char digits[NUMBER_MAX];
    size_t n = 0;
    char *end;

    for (; *s && n + 1 < sizeof digits; s++)
        if (*s != '_')
            digits[n++] = *s;
    digits[n] = 0;
    const bool negative = digits[0] == '-';
    const char *at = digits + (negative || digits[0] == '+');
    if (*s || (!isdigit((unsigned char)*at) && (*at != '.' || !isdigit((unsigned char)at[1]))))
        return false;
    const int base = strncmp(at, "0b", 2) == 0 ? 2 : strncmp(at, "0o", 2) == 0 ? 8 : 0;
    errno = 0;
    const long long v = strtoll(at + (base ? 2 : 0), &end, base);
    if (!*end && !errno) {
        *ret = value_int(negative ? -v : v);
        return true;
    }
    *ret = value_float(strtod(digits, &end));
    return !*end && !strpbrk(digits, "xXpP");
}

/* The value that it stands for when nothing is quoted; a text: that itself. */
static struct value resolve(struct slice text)
{
    const char *s = (const char *)text.p;
    struct value v;

    if (strlen(s) == text.n && (read_word(s, &v) || read_number(s, &v)))
        return v;
    return value_str(text);
}

/* 2001-1-31, with a time behind it or without. */
static bool is_date(const char *s)
{
    static const char form[] = "dddd-d-d";

    for (const char *f = form; *f; f++) {
        if (*f == '-' ? *s != '-' : !isdigit((unsigned char)*s))
            return false;
        s++;
        if (f > form + 4 && *f == 'd' && isdigit((unsigned char)*s))
            s++;
    }
    return !*s || strchr("Tt ", *s);
}

/* 1:30 was a number once. */
static bool is_sexagesimal(const char *s)
{
    s += *s == '-' || *s == '+';
    return isdigit((unsigned char)*s) && strchr(s, ':') && !s[strspn(s, "0123456789_:.")];
}

static bool needs_quotes(struct slice text)
{
    const char *s = (const char *)text.p;

    return resolve(text).kind != VALUE_STR || is_date(s) || is_sexagesimal(s);
}

/*
 * Reading.
 */

struct reader {
    yaml_document_t doc;
    struct arena *a;
    size_t left;
    struct err *e;
};

static int read_node(struct reader *r, int id, int deep, struct value *ret);

static int read_list(struct reader *r, const yaml_node_t *n, int deep, struct value *ret)
{
    const size_t count = (size_t)(n->data.sequence.items.top - n->data.sequence.items.start);
    struct value_list *l = value_list_new(r->a, VALUE_ANY, count);
    int failure = l ? 0 : -ENOBUFS;

    for (size_t i = 0; i < count && failure == 0; i++)
        failure = read_node(r, n->data.sequence.items.start[i], deep + 1, &l->items[i]);
    *ret = value_boxed(value_of_list(l));
    return failure;
}

static int read_map(struct reader *r, const yaml_node_t *n, int deep, struct value *ret)
{
    struct value_map *m = value_map_new(r->a, VALUE_ANY);
    int failure = m ? 0 : -ENOBUFS;

    for (const yaml_node_pair_t *p = n->data.mapping.pairs.start;
         p < n->data.mapping.pairs.top && failure == 0; p++) {
        const yaml_node_t *k = yaml_document_get_node(&r->doc, p->key);
        struct value v;
        if (!k || k->type != YAML_SCALAR_NODE)
            return err_say(r->e, ERR_CONFIG, "line %zu: expected a name before ':'",
                           n->start_mark.line + 1);
        const uint8_t *key = arena_dup(r->a, k->data.scalar.value, k->data.scalar.length);
        failure = key ? read_node(r, p->value, deep + 1, &v) : -ENOBUFS;
        if (failure == 0)
            failure = value_map_set(r->a, m, slice_of(key, k->data.scalar.length), v);
    }
    *ret = value_boxed(value_of_map(m));
    return failure;
}

static int read_node(struct reader *r, int id, int deep, struct value *ret)
{
    const yaml_node_t *n = yaml_document_get_node(&r->doc, id);

    *ret = value_nil();
    if (!n)
        return 0;
    if (deep > YAML_DEEP_MAX || r->left-- == 0)
        return err_say(r->e, ERR_LIMIT, "line %zu: more than %d deep, or more than %d values",
                       n->start_mark.line + 1, YAML_DEEP_MAX, YAML_VALUES_MAX);
    if (n->type == YAML_SEQUENCE_NODE)
        return read_list(r, n, deep, ret);
    if (n->type == YAML_MAPPING_NODE)
        return read_map(r, n, deep, ret);
    const uint8_t *kept = arena_dup(r->a, n->data.scalar.value, n->data.scalar.length);
    if (!kept)
        return -ENOBUFS;
    const struct slice text = slice_of(kept, n->data.scalar.length);
    *ret = value_boxed(n->data.scalar.style == YAML_PLAIN_SCALAR_STYLE ? resolve(text)
                                                                       : value_str(text));
    return 0;
}

int yaml_to_value(struct arena *a, struct slice text, struct value *ret, struct err *e)
{
    struct reader r = {.a = a, .left = YAML_VALUES_MAX, .e = e};
    yaml_parser_t p;
    int failure;

    if (!yaml_parser_initialize(&p))
        return err_set(e, -ENOMEM, "libyaml");
    yaml_parser_set_input_string(&p, text.n ? text.p : (const uint8_t *)"", text.n);
    if (yaml_parser_load(&p, &r.doc)) {
        failure = read_node(&r, 1, 0, ret);
        yaml_document_delete(&r.doc);
    } else {
        failure = err_say(e, ERR_CONFIG, "yaml: line %zu: %s", p.problem_mark.line + 1,
                          p.problem ? p.problem : "no YAML");
    }
    yaml_parser_delete(&p);
    return failure;
}

/*
 * Writing.
 */

struct writer {
    yaml_emitter_t emitter;
    struct buf *out;
    int failure;
};

static int take_bytes(void *ctx, unsigned char *bytes, size_t n)
{
    struct writer *w = ctx;

    if (w->failure == 0)
        w->failure = buf_append(w->out, bytes, n);
    return w->failure == 0;
}

/* made: what initialised the event said. */
static void emit(struct writer *w, yaml_event_t *event, int made)
{
    if (!made || !yaml_emitter_emit(&w->emitter, event))
        w->failure = w->failure ? w->failure : -ENOBUFS;
}

static void put_scalar(struct writer *w, struct slice s, yaml_scalar_style_t style)
{
    yaml_event_t event;
    const uint8_t *text = s.n ? s.p : (const uint8_t *)"";

    emit(w, &event, yaml_scalar_event_initialize(&event, NULL, NULL, text, (int)s.n, 1, 1, style));
}

static void put_text(struct writer *w, struct slice s)
{
    cleanup_free char *text = xasprintf("%.*s", (int)s.n, s.n ? (const char *)s.p : "");
    const bool lines = s.n && memchr(s.p, '\n', s.n);

    put_scalar(w, s,
               lines                                        ? YAML_LITERAL_SCALAR_STYLE
               : needs_quotes(slice_of(text, strlen(text))) ? YAML_DOUBLE_QUOTED_SCALAR_STYLE
                                                            : YAML_PLAIN_SCALAR_STYLE);
}

static bool is_letter(uint8_t c)
{
    return isalpha(c) || c >= 0x80;
}

/* The order of yaml.v2, in which a2 stands before a10. */
static int by_name(const void *a, const void *b)
{
    const struct slice x = (*(const struct value_member *const *)a)->key;
    const struct slice y = (*(const struct value_member *const *)b)->key;
    size_t i = 0, xi, yi;
    uint64_t xn = 0, yn = 0;

    while (i < x.n && i < y.n && x.p[i] == y.p[i])
        i++;
    if (i == x.n || i == y.n)
        return x.n < y.n ? -1 : x.n > y.n;
    if (is_letter(x.p[i]) || is_letter(y.p[i]))
        return is_letter(x.p[i]) && is_letter(y.p[i]) ? x.p[i] - y.p[i]
               : is_letter(y.p[i])                    ? -1
                                                      : 1;
    if (x.p[i] == '0' || y.p[i] == '0')
        for (size_t j = i; j-- > 0 && isdigit(x.p[j]);)
            if (x.p[j] != '0') {
                xn = yn = 1;
                break;
            }
    for (xi = i; xi < x.n && isdigit(x.p[xi]); xi++)
        xn = xn * 10 + x.p[xi] - '0';
    for (yi = i; yi < y.n && isdigit(y.p[yi]); yi++)
        yn = yn * 10 + y.p[yi] - '0';
    if (xn != yn)
        return xn < yn ? -1 : 1;
    return xi != yi ? (xi < yi ? -1 : 1) : x.p[i] - y.p[i];
}

static void put(struct writer *w, struct value v, int deep);

static void put_map(struct writer *w, const struct value_map *m, int deep)
{
    const struct value_member **order = xcalloc(m->n + 1, sizeof *order);
    yaml_event_t event;

    for (size_t i = 0; i < m->n; i++)
        order[i] = &m->members[i];
    qsort(order, m->n, sizeof *order, by_name);
    emit(w, &event,
         yaml_mapping_start_event_initialize(&event, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE));
    for (size_t i = 0; i < m->n && w->failure == 0; i++) {
        put_text(w, order[i]->key);
        put(w, order[i]->value, deep + 1);
    }
    if (w->failure == 0)
        emit(w, &event, yaml_mapping_end_event_initialize(&event));
    free(order);
}

static void put_list(struct writer *w, const struct value_list *l, int deep)
{
    yaml_event_t event;

    emit(w, &event,
         yaml_sequence_start_event_initialize(&event, NULL, NULL, 1, YAML_BLOCK_SEQUENCE_STYLE));
    for (size_t i = 0; i < l->n && w->failure == 0; i++)
        put(w, l->items[i], deep + 1);
    if (w->failure == 0)
        emit(w, &event, yaml_sequence_end_event_initialize(&event));
}

static void put(struct writer *w, struct value v, int deep)
{
    cleanup_buf struct buf text = {.max = NUMBER_MAX};

    if (deep > YAML_DEEP_MAX) {
        w->failure = ERR_LIMIT;
    } else if (v.kind == VALUE_LIST) {
        put_list(w, v.list, deep);
    } else if (v.kind == VALUE_MAP) {
        put_map(w, v.map, deep);
    } else if (v.kind == VALUE_STR) {
        put_text(w, v.s);
    } else if (v.kind == VALUE_NONE) {
        put_scalar(w, SLICE_LIT("null"), YAML_PLAIN_SCALAR_STYLE);
    } else {
        w->failure = format_value(&text, v);
        if (w->failure == 0)
            put_scalar(w, buf_slice(&text), YAML_PLAIN_SCALAR_STYLE);
    }
}

int yaml_from_value(struct value v, struct buf *out, struct err *e)
{
    struct writer w = {.out = out};
    yaml_event_t event;

    if (!yaml_emitter_initialize(&w.emitter))
        return err_set(e, -ENOMEM, "libyaml");
    yaml_emitter_set_output(&w.emitter, take_bytes, &w);
    yaml_emitter_set_unicode(&w.emitter, 1);
    emit(&w, &event, yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING));
    if (w.failure == 0)
        emit(&w, &event, yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1));
    if (w.failure == 0)
        put(&w, v, 0);
    if (w.failure == 0)
        emit(&w, &event, yaml_document_end_event_initialize(&event, 1));
    if (w.failure == 0)
        emit(&w, &event, yaml_stream_end_event_initialize(&event));
    yaml_emitter_delete(&w.emitter);
    return w.failure == ERR_LIMIT
               ? err_say(e, ERR_LIMIT, "more than %d lists and maps in each other", YAML_DEEP_MAX)
               : w.failure;
}
