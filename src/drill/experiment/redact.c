#include "drill/experiment/redact.h"

#include "base/percent.h"
#include "base/utf8.h"
#include "drill/experiment/document.h"
#include "drill/experiment/drill_limits.h"

static void add_pattern(struct arena *a, struct json *patterns, struct slice text)
{
    if (text.n && !(patterns->last && slice_eq(patterns->last->text, text)))
        json_add(patterns, json_clone(a, &(struct json){.kind = JSON_STR, .text = text}));
}

static void add_patterns(struct arena *a, struct json *patterns, const struct json *v)
{
    cleanup_buf struct buf encoded;
    struct slice quoted;

    buf_init(&encoded, 3 * v->text.n + 1);
    json_each (item, v)
        add_patterns(a, patterns, item);
    if (v->kind != JSON_STR && v->kind != JSON_NUM)
        return;
    add_pattern(a, patterns, v->text);
    add_pattern(a, patterns, slice_trim(v->text, " \t\r\n"));
    quoted = json_text(a, v);
    if (v->kind == JSON_STR && quoted.n > 2)
        add_pattern(a, patterns, slice_of(quoted.p + 1, quoted.n - 2));
    if (percent_encode(&encoded, v->text, "") == 0)
        add_pattern(a, patterns, buf_slice(&encoded));
    buf_wipe(&encoded);
    if (document_append_url(&encoded, v->text) == 0)
        add_pattern(a, patterns, buf_slice(&encoded));
    buf_wipe(&encoded);
    if (percent_encode_query(&encoded, v->text) == 0)
        add_pattern(a, patterns, buf_slice(&encoded));
    buf_wipe(&encoded);
}

struct json *redact_patterns(struct arena *a, const struct json *secrets)
{
    struct json *patterns = json_arr(a);

    if (patterns && secrets)
        add_patterns(a, patterns, secrets);
    return patterns;
}

static size_t longest_match(const struct json *patterns, struct slice text)
{
    size_t n = 0;

    json_each (pattern, patterns)
        if (pattern->text.n > n && slice_starts(text, pattern->text))
            n = pattern->text.n;
    return n;
}

static bool continues_character(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

struct json *redact_text(struct arena *a, const struct json *patterns, struct slice text,
                         size_t max)
{
    cleanup_buf struct buf out;
    size_t at = 0, hidden_until = 0;

    buf_init(&out, max + sizeof REDACTED + sizeof "[cut]" + UTF8_MAX);
    /* Every position is tried, because secrets may overlap. */
    for (; at < text.n && out.n < max + (continues_character(text.p[at]) ? UTF8_MAX - 1 : 0);
         at++) {
        size_t n = longest_match(patterns, slice_skip(text, at));

        if (at >= hidden_until)
            (void)buf_append_slice(&out, n ? SLICE_LIT(REDACTED) : slice_of(text.p + at, 1));
        hidden_until = MAX(hidden_until, at + n);
    }
    if (at < text.n)
        (void)buf_append_str(&out, "[cut]");
    return json_clone(a, &(struct json){.kind = JSON_STR, .text = buf_slice(&out)});
}

static struct json *redact_tree(struct arena *a, const struct json *patterns, const struct json *v,
                                bool keys)
{
    struct json *copy;

    if (v->kind == JSON_STR || (keys && v->kind == JSON_NUM && longest_match(patterns, v->text)))
        return redact_text(a, patterns, v->text, JOURNAL_TEXT_MAX);
    if (v->kind != JSON_ARR && v->kind != JSON_OBJ)
        return json_clone(a, v);
    copy = v->kind == JSON_ARR ? json_arr(a) : json_obj(a);
    json_each (item, v) {
        const struct json *key =
            redact_text(a, keys ? patterns : NULL, item->key, JOURNAL_TEXT_MAX);

        if (v->kind == JSON_ARR)
            json_add(copy, redact_tree(a, patterns, item, keys));
        else if (key)
            json_set(copy, key->text, redact_tree(a, patterns, item, keys));
    }
    return copy;
}

struct json *redact_source(struct arena *a, const struct json *patterns, const struct json *v)
{
    return redact_tree(a, patterns, v, false);
}

struct json *redact_output(struct arena *a, const struct json *patterns, const struct json *output)
{
    struct json *copy = output ? json_obj(a) : json_null(a);

    json_each (item, output) {
        struct slice text = item->first ? json_text(a, item) : SLICE_EMPTY;

        json_set(copy, item->key,
                 text.n > JOURNAL_TEXT_MAX ? redact_text(a, patterns, text, JOURNAL_TEXT_MAX)
                                           : redact_tree(a, patterns, item, item->first != NULL));
    }
    return copy;
}
