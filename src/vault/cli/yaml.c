/*
 * JSON trees as YAML, as Go's yaml package writes them: maps sorted, lists not indented, a string
 * quoted when it would read as something else.
 */
#include "http-client/http.h"
#include "vault/cli/output.h"
#include "wire/config/yaml_write.h"

static bool is_word(struct slice s)
{
    static const char *const words[] = {".nan", ".NaN", ".NAN", ".inf", ".Inf", ".INF", "<<", "="};
    bool truth;

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (slice_eq_str(s, words[i]))
            return true;
    return yaml_text_is_null(s) || yaml_text_to_bool(s, &truth);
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

static void write_string(struct yaml_writer *w, struct slice s)
{
    yaml_write_scalar(w, s,
                      reads_as_other(s)        ? YAML_DOUBLE_QUOTED
                      : memchr(s.p, '\n', s.n) ? YAML_LITERAL
                                               : YAML_PLAIN);
}

static void write_value(struct yaml_writer *w, const struct json *v)
{
    if (v->kind == JSON_OBJ || v->kind == JSON_ARR) {
        const enum yaml_kind kind = v->kind == JSON_OBJ ? YAML_MAPPING : YAML_SEQUENCE;
        yaml_write_begin(w, kind);
        json_each (it, v) {
            if (kind == YAML_MAPPING)
                write_string(w, it->key);
            write_value(w, it);
        }
        yaml_write_end(w, kind);
    } else if (v->kind == JSON_STR) {
        write_string(w, v->text);
    } else if (v->kind == JSON_NULL) {
        yaml_write_scalar(w, SLICE_LIT("null"), YAML_PLAIN);
    } else if (v->kind == JSON_BOOL) {
        yaml_write_scalar(w, slice_str(v->truth ? "true" : "false"), YAML_PLAIN);
    } else {
        yaml_write_scalar(w, v->text, YAML_PLAIN);
    }
}

int output_yaml_text(struct cli *c, const struct json *v, struct slice *ret)
{
    cleanup_buf struct buf b = {0};
    struct json *sorted = json_clone(&c->a, v);

    output_sort(sorted);
    buf_init(&b, CLI_MEMORY_MAX);
    struct yaml_writer *w = yaml_writer_new(&b, YAML_WIDTH_UNLIMITED);
    if (sorted)
        write_value(w, sorted);
    int r = yaml_writer_finish(w);
    while (b.n && strchr(" \n", b.p[b.n - 1]))
        b.n--;
    *ret = slice_str(cli_str(c, buf_slice(&b)));
    return r < 0 ? -EINVAL : 0;
}
