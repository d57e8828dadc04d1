/* Texts, their sums and codes, and what is read from them. */
#include "consul-template/funcs.h"
#include "sprig/sprig.h"

#include <ctype.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/base64.h"
#include "base/clock.h"
#include "base/gotext.h"
#include "base/hex.h"
#include "base/shell.h"
#include "base/utf8.h"
#include "template/text.h"

#define SPACES     " \t\r\n\v\f"
#define PLUGIN_NS  (30 * NS_PER_S)
#define PLUGIN_MAX (16u << 20) /* bytes of its output */
#define SUM_MAX    64

static struct slice arg(const struct template_call *c, size_t i)
{
    return c->args[i].s;
}

static int returned(struct template_call *c, struct slice s)
{
    c->ret = value_str(s);
    return 0;
}

static int call_split(struct template_call *c)
{
    const struct slice s = text_trim_space(arg(c, 1));

    return s.n ? text_split(c, s, arg(c, 0)) : func_return_list(c, "string", NULL, 0);
}

static int call_join(struct template_call *c)
{
    return text_join(c, c->args[1].list, arg(c, 0));
}

static int call_to_lower(struct template_call *c)
{
    return text_lower(c, arg(c, 0));
}

static int call_to_upper(struct template_call *c)
{
    return text_upper(c, arg(c, 0));
}

/* One of these between two letters does not end a word (Unicode's annex 29). */
static bool is_mid_word(uint32_t c)
{
    return c == '\'' || c == '.' || c == ':' || c == 0xb7 || c == 0x2018 || c == 0x2019;
}

