#include "vault/cli/gotext.h"

#include "base/buf.h"
#include "base/duration.h"
#include "http-client/http.h"

static void append_value(struct buf *b, struct json *v);

static void append_map(struct buf *b, struct json *v)
{
    buf_append_str(b, "map[");
    json_sort(v);
    json_each (it, v) {
        if (it != v->first)
            buf_append_byte(b, ' ');
        buf_append_slice(b, it->key);
        buf_append_byte(b, ':');
        append_value(b, it);
    }
    buf_append_byte(b, ']');
}

static void append_list(struct buf *b, struct json *v)
{
    buf_append_byte(b, '[');
    json_each (it, v) {
        if (it != v->first)
            buf_append_byte(b, ' ');
        append_value(b, it);
    }
    buf_append_byte(b, ']');
}

static void append_value(struct buf *b, struct json *v)
{
    if (v->kind == JSON_OBJ)
        append_map(b, v);
    else if (v->kind == JSON_ARR)
        append_list(b, v);
    else if (v->kind == JSON_NULL)
        buf_append_str(b, "<nil>");
    else if (v->kind == JSON_BOOL)
        buf_append_str(b, v->truth ? "true" : "false");
    else
        buf_append_slice(b, v->text);
}

char *go_text(struct cli *c, const struct json *v)
{
    cleanup_buf struct buf b = {0};
    struct json *copy = v ? json_clone(&c->a, v) : NULL;

    buf_init(&b, HTTP_BODY_MAX);
    if (copy)
        append_value(&b, copy);
    else
        buf_append_str(&b, "<nil>");
    return cli_str(c, buf_slice(&b));
}

char *go_quoted(struct cli *c, const struct json *list)
{
    cleanup_buf struct buf b = {0};

    buf_init(&b, HTTP_BODY_MAX);
    buf_append_byte(&b, '[');
    json_each (it, list) {
        if (it != list->first)
            buf_append_byte(&b, ' ');
        buf_append_slice(&b, json_text(&c->a, it));
    }
    buf_append_byte(&b, ']');
    return cli_str(c, buf_slice(&b));
}

static bool ends_with(struct slice s, const char *tail)
{
    size_t n = strlen(tail);

    return s.n >= n && memcmp(s.p + s.n - n, tail, n) == 0;
}

bool go_is_duration(struct slice key)
{
    static const char *const whole[] = {"period", "ttl", "duration", "lease_max", "ttl_max"};
    static const char *const tails[] = {"_period", "_ttl", "_duration"};

    for (size_t i = 0; i < ARRAY_LEN(whole); i++)
        if (slice_eq_str(key, whole[i]))
            return true;
    for (size_t i = 0; i < ARRAY_LEN(tails); i++)
        if (ends_with(key, tails[i]))
            return true;
    return false;
}

char *go_field(struct cli *c, struct slice key, const struct json *v)
{
    char text[DURATION_CHARS];
    int64_t seconds;

    if (v->kind == JSON_NUM && go_is_duration(key) && json_to_i64(v, &seconds) == 0)
        return cli_fmt(c, "%s", duration_format_short(seconds, text));
    return go_text(c, v);
}

char *go_time(struct cli *c, struct slice s)
{
    if (s.n < 20 || s.p[10] != 'T')
        return cli_str(c, s);
    size_t zone = 19;
    while (zone < s.n && strchr(".0123456789", s.p[zone]))
        zone++;
    size_t digits = zone; /* of the fraction, without zeros at its end */
    while (digits > 19 && (s.p[digits - 1] == '0' || s.p[digits - 1] == '.')) {
        digits--;
        if (s.p[digits] == '.')
            break;
    }
    const char *z = cli_str(c, slice_skip(s, zone));
    const char *offset = strcmp(z, "Z") == 0 ? "+0000 UTC"
                         : strlen(z) == 6    ? cli_fmt(c, "%.3s%s %.3s%s", z, z + 4, z, z + 4)
                                             : z;
    return cli_fmt(c, "%.10s %.*s %s", (const char *)s.p, (int)(digits - 11),
                   (const char *)s.p + 11, offset);
}
