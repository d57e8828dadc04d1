#include "confd/yaml_keys.h"

#include <yaml.h>

#include "base/buf.h"
#include "base/utf8.h"
#include "wire/json/json.h"

#define KEY_MAX    65536 /* bytes of a name with all it stands in */
#define KEYS_MAX   1000000
#define NUMBER_MAX 400
#define PAIR_TEXT  12 /* "\ud83d\ude00" */

struct walk {
    yaml_document_t doc;
    struct buf key;
    struct keys *ret;
    size_t left; /* keys that may still come: aliases multiply */
    struct err *e;
};

/* What yaml.v2 takes for truth values. */
static const char *truth_of(const char *s)
{
    static const char *const yes[] = {"y",    "Y",    "yes", "Yes", "YES", "true",
                                      "True", "TRUE", "on",  "On",  "ON"};
    static const char *const no[] = {"n",     "N",     "no",  "No",  "NO", "false",
                                     "False", "FALSE", "off", "Off", "OFF"};

    for (size_t i = 0; i < ARRAY_LEN(yes); i++)
        if (strcmp(s, yes[i]) == 0 || strcmp(s, no[i]) == 0)
            return strcmp(s, yes[i]) == 0 ? "true" : "false";
    return NULL;
}

/* A whole number in decimal; false when it is none of 64 bits. */
static bool whole_text(const char *s, char out[NUMBER_MAX])
{
    char digits[NUMBER_MAX];
    size_t n = 0;
    char *end;

    for (; *s && n + 1 < sizeof digits; s++)
        if (*s != '_')
            digits[n++] = *s;
    digits[n] = 0;
    const char *at = digits + (digits[0] == '-' || digits[0] == '+');
    int base = strncmp(at, "0b", 2) == 0 ? 2 : strncmp(at, "0o", 2) == 0 ? 8 : 0;
    if (*at < '0' || *at > '9' || *s)
        return false;
    errno = 0;
    long long v = strtoll(at + (base ? 2 : 0), &end, base);
    if (*end || errno)
        return false;
    snprintf(out, NUMBER_MAX, "%s%lld", digits[0] == '-' ? "-" : "", v);
    return true;
}

/* A fraction without exponent: strconv.FormatFloat(v, 'f', -1, 64). */
static bool fraction_text(const char *s, char out[NUMBER_MAX])
{
    size_t digits = strspn(s, "0123456789+-.eE");
    char *end;

    if (s[digits] || !strpbrk(s, "0123456789") || !strpbrk(s, ".eE"))
        return false;
    double v = strtod(s, &end);
    if (*end || v != v || v - v != 0)
        return false;
    for (int precision = 0; precision < 340; precision++) {
        snprintf(out, NUMBER_MAX, "%.*f", precision, v);
        if (!(strtod(out, NULL) < v) && !(strtod(out, NULL) > v))
            return true;
    }
    return false;
}

static void put_scalar(struct walk *w, const yaml_node_t *n)
{
    const char *text = (const char *)n->data.scalar.value;
    char number[NUMBER_MAX];
    struct slice value = slice_of(text, n->data.scalar.length);

    if (n->data.scalar.style == YAML_PLAIN_SCALAR_STYLE) {
        const char *truth = truth_of(text);
        if (!*text || strcmp(text, "~") == 0 || strcasecmp(text, "null") == 0)
            return; /* nothing is no value */
        if (truth)
            value = slice_str(truth);
        else if (whole_text(text, number) || fraction_text(text, number))
            value = slice_str(number);
    }
    keys_put(w->ret, w->key.n ? buf_slice(&w->key) : SLICE_LIT("/"), value, 0, 0);
}

static int walk(struct walk *w, int id, int deep);

static int walk_below(struct walk *w, struct slice name, int id, int deep)
{
    size_t before = w->key.n;
    int r = buf_append_byte(&w->key, '/');

    if (r == 0)
        r = buf_append_slice(&w->key, name);
    if (r < 0)
        return err_say(w->e, ERR_CONFIG, "a name longer than %d bytes", KEY_MAX);
    r = walk(w, id, deep + 1);
    w->key.n = before;
    return r;
}

