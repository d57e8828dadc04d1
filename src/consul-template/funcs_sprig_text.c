/* The functions of the library Sprig that people use, on texts. Order of arguments as there. */
#include "consul-template/funcs.h"

#include <openssl/evp.h>

#include "base/goquote.h"
#include "base/hex.h"
#include "template/regex.h"
#include "template/text.h"

#define REPEAT_MAX (64 << 20)

static struct slice arg(const struct template_call *c, size_t i)
{
    return c->args[i].s;
}

static int returned(struct template_call *c, struct slice s)
{
    c->ret = value_str(s);
    return 0;
}

static int call_trim(struct template_call *c)
{
    return returned(c, slice_trim(arg(c, 0), " \t\r\n\v\f"));
}

static int call_trim_all(struct template_call *c)
{
    const char *set = run_text(c, 0);

    return set ? returned(c, slice_trim(arg(c, 1), set)) : -ENOBUFS;
}

static bool ends(struct slice s, struct slice end)
{
    return s.n >= end.n && slice_eq(slice_skip(s, s.n - end.n), end);
}

static int call_trim_suffix(struct template_call *c)
{
    const struct slice s = arg(c, 1);

    return returned(c, ends(s, arg(c, 0)) ? slice_of(s.p, s.n - arg(c, 0).n) : s);
}

static int call_trim_prefix(struct template_call *c)
{
    const struct slice s = arg(c, 1);

    return returned(c, slice_starts(s, arg(c, 0)) ? slice_skip(s, arg(c, 0).n) : s);
}

static int call_upper(struct template_call *c)
{
    return text_upper(c, arg(c, 0));
}

static int call_lower(struct template_call *c)
{
    return text_lower(c, arg(c, 0));
}

static int call_replace(struct template_call *c)
{
    return text_replace(c, arg(c, 2), arg(c, 0), arg(c, 1), -1);
}

static int call_contains(struct template_call *c)
{
    const struct slice part = arg(c, 0), s = arg(c, 1);

    c->ret = value_bool(!part.n || (s.n && memmem(s.p, s.n, part.p, part.n)));
    return 0;
}

static int call_has_prefix(struct template_call *c)
{
    c->ret = value_bool(slice_starts(arg(c, 1), arg(c, 0)));
    return 0;
}

static int call_has_suffix(struct template_call *c)
{
    c->ret = value_bool(ends(arg(c, 1), arg(c, 0)));
    return 0;
}

