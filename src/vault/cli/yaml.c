/*
 * JSON trees as YAML, as Go's yaml package writes them: maps sorted, lists not indented, a string
 * quoted when it would read as something else.
 */
#include <yaml.h>

#include "http-client/http.h"
#include "vault/cli/output.h"

static int take(void *ctx, unsigned char *p, size_t n)
{
    return buf_append(ctx, p, n) == 0;
}

static bool is_word(struct slice s)
{
    static const char *const words[] = {
        "",      "~",     "null", "Null", "NULL", "true", "True", "TRUE", "false",
        "False", "FALSE", "y",    "Y",    "yes",  "Yes",  "YES",  "on",   "On",
        "ON",    "n",     "N",    "no",   "No",   "NO",   "off",  "Off",  "OFF",
        ".nan",  ".NaN",  ".NAN", ".inf", ".Inf", ".INF", "<<",   "=",
    };

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (slice_eq_str(s, words[i]))
            return true;
    return false;
}

/* Anything that begins as a number, a date or ".inf" does may be taken for one by some reader. */
static bool reads_as_other(struct slice s)
{
    size_t sign = s.n && (s.p[0] == '-' || s.p[0] == '+' || s.p[0] == '.');

    if (is_word(s))
        return true;
    if (s.n <= sign || s.p[sign] < '0' || s.p[sign] > '9')
        return sign && is_word(slice_skip(s, 1));
    for (size_t i = sign; i < s.n; i++)
        if (!strchr("0123456789.eE+-_xXoabcdefABCDEF:TtZ ", s.p[i]))
            return false;
    return true;
}

static int scalar(yaml_emitter_t *e, struct slice s, bool text)
{
    yaml_event_t event;
    yaml_scalar_style_t style = YAML_PLAIN_SCALAR_STYLE;

    if (text && reads_as_other(s))
        style = YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    else if (text && memchr(s.p, '\n', s.n))
        style = YAML_LITERAL_SCALAR_STYLE;
    if (s.n > INT32_MAX)
        return 0;
    return yaml_scalar_event_initialize(&event, NULL, NULL, s.n ? s.p : (const yaml_char_t *)"",
                                        (int)s.n, 1, 1, style) &&
           yaml_emitter_emit(e, &event);
}

static int emit(yaml_emitter_t *e, const struct json *v);

static int emit_map(yaml_emitter_t *e, const struct json *v)
{
    yaml_event_t event;
    yaml_mapping_style_t style = v->first ? YAML_BLOCK_MAPPING_STYLE : YAML_FLOW_MAPPING_STYLE;
    int ok = yaml_mapping_start_event_initialize(&event, NULL, NULL, 1, style) &&
             yaml_emitter_emit(e, &event);

    json_each (it, v)
        ok = ok && scalar(e, it->key, true) && emit(e, it);
    return ok && yaml_mapping_end_event_initialize(&event) && yaml_emitter_emit(e, &event);
}

static int emit_list(yaml_emitter_t *e, const struct json *v)
{
    yaml_event_t event;
    yaml_sequence_style_t style = v->first ? YAML_BLOCK_SEQUENCE_STYLE : YAML_FLOW_SEQUENCE_STYLE;
    int ok = yaml_sequence_start_event_initialize(&event, NULL, NULL, 1, style) &&
             yaml_emitter_emit(e, &event);

    json_each (it, v)
        ok = ok && emit(e, it);
    return ok && yaml_sequence_end_event_initialize(&event) && yaml_emitter_emit(e, &event);
}

static int emit(yaml_emitter_t *e, const struct json *v)
{
    if (v->kind == JSON_OBJ)
        return emit_map(e, v);
    if (v->kind == JSON_ARR)
        return emit_list(e, v);
    if (v->kind == JSON_NULL)
        return scalar(e, SLICE_LIT("null"), false);
    if (v->kind == JSON_BOOL)
        return scalar(e, v->truth ? SLICE_LIT("true") : SLICE_LIT("false"), false);
    return scalar(e, v->text, v->kind == JSON_STR);
}

static int emit_document(yaml_emitter_t *e, const struct json *v)
{
    yaml_event_t event;
    int ok = yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING) &&
             yaml_emitter_emit(e, &event) &&
             yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1) &&
             yaml_emitter_emit(e, &event);

    return ok && emit(e, v) && yaml_document_end_event_initialize(&event, 1) &&
           yaml_emitter_emit(e, &event) && yaml_stream_end_event_initialize(&event) &&
           yaml_emitter_emit(e, &event);
}

int output_yaml_text(struct cli *c, const struct json *v, struct slice *ret)
{
    cleanup_buf struct buf b = {0};
    struct json *sorted = json_clone(&c->a, v);
    yaml_emitter_t e;

    output_sort(sorted);
    buf_init(&b, CLI_MEMORY_MAX);
    if (!yaml_emitter_initialize(&e))
        return -ENOMEM;
    yaml_emitter_set_output(&e, take, &b);
    yaml_emitter_set_width(&e, -1); /* never fold */
    yaml_emitter_set_unicode(&e, 1);
    int ok = sorted && emit_document(&e, sorted);
    yaml_emitter_delete(&e);
    while (b.n && strchr(" \n", b.p[b.n - 1]))
        b.n--;
    *ret = slice_str(cli_str(c, buf_slice(&b)));
    return ok ? 0 : -EINVAL;
}