static int walk_map(struct walk *w, const yaml_node_t *n, int deep)
{
    int r = 0;

    for (const yaml_node_pair_t *p = n->data.mapping.pairs.start;
         p < n->data.mapping.pairs.top && r == 0; p++) {
        const yaml_node_t *name = yaml_document_get_node(&w->doc, p->key);
        if (!name || name->type != YAML_SCALAR_NODE)
            return err_say(w->e, ERR_CONFIG, "line %zu: expected a name before ':'",
                           n->start_mark.line + 1);
        r = walk_below(w, slice_of(name->data.scalar.value, name->data.scalar.length), p->value,
                       deep);
    }
    return r;
}

static int walk_list(struct walk *w, const yaml_node_t *n, int deep)
{
    int r = 0;
    char index[24];

    for (const yaml_node_item_t *i = n->data.sequence.items.start;
         i < n->data.sequence.items.top && r == 0; i++) {
        snprintf(index, sizeof index, "%td", i - n->data.sequence.items.start);
        r = walk_below(w, slice_str(index), *i, deep);
    }
    return r;
}

static int walk(struct walk *w, int id, int deep)
{
    const yaml_node_t *n = yaml_document_get_node(&w->doc, id);

    if (!n)
        return 0;
    if (deep > YAML_KEYS_DEEP_MAX || w->left-- == 0)
        return err_say(w->e, ERR_CONFIG, "line %zu: more than %d deep, or more than %d keys",
                       n->start_mark.line + 1, YAML_KEYS_DEEP_MAX, KEYS_MAX);
    if (n->type == YAML_MAPPING_NODE)
        return walk_map(w, n, deep);
    if (n->type == YAML_SEQUENCE_NODE)
        return walk_list(w, n, deep);
    put_scalar(w, n);
    return 0;
}

static bool is_json(struct slice text)
{
    struct arena a;
    struct json *tree;

    arena_init(&a, text.n + 2 * KEYS_MAX * sizeof *tree);
    int r = json_parse_exact(&a, utf8_skip_mark(text), &tree, NULL);
    arena_deinit(&a);
    return r == 0;
}

static unsigned escaped(const uint8_t *p)
{
    const char digits[] = {(char)p[2], (char)p[3], (char)p[4], (char)p[5], 0};

    return (unsigned)strtoul(digits, NULL, 16);
}

/* JSON is YAML but for characters beyond U+FFFF, which it escapes in two halves and YAML as one. In
 * good JSON each backslash begins a whole escape, and no half stands alone. */
static void join_surrogates(struct slice json, struct buf *ret)
{
    for (size_t i = 0; i < json.n;) {
        const uint8_t *p = json.p + i;
        const bool pair = p[0] == '\\' && p[1] == 'u' && (escaped(p) & 0xfc00) == 0xd800;
        const size_t n = pair ? PAIR_TEXT : p[0] == '\\' ? 2 : 1;
        if (pair)
            buf_printf(ret, "\\U%08x",
                       0x10000 +
                           ((escaped(p) & 0x3ff) << 10 | (escaped(p + PAIR_TEXT / 2) & 0x3ff)));
        else
            buf_append(ret, p, n);
        i += n;
    }
}

static int read_yaml(struct slice text, struct keys *ret, struct err *e)
{
    struct walk w = {.ret = ret, .left = KEYS_MAX, .e = e};
    yaml_parser_t p;
    int r = 0;

    if (!yaml_parser_initialize(&p))
        return err_set(e, -ENOMEM, "libyaml");
    yaml_parser_set_input_string(&p, text.n ? text.p : (const uint8_t *)"", text.n);
    buf_init(&w.key, KEY_MAX);
    if (!yaml_parser_load(&p, &w.doc)) {
        r = err_say(e, ERR_CONFIG, "line %zu: %s", p.problem_mark.line + 1,
                    p.problem ? p.problem : "no YAML");
    } else {
        const yaml_node_t *root = yaml_document_get_root_node(&w.doc);
        if (root && root->type != YAML_MAPPING_NODE)
            r = err_say(e, ERR_CONFIG, "line 1: expected names with values");
        else if (root)
            r = walk(&w, 1, 0);
        yaml_document_delete(&w.doc);
    }
    buf_deinit(&w.key);
    yaml_parser_delete(&p);
    return r;
}

int yaml_keys_read(struct slice text, struct keys *ret, struct err *e)
{
    cleanup_buf struct buf joined = {.max = text.n + 1};

    if (!text.n || !memmem(text.p, text.n, "\\u", 2) || !is_json(text))
        return read_yaml(text, ret, e);
    join_surrogates(text, &joined);
    return read_yaml(buf_slice(&joined), ret, e);
}
