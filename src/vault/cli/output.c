#include "vault/cli/output.h"

#include "base/duration.h"
#include "vault/cli/gotext.h"
#include "http-client/http.h"
#include "vault/cli/table.h"

void output_sort(struct json *v)
{
    json_sort(v);
    json_each (it, v)
        output_sort(it);
}

static void append_json(struct buf *b, struct cli *c, const struct json *v, unsigned depth)
{
    bool object = v->kind == JSON_OBJ;

    if ((!object && v->kind != JSON_ARR) || !v->first) {
        struct json_writer w;
        json_write_init(&w, b, JSON_HTML);
        json_write_tree(&w, v);
        json_write_finish(&w);
        return;
    }
    buf_append_byte(b, object ? '{' : '[');
    json_each (it, v) {
        buf_printf(b, "%s\n%*s", it == v->first ? "" : ",", (int)depth * 2 + 2, "");
        if (object) {
            struct json key = {.kind = JSON_STR, .text = it->key};
            append_json(b, c, &key, 0);
            buf_append_str(b, ": ");
        }
        append_json(b, c, it, depth + 1);
    }
    buf_printf(b, "\n%*s%c", (int)depth * 2, "", object ? '}' : ']');
}

struct slice output_json_text(struct cli *c, const struct json *v)
{
    cleanup_buf struct buf b = {0};

    buf_init(&b, CLI_MEMORY_MAX);
    append_json(&b, c, v, 0);
    return slice_str(cli_str(c, buf_slice(&b)));
}

static void put(struct cli *c, struct slice text)
{
    fwrite(text.p, 1, text.n, c->out);
    fputc('\n', c->out);
}

static int formatted(struct cli *c, const struct json *v, struct slice *ret)
{
    if (c->format == CLI_JSON) {
        *ret = output_json_text(c, v);
        return 0;
    }
    if (c->format == CLI_YAML)
        return output_yaml_text(c, v, ret) < 0
                   ? cli_fail(c, 1, "Could not parse output: the value is too large for YAML")
                   : 0;
    if (c->format == CLI_PRETTY)
        return cli_fail(c, 1,
                        "Could not parse output: cannot use the pretty formatter for this type");
    return cli_fail(c, 1,
                    "Could not parse output: This command does not support the -format=raw "
                    "option; only `vault read` does.");
}

int output_data(struct cli *c, const struct json *v)
{
    struct slice text;
    int r = formatted(c, v, &text);

    if (r == 0)
        put(c, text);
    return r;
}

int output_raw(struct cli *c, struct slice text)
{
    fwrite(text.p, 1, text.n, c->out);
    if (isatty(fileno(c->out)))
        fputc('\n', c->out);
    return 0;
}

static void map_rows(struct table *t, struct cli *c, const struct json *map)
{
    struct json *copy = json_clone(&c->a, map);

    json_sort(copy);
    json_each (it, copy) {
        table_cell(t, cli_str(c, it->key));
        table_cell(t, go_field(c, it->key, it));
    }
}

static const char *const key_value[] = {"Key", "Value", NULL};

int output_map(struct cli *c, const struct json *map)
{
    struct table t;

    if (c->format != CLI_TABLE)
        return output_data(c, map);
    if (!map || !map->first)
        return 0;
    table_init(&t, c, key_value, 2);
    map_rows(&t, c, map);
    table_print(&t);
    return 0;
}

static void lease_rows(struct table *t, struct cli *c, const struct api_secret *s)
{
    char text[DURATION_CHARS];

    if (s->lease_duration <= 0)
        return;
    if (s->lease_id.n) {
        table_pair(t, "lease_id", "%s", cli_str(c, s->lease_id));
        table_pair(t, "lease_duration", "%s", duration_format_short(s->lease_duration, text));
        table_pair(t, "lease_renewable", "%s", s->renewable ? "true" : "false");
    } else {
        table_pair(t, "refresh_interval", "%s", duration_format_short(s->lease_duration, text));
    }
}

static void auth_rows(struct table *t, struct cli *c, const struct json *auth)
{
    char text[DURATION_CHARS];
    int64_t life = json_get_i64(auth, "lease_duration", 0);
    struct json *meta = json_get(auth, "metadata");

    table_pair(t, "token", "%s", cli_str(c, json_get_str(auth, "client_token")));
    table_pair(t, "token_accessor", "%s", cli_str(c, json_get_str(auth, "accessor")));
    table_pair(t, "token_duration", "%s", life ? duration_format_short(life, text) : "∞");
    table_pair(t, "token_renewable", "%s",
               json_get_bool(auth, "renewable", false) ? "true" : "false");
    table_pair(t, "token_policies", "%s", go_quoted(c, json_get(auth, "token_policies")));
    table_pair(t, "identity_policies", "%s", go_quoted(c, json_get(auth, "identity_policies")));
    table_pair(t, "policies", "%s", go_quoted(c, json_get(auth, "policies")));
    output_sort(meta);
    json_each (it, meta)
        table_pair(t, cli_fmt(c, "token_meta_%s", cli_str(c, it->key)), "%s", go_text(c, it));
}

static void wrap_rows(struct table *t, struct cli *c, const struct json *w)
{
    char text[DURATION_CHARS];
    struct slice accessor = json_get_str(w, "wrapped_accessor");

    table_pair(t, "wrapping_token:", "%s", cli_str(c, json_get_str(w, "token")));
    table_pair(t, "wrapping_accessor:", "%s", cli_str(c, json_get_str(w, "accessor")));
    table_pair(t, "wrapping_token_ttl:", "%s",
               duration_format_short(json_get_i64(w, "ttl", 0), text));
    table_pair(t, "wrapping_token_creation_time:", "%s",
               go_time(c, json_get_str(w, "creation_time")));
    table_pair(t, "wrapping_token_creation_path:", "%s",
               cli_str(c, json_get_str(w, "creation_path")));
    if (accessor.n)
        table_pair(t, "wrapped_accessor:", "%s", cli_str(c, accessor));
}

void output_warnings(struct cli *c, const struct api_secret *s)
{
    if (!s || !s->warnings || !s->warnings->first)
        return;
    cli_warn(c, "WARNING! The following warnings were returned from Vault:\n");
    json_each (it, s->warnings)
        cli_warn(c, "%s\n", go_wrap(c, cli_fmt(c, "* %s", cli_str(c, it->text)), 2));
}

int output_secret(struct cli *c, const struct api_secret *s)
{
    struct table t;

    if (c->format != CLI_TABLE)
        return output_data(c, output_secret_json(c, s));
    output_warnings(c, s);
    table_init(&t, c, key_value, 2);
    size_t header = t.n;
    lease_rows(&t, c, s);
    if (s->auth)
        auth_rows(&t, c, s->auth);
    if (s->wrap_info)
        wrap_rows(&t, c, s->wrap_info);
    if (s->data)
        map_rows(&t, c, s->data);
    if (t.n > header)
        table_print(&t);
    else
        free(t.cells);
    return 0;
}