static int call_repeat(struct template_call *c)
{
    const struct slice s = arg(c, 1);
    const int64_t n = c->args[0].i;
    struct buf out;
    int r = 0;

    if (n < 0 || (s.n && (uint64_t)n > REPEAT_MAX / s.n))
        return template_fail(c, ERR_LIMIT, "repeat: %v times is out of range", c->args[0]);
    buf_init(&out, REPEAT_MAX + 1);
    for (int64_t i = 0; i < n && r == 0; i++)
        r = buf_append_slice(&out, s);
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

static int call_trunc(struct template_call *c)
{
    const struct slice s = arg(c, 1);
    const int64_t n = c->args[0].i;

    if (n < 0)
        return returned(c, (uint64_t)-n < s.n ? slice_skip(s, s.n - (size_t)-n) : s);
    return returned(c, (uint64_t)n < s.n ? slice_of(s.p, (size_t)n) : s);
}

static int call_substr(struct template_call *c)
{
    const struct slice s = arg(c, 2);
    const int64_t len = (int64_t)s.n;
    const int64_t from = MAX(c->args[0].i, 0);
    const int64_t to =
        c->args[0].i >= 0 && (c->args[1].i < 0 || c->args[1].i > len) ? len : c->args[1].i;

    if (from > to || to > len)
        return template_fail(c, ERR_CONFIG, "runtime error: slice bounds out of range [%v:%v]",
                             c->args[0], c->args[1]);
    return returned(c, slice_of(s.p + from, (size_t)(to - from)));
}

/* Each line, empty ones too. */
static int indent(struct template_call *c, const char *first)
{
    const struct slice s = arg(c, 1);
    const int64_t n = MAX(c->args[0].i, 0);
    struct buf out;
    int r = 0;

    buf_init(&out, c->arena->max);
    buf_append_str(&out, first);
    for (size_t i = 0; i <= s.n && r == 0; i++) {
        for (int64_t k = 0; k < n && r == 0 && (i == 0 || s.p[i - 1] == '\n'); k++)
            r = buf_append_byte(&out, ' ');
        if (r == 0 && i < s.n)
            r = buf_append_byte(&out, s.p[i]);
    }
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

static int call_indent(struct template_call *c)
{
    return indent(c, "");
}

static int call_nindent(struct template_call *c)
{
    return indent(c, "\n");
}

/* All that is not nil, with a blank between. */
static int quote(struct template_call *c, char how)
{
    struct buf out;
    int r = 0;

    buf_init(&out, c->arena->max);
    for (size_t i = 0; i < c->n && r == 0; i++) {
        if (c->args[i].kind == VALUE_NONE)
            continue;
        const struct slice s = run_print(c, c->args[i]);
        if (out.n)
            buf_append_byte(&out, ' ');
        if (how == '"')
            r = go_quote(&out, s);
        else if (how)
            r = buf_printf(&out, "'%.*s'", (int)s.n, s.n ? (const char *)s.p : "");
        else
            r = buf_append_slice(&out, s);
    }
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

static int call_quote(struct template_call *c)
{
    return quote(c, '"');
}

static int call_squote(struct template_call *c)
{
    return quote(c, '\'');
}

static int call_cat(struct template_call *c)
{
    return quote(c, 0);
}

static int call_to_string(struct template_call *c)
{
    const struct slice s = run_print(c, c->args[0]);

    return s.p ? returned(c, s) : -ENOBUFS;
}

static int call_split_list(struct template_call *c)
{
    return text_split(c, arg(c, 1), arg(c, 0));
}

/* ._0, ._1 ... */
static int call_split(struct template_call *c)
{
    struct value_map *m = value_map_new(c->arena, "string");
    int r = text_split(c, arg(c, 1), arg(c, 0));

    for (size_t i = 0; m && r == 0 && i < c->ret.list->n; i++) {
        cleanup_free char *name = xasprintf("_%zu", i);
        const size_t n = strlen(name);
        r = value_map_set(c->arena, m, slice_of(arena_dup(c->arena, name, n), n),
                          c->ret.list->items[i]);
    }
    c->ret = value_of_map(m);
    return m ? r : -ENOBUFS;
}

static int call_b64enc(struct template_call *c)
{
    return text_base64_encode(c, arg(c, 0));
}

static int call_b64dec(struct template_call *c)
{
    return text_base64_decode(c, arg(c, 0));
}

static int sum(struct template_call *c, const EVP_MD *md)
{
    uint8_t bytes[EVP_MAX_MD_SIZE];
    char *out = arena_alloc(c->arena, 2 * sizeof bytes + 1);
    unsigned n;

    if (!out)
        return -ENOBUFS;
    if (!EVP_Digest(arg(c, 0).p, arg(c, 0).n, bytes, &n, md, NULL))
        return template_fail(c, ERR_CONFIG, "this machine refuses to make this sum");
    hex_encode(bytes, n, out);
    return returned(c, slice_of(out, 2 * (size_t)n));
}

static int call_sha1(struct template_call *c)
{
    return sum(c, EVP_sha1());
}

static int call_sha256(struct template_call *c)
{
    return sum(c, EVP_sha256());
}

static int call_sha512(struct template_call *c)
{
    return sum(c, EVP_sha512());
}

static int call_regex_match(struct template_call *c)
{
    return regex_funcs[0].call(c);
}

/* regexReplaceAll PATTERN TEXT WITH */
static int call_regex_replace(struct template_call *c)
{
    const struct value turned[] = {c->args[0], c->args[2], c->args[1]};
    struct template_call inner = *c;

    inner.args = turned;
    int r = regex_funcs[1].call(&inner);
    c->ret = inner.ret;
    return r;
}

static int call_env(struct template_call *c)
{
    const char *name = run_text(c, 0), *v = name ? getenv(name) : NULL;

    c->ret = value_cstr(v ? v : "");
    return name ? 0 : -ENOBUFS;
}

static int call_fail(struct template_call *c)
{
    return template_fail(c, ERR_CONFIG, "%v", c->args[0]);
}

const struct template_func sprig_text_funcs[] = {
    {"sprig_trim", "string", call_trim},
    {"sprig_trimAll", "string,string", call_trim_all},
    {"sprig_trimall", "string,string", call_trim_all},
    {"sprig_trimSuffix", "string,string", call_trim_suffix},
    {"sprig_trimPrefix", "string,string", call_trim_prefix},
    {"sprig_upper", "string", call_upper},
    {"sprig_lower", "string", call_lower},
    {"sprig_replace", "string,string,string", call_replace},
    {"sprig_contains", "string,string", call_contains},
    {"sprig_hasPrefix", "string,string", call_has_prefix},
    {"sprig_hasSuffix", "string,string", call_has_suffix},
    {"sprig_repeat", "int,string", call_repeat},
    {"sprig_trunc", "int,string", call_trunc},
    {"sprig_substr", "int,int,string", call_substr},
    {"sprig_indent", "int,string", call_indent},
    {"sprig_nindent", "int,string", call_nindent},
    {"sprig_quote", "..." VALUE_ANY, call_quote},
    {"sprig_squote", "..." VALUE_ANY, call_squote},
    {"sprig_cat", "..." VALUE_ANY, call_cat},
    {"sprig_toString", VALUE_ANY, call_to_string},
    {"sprig_split", "string,string", call_split},
    {"sprig_splitList", "string,string", call_split_list},
    {"sprig_b64enc", "string", call_b64enc},
    {"sprig_b64dec", "string", call_b64dec},
    {"sprig_sha1sum", "string", call_sha1},
    {"sprig_sha256sum", "string", call_sha256},
    {"sprig_sha512sum", "string", call_sha512},
    {"sprig_regexMatch", "string,string", call_regex_match},
    {"sprig_regexReplaceAll", "string,string,string", call_regex_replace},
    {"sprig_env", "string", call_env},
    {"sprig_fail", "string", call_fail},
    {NULL},
};
