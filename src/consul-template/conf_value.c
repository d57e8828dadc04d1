#include "consul-template/conf_value.h"

#include <ctype.h>

#include "base/duration.h"
#include "base/gotext.h"
#include "base/log.h"
#include "base/utf8.h"
#include "wire/config/hcl.h"

#define MILLISECOND_DIGITS 6 /* A number of nanoseconds that is no longer is surely a mistake. */
#define DAY_DIGITS_MAX     6 /* More days do not fit into a duration. */

int conf_parse(struct conf *c, struct slice text, struct json **ret, struct err *e)
{
    uint8_t *kept = arena_dup(&c->arena, text.p, text.n);

    if (!kept)
        return err_set(e, ERR_LIMIT, "more than %zu MiB of settings", c->arena.max >> 20);
    return hcl_parse(&c->arena, utf8_unify_lines(kept, text.n), ret, e);
}

char *conf_name(const char *prefix, const struct json *v)
{
    char *name = xasprintf("%s%.*s", prefix, (int)v->key.n, (const char *)v->key.p);

    for (char *at = name; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    return name;
}

static bool is_list_of(const struct json *v, enum json_kind kind)
{
    json_each (it, v)
        if (it->kind != kind)
            return false;
    return v->kind == JSON_ARR;
}

bool conf_is_block(const struct json *v)
{
    return v->kind == JSON_OBJ || (v->n && is_list_of(v, JSON_OBJ));
}

int conf_wrong(const struct json *v, const char *expected, struct err *e)
{
    return err_set(e, ERR_CONFIG, "line %u: %.*s: expected %s", v->line, (int)v->key.n,
                   v->key.n ? (const char *)v->key.p : "", expected);
}

/* NULL is "". free(). */
static char *text_of(const struct json *v)
{
    if (v && v->kind == JSON_BOOL)
        return xstrdup(v->truth ? "true" : "false");
    if (!v || !v->text.n)
        return xstrdup("");
    return xasprintf("%.*s", (int)v->text.n, (const char *)v->text.p);
}

/* The agent also takes whole seconds without a unit, and whole days as "2d". To consul-template a
 * number without quotes is nanoseconds. free(). */
static char *duration_text_of(const struct conf *c, const struct json *v)
{
    cleanup_free char *text = text_of(v);
    const size_t digits = strspn(text, "0123456789");

    if (c->agent && !text[digits])
        return xasprintf("0%ss", text);
    if (c->agent && digits && digits <= DAY_DIGITS_MAX && strcmp(text + digits, "d") == 0)
        return xasprintf("%ldh", 24 * strtol(text, NULL, 10));
    if (v->kind != JSON_NUM || text[digits])
        return take_ptr(&text);
    if (*text != '0' && digits <= MILLISECOND_DIGITS)
        log_printf(LOG_WARN, "line %u: %s means nanoseconds; write \"%ss\" for seconds", v->line,
                   text, text);
    return xasprintf("%sns", text);
}

char *conf_wait_text(const struct json *v)
{
    if (!conf_is_block(v))
        return text_of(v);
    const struct json *block = v->kind == JSON_ARR ? v->last : v;
    cleanup_free char *min = text_of(json_get(block, "min"));
    cleanup_free char *max = text_of(json_get(block, "max"));
    if (!*min || !json_get_bool(block, "enabled", true))
        return xstrdup("");
    return xasprintf("%s%s%s", min, *max ? ":" : "", max);
}

int conf_wait(const char *text, struct wait *ret, struct err *e)
{
    const char *colon = strchr(text, ':');
    cleanup_free char *min = xasprintf("%.*s", (int)strcspn(text, ":"), text);

    if (!*text)
        return 0;
    if (duration_parse(min, &ret->min_ns) < 0 ||
        (colon && duration_parse(colon + 1, &ret->max_ns) < 0))
        return err_set(e, ERR_USAGE, "-wait '%s': expected MIN or MIN:MAX, as 5s:20s", text);
    if (!colon)
        ret->max_ns = 4 * ret->min_ns;
    if (ret->min_ns > ret->max_ns)
        return err_set(e, ERR_USAGE, "-wait '%s': the first is larger than the second", text);
    return 0;
}

static int store_command(struct conf *c, const struct json *v, const char **ret, struct err *e)
{
    cleanup_buf struct buf out = {.max = CONF_BYTES_MAX};
    bool words = v->kind == JSON_ARR && v->n > 1;

    if (v->kind == JSON_STR)
        buf_append_slice(&out, v->text);
    else if (v->kind != JSON_ARR)
        return err_set(e, ERR_CONFIG, "line %u: a command is a text or a list of texts", v->line);
    json_each (it, v->kind == JSON_ARR ? v : NULL) {
        buf_append_str(&out, words ? (it == v->first ? "exec '" : " '") : "");
        for (size_t i = 0; i < it->text.n; i++)
            if (words && it->text.p[i] == '\'')
                buf_append_str(&out, "'\\''");
            else
                buf_append_byte(&out, it->text.p[i]);
        buf_append_str(&out, words ? "'" : "");
    }
    *ret = arena_dup(&c->arena, out.p, out.n);
    return *ret ? 0 : err_set(e, ERR_LIMIT, "too much");
}

static bool store_number(const struct json *v, const char *text, int64_t *ret)
{
    return json_to_i64(v, ret) == 0 || go_parse_int(text, 10, ret, NULL) == 0;
}

/* A number that is too large for an ID would wrap around to another, such as root's. */
static bool store_id(const struct json *v, const char *text, int64_t *ret)
{
    return store_number(v, text, ret) && *ret >= -1 && *ret < UINT32_MAX;
}

/* 0600 was a number of its own before it came here. */
static bool store_mode(const struct json *v, const char *text, int64_t *ret)
{
    char *end = NULL;

    if (v->kind != JSON_NUM || json_to_i64(v, ret) < 0)
        *ret = strtol(text, &end, 8);
    else if (*text != '0' && strlen(text) == 3 && *ret > 0777)
        log_printf(LOG_WARN, "line %u: %s without a leading 0 is decimal, and means the mode 0%o",
                   v->line, text, (unsigned)*ret);
    return *text && (!end || !*end) && *ret >= 0 && *ret <= 07777;
}

/* Upstream also takes one string with commas between the words. */
static int store_words(struct conf *c, const struct json *v, char ***words, struct err *e)
{
    size_t n = 0;

    if (v->kind != JSON_STR && !is_list_of(v, JSON_STR))
        return conf_wrong(v, "a list of texts", e);
    while (*words && (*words)[n])
        n++;
    const size_t most = v->kind == JSON_STR ? v->text.n + 1 : v->n;
    char **all = arena_alloc(&c->arena, (n + most + 1) * sizeof *all);
    char *rest =
        v->kind == JSON_STR && v->text.n ? arena_dup(&c->arena, v->text.p, v->text.n) : NULL;
    if (!all)
        return err_set(e, ERR_LIMIT, "too much");
    if (n)
        memcpy(all, *words, n * sizeof *all);
    while (rest)
        all[n++] = strsep(&rest, ",");
    json_each (it, v->kind == JSON_ARR ? v : NULL)
        all[n++] = arena_dup(&c->arena, it->text.p, it->text.n);
    all[n] = NULL;
    *words = n ? all : NULL;
    return arena_failed(&c->arena) ? err_set(e, ERR_LIMIT, "too much") : 0;
}

int conf_store(struct conf *c, enum conf_type type, void *at, const struct json *v, struct err *e)
{
    cleanup_free char *text = type == CONF_WAIT       ? conf_wait_text(v)
                              : type == CONF_DURATION ? duration_text_of(c, v)
                                                      : text_of(v);
    const bool yes = strcmp(text, "true") == 0;

    switch (type) {
    case CONF_TEXT:
    case CONF_NAME:
        if (v->kind != JSON_STR && (type == CONF_TEXT || v->kind != JSON_NUM))
            return conf_wrong(v, "a text", e);
        *(const char **)at = arena_dup(&c->arena, text, strlen(text));
        return *(const char **)at ? 0 : err_set(e, ERR_LIMIT, "too much");
    case CONF_BYTES:
        *(struct slice *)at = v->text.p ? v->text : SLICE_LIT("");
        return v->kind == JSON_STR ? 0 : conf_wrong(v, "a text", e);
    case CONF_WORDS:
        return store_words(c, v, at, e);
    case CONF_COMMAND:
        return store_command(c, v, at, e);
    case CONF_TRUTH:
    case CONF_CHOICE:
        if (type == CONF_TRUTH)
            *(bool *)at = yes;
        else
            *(int *)at = yes;
        return yes || strcmp(text, "false") == 0 ? 0 : conf_wrong(v, "true or false", e);
    case CONF_NUMBER:
        return store_number(v, text, at) ? 0 : conf_wrong(v, "a number", e);
    case CONF_ID:
        return store_id(v, text, at) ? 0 : conf_wrong(v, "a number from 0 to 4294967294", e);
    case CONF_MODE:
        return store_mode(v, text, at) ? 0 : conf_wrong(v, "a mode, as 0600", e);
    case CONF_DURATION:
        return duration_parse(text, at) == 0 ? 0 : conf_wrong(v, "a duration, as 10s", e);
    case CONF_WAIT:
        return conf_wait(text, at, e) == 0 ? 0
                                           : conf_wrong(v, "a min and a larger max, as 5s:20s", e);
    }
    return 0;
}

int conf_set(struct conf *c, struct opt_set *set, const char *option, const struct json *v,
             struct err *e)
{
    const bool is_duration = opt_find(set, option)->type == OPT_TYPE_DURATION;
    const char *command = NULL;
    int r = 0;

    if (v->kind == JSON_NULL)
        return 0;
    if (v->kind == JSON_OBJ)
        return conf_wrong(v, "a value, and no block", e);
    if (strcmp(option, "exec") == 0) {
        r = store_command(c, v, &command, e);
        if (r == 0)
            r = opt_set_value(set, option, command, OPT_FROM_FILE, e);
        c->exec_is_list =
            opt_source_of(set, option) == OPT_FROM_FILE && v->kind == JSON_ARR && v->n > 1;
        return r;
    }
    if (v->kind == JSON_ARR) {
        json_each (it, v)
            if (r == 0)
                r = conf_set(c, set, option, it, e);
        return r;
    }
    cleanup_free char *text = is_duration ? duration_text_of(c, v) : text_of(v);
    if (is_duration && duration_parse(text, &(uint64_t){0}) < 0)
        return conf_wrong(v, "a duration, as 10s", e);
    r = opt_set_value(set, option, text, OPT_FROM_FILE, e);
    return r < 0 ? err_wrap(e, ERR_CONFIG, "line %u", v->line) : 0;
}