/* Makes the first letter of each word a capital. */
static int call_to_title(struct template_call *c)
{
    const locale_t locale = text_locale();
    struct buf out = {.max = c->arena->max};
    struct slice s = arg(c, 0);
    uint8_t bytes[UTF8_MAX];
    bool in_word = false;
    uint32_t before = 0;
    int r = 0;

    for (size_t n; s.n && r == 0; s = slice_skip(s, n)) {
        const uint32_t now = utf8_decode(s, &n);
        const bool has_case = iswupper_l(now, locale) || iswlower_l(now, locale);
        r = has_case && !in_word
                ? buf_append(&out, bytes, utf8_encode(towupper_l(now, locale), bytes))
                : buf_append(&out, s.p, n);
        in_word =
            has_case || (in_word && (is_mid_word(now) ? !is_mid_word(before)
                                                      : now == '_' || iswdigit_l(now, locale)));
        before = now;
    }
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

static int call_trim(struct template_call *c)
{
    return returned(c, text_trim(arg(c, 1), arg(c, 0)));
}

static int call_trim_space(struct template_call *c)
{
    return returned(c, text_trim_space(arg(c, 0)));
}

static int call_trim_prefix(struct template_call *c)
{
    const struct slice s = arg(c, 1), begin = arg(c, 0);

    return returned(c, slice_starts(s, begin) ? slice_skip(s, begin.n) : s);
}

static int call_trim_suffix(struct template_call *c)
{
    const struct slice s = arg(c, 1), end = arg(c, 0);
    const bool has = s.n >= end.n && slice_eq(slice_skip(s, s.n - end.n), end);

    return returned(c, slice_of(s.p, has ? s.n - end.n : s.n));
}

static int call_replace_all(struct template_call *c)
{
    return text_replace(c, arg(c, 2), arg(c, 0), arg(c, 1), -1);
}

static int call_indent(struct template_call *c)
{
    const struct slice s = arg(c, 1);
    const int64_t spaces = c->args[0].i;
    struct buf out;
    int r = 0;

    if (spaces < 0)
        return template_fail(c, ERR_CONFIG, "indent value must be a positive integer");
    buf_init(&out, c->arena->max);
    for (size_t i = 0; i < s.n && r == 0; i++) {
        if ((i == 0 || s.p[i - 1] == '\n') && s.p[i] != '\n')
            for (int64_t n = 0; n < spaces && r == 0; n++)
                r = buf_append_byte(&out, ' ');
        if (r == 0)
            r = buf_append_byte(&out, s.p[i]);
    }
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

/*
 * Codes and sums.
 */

static int call_base64_encode(struct template_call *c)
{
    return text_base64_encode(c, arg(c, 0));
}

static int call_base64_decode(struct template_call *c)
{
    return text_base64_decode(c, arg(c, 0));
}

/* The two letters that the one for URLs has in other places. */
static int translated(struct template_call *c, struct slice s, const char *from, const char *to,
                      struct slice *ret)
{
    uint8_t *out = arena_dup(c->arena, s.p, s.n);

    for (size_t i = 0; out && i < s.n; i++) {
        const char *at = out[i] ? strchr(from, out[i]) : NULL;
        out[i] = at ? (uint8_t)to[at - from] : out[i];
    }
    *ret = slice_of(out, s.n);
    return out ? 0 : -ENOBUFS;
}

static int call_base64_url_encode(struct template_call *c)
{
    int r = text_base64_encode(c, arg(c, 0));

    return r == 0 ? translated(c, c->ret.s, "+/", "-_", &c->ret.s) : r;
}

static int call_base64_url_decode(struct template_call *c)
{
    struct slice s;
    int r = translated(c, arg(c, 0), "-_+/", "+/??", &s);

    return r == 0 ? text_base64_decode(c, s) : r;
}

static int return_hex(struct template_call *c, const uint8_t *sum, unsigned n)
{
    char *out = arena_alloc(c->arena, 2 * SUM_MAX);

    if (!out)
        return -ENOBUFS;
    hex_encode(sum, n, out);
    return returned(c, slice_of(out, 2 * (size_t)n));
}

static int call_md5sum(struct template_call *c)
{
    return sprig_return_digest(c, "MD5");
}

static int call_sha256(struct template_call *c)
{
    return sprig_return_digest(c, "SHA256");
}

/* hmacSHA256Hex MESSAGE KEY */
static int call_hmac(struct template_call *c)
{
    const struct slice message = arg(c, 0), key = arg(c, 1);
    uint8_t sum[SUM_MAX];
    unsigned n = 0;

    if (!HMAC(EVP_sha256(), key.n ? (const void *)key.p : "", (int)key.n, message.p, message.n, sum,
              &n))
        return template_fail(c, ERR_CONFIG, "this machine refuses to make this sum");
    return return_hex(c, sum, n);
}

/*
 * Reading.
 */

static int call_parse_bool(struct template_call *c)
{
    static const char *const yes[] = {"1", "t", "T", "TRUE", "true", "True"};
    static const char *const no[] = {"0", "f", "F", "FALSE", "false", "False", ""};
    const struct slice s = arg(c, 0);

    c->ret = value_bool(false);
    for (size_t i = 0; i < ARRAY_LEN(yes); i++)
        if (slice_eq_str(s, yes[i])) {
            c->ret = value_bool(true);
            return 0;
        }
    for (size_t i = 0; i < ARRAY_LEN(no); i++)
        if (slice_eq_str(s, no[i]))
            return 0;
    return text_fail_to_parse(c, "parseBool: strconv.ParseBool", NULL);
}

static int call_parse_int(struct template_call *c)
{
    const char *text = func_text(c, 0);
    int64_t v = 0;
    struct err e;
    int r = !text ? -ENOBUFS : *text ? go_parse_int(text, 10, &v, &e) : 0;
    c->ret = (struct value){.kind = VALUE_INT64, .i = v};
    return r == ERR_USAGE ? text_fail_to_parse(c, "parseInt: strconv.ParseInt", &e) : r;
}

static int call_parse_uint(struct template_call *c)
{
    const char *text = func_text(c, 0);
    uint64_t v = 0;
    struct err e;
    int r = !text ? -ENOBUFS : *text ? go_parse_uint(text, 10, &v, &e) : 0;
    c->ret = (struct value){.kind = VALUE_UINT64, .u = v};
    return r == ERR_USAGE ? text_fail_to_parse(c, "parseUint: strconv.ParseUint", &e) : r;
}

static int call_parse_float(struct template_call *c)
{
    const char *text = func_text(c, 0);
    char *end = NULL;

    if (!text)
        return -ENOBUFS;
    c->ret = value_float(*text ? strtod(text, &end) : 0);
    return !*text || (end && !*end && !isspace((unsigned char)*text))
               ? 0
               : text_fail_to_parse(c, "parseFloat: strconv.ParseFloat", NULL);
}

static int call_parse_json(struct template_call *c)
{
    struct json *j = NULL;

    if (!arg(c, 0).n) {
        c->ret = value_of_map(value_map_new(c->arena, VALUE_ANY));
        return c->ret.map ? 0 : -ENOBUFS;
    }
    int r = text_parse_json(c, arg(c, 0), &j);
    return r == 0 ? value_from_json(c->arena, j, &c->ret) : r;
}

/* plugin PROGRAM ARGUMENT...: what it says on its output. */
static int call_plugin(struct template_call *c)
{
    struct buf line, out;
    struct err e = {0};
    int r = 0;

    if (!arg(c, 0).n)
        return returned(c, SLICE_EMPTY);
    buf_init(&line, PLUGIN_MAX);
    buf_append_str(&line, "exec 2>/dev/null");
    for (size_t i = 0; r == 0 && i < c->n; i++) {
        if (i && !text_trim_space(arg(c, i)).n)
            continue;
        buf_append_str(&line, i ? " " : "; exec ");
        r = shell_quote(&line, slice_trim(arg(c, i), SPACES));
    }
    buf_init(&out, PLUGIN_MAX);
    const char *command = r == 0 ? buf_cstr(&line) : NULL;
    r = command ? shell_run(command, PLUGIN_NS, -1, &out, &e) : -ENOBUFS;
    if (r == 0 && out.n == out.max) /* the rest was dropped */
        r = err_say(&e, ERR_LIMIT, "its output has %u MiB or more", PLUGIN_MAX >> 20);
    buf_deinit(&line);
    int copied = template_return(c, &out);
    c->ret.s = slice_trim(c->ret.s, SPACES);
    return r < 0 ? template_fail(c, r, "exec %q: %v", c->args[0],
                                 template_words(*e.msg ? e.msg : err_text(r)))
                 : copied;
}

const struct template_func text_funcs[] = {
    {"split", "string,string", call_split},
    {"join", "string,[]string", call_join},
    {"toLower", "string", call_to_lower},
    {"toUpper", "string", call_to_upper},
    {"toTitle", "string", call_to_title},
    {"trim", "string,string", call_trim},
    {"trimSpace", "string", call_trim_space},
    {"trimPrefix", "string,string", call_trim_prefix},
    {"trimSuffix", "string,string", call_trim_suffix},
    {"replaceAll", "string,string,string", call_replace_all},
    {"indent", "int,string", call_indent},
    {"base64Encode", "string", call_base64_encode},
    {"base64Decode", "string", call_base64_decode},
    {"base64URLEncode", "string", call_base64_url_encode},
    {"base64URLDecode", "string", call_base64_url_decode},
    {"md5sum", "string", call_md5sum},
    {"sha256Hex", "string", call_sha256},
    {"hmacSHA256Hex", "string,string", call_hmac},
    {"parseBool", "string", call_parse_bool},
    {"parseInt", "string", call_parse_int},
    {"parseUint", "string", call_parse_uint},
    {"parseFloat", "string", call_parse_float},
    {"parseJSON", "string", call_parse_json},
    {"plugin", "string,...string", call_plugin},
    {NULL},
};
