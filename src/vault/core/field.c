#include "vault/core/field.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/rfc3339.h"

#define NUMBER_TEXT_MAX 64 /* digits of what can be a number of 64 bits, or a duration */

int field_bool(struct slice s, bool *ret)
{
    static const char *const yes[] = {"1", "t", "T", "true", "TRUE", "True"};
    static const char *const no[] = {"0", "f", "F", "false", "FALSE", "False"};

    for (size_t i = 0; i < ARRAY_LEN(yes); i++) {
        if (slice_eq_str(s, yes[i]))
            return *ret = true, 0;
        if (slice_eq_str(s, no[i]))
            return *ret = false, 0;
    }
    return -EINVAL;
}

int field_i64(struct slice s, int64_t *ret)
{
    char text[NUMBER_TEXT_MAX];
    char *end;
    size_t sign = s.n && (s.p[0] == '-' || s.p[0] == '+');

    /* strtoll would skip blanks first. */
    if (s.n == sign || s.n >= sizeof text || s.p[sign] < '0' || s.p[sign] > '9' ||
        memchr(s.p, 0, s.n))
        return -EINVAL;
    memcpy(text, s.p, s.n);
    text[s.n] = 0;
    errno = 0;
    *ret = strtoll(text, &end, 10);
    return *end || errno ? -EINVAL : 0;
}

/* What Go's time.Duration holds: later sums in nanoseconds stay within 64 bits. */
#define SECONDS_MAX (INT64_MAX / (int64_t)NS_PER_S)

static int within(int64_t seconds)
{
    return seconds > SECONDS_MAX || seconds < -SECONDS_MAX ? -EINVAL : 0;
}

static int days_or_go(struct slice s, int64_t *ret)
{
    char text[NUMBER_TEXT_MAX];
    uint64_t ns;
    int64_t days;

    if (!s.n || s.n >= sizeof text || s.p[0] == '-' || memchr(s.p, 0, s.n))
        return -EINVAL;
    if (s.p[s.n - 1] == 'd' && field_i64(slice_of(s.p, s.n - 1), &days) == 0)
        return __builtin_mul_overflow(days, 86400, ret) ? -EINVAL : 0;
    memcpy(text, s.p, s.n);
    text[s.n] = 0;
    if (duration_parse(text, &ns) < 0)
        return -EINVAL;
    *ret = (int64_t)(ns / NS_PER_S);
    return 0;
}

int field_seconds(struct slice s, int64_t *ret)
{
    bool negative = s.n && s.p[0] == '-';

    if (field_i64(s, ret) == 0)
        return within(*ret);
    if (days_or_go(negative ? slice_skip(s, 1) : s, ret) < 0)
        return -EINVAL;
    if (negative)
        *ret = -*ret;
    return within(*ret);
}

/* A copy with a NUL behind it; empty, never a length without bytes, when the arena is used up. */
static struct slice keep(struct arena *a, struct slice s)
{
    void *p = arena_dup(a, s.p, s.n);

    return p ? slice_of(p, s.n) : SLICE_EMPTY;
}

/* A string, number or boolean as its text, in the arena. */
static int as_text(struct arena *a, const struct json *v, struct slice *ret)
{
    switch (v->kind) {
    case JSON_STR:
    case JSON_NUM:
        *ret = keep(a, v->text);
        return 0;
    case JSON_BOOL:
        *ret = keep(a, slice_str(v->truth ? "true" : "false"));
        return 0;
    case JSON_NULL:
        *ret = keep(a, slice_str(""));
        return 0;
    default:
        return -EINVAL;
    }
}

static int to_str(struct arena *a, struct json *v, struct field_value *ret)
{
    return as_text(a, v, &ret->str);
}

static int to_lower(struct arena *a, struct json *v, struct field_value *ret)
{
    if (as_text(a, v, &ret->str) < 0)
        return -EINVAL;
    ret->str = arena_lower(a, ret->str);
    return 0;
}

/* Kept as typed: whoever looks for it does so in any case. */
static int to_name(struct arena *a, struct json *v, struct field_value *ret)
{
    return as_text(a, v, &ret->str);
}

static int to_int(struct arena *a, struct json *v, struct field_value *ret)
{
    if (v->kind == JSON_NUM)
        return json_to_i64(v, &ret->num);
    if (v->kind == JSON_STR && !v->text.n)
        return 0;
    return v->kind == JSON_STR ? field_i64(v->text, &ret->num) : -EINVAL;
}

static int to_bool(struct arena *a, struct json *v, struct field_value *ret)
{
    bool b = v->truth;
    int r = v->kind == JSON_BOOL                         ? 0
            : v->kind == JSON_STR || v->kind == JSON_NUM ? (v->text.n ? field_bool(v->text, &b) : 0)
                                                         : -EINVAL;

    ret->num = b;
    return r;
}

static int to_seconds(struct arena *a, struct json *v, struct field_value *ret)
{
    if (v->kind == JSON_NUM)
        return json_to_i64(v, &ret->num) < 0 ? -EINVAL : within(ret->num);
    if (v->kind != JSON_STR)
        return -EINVAL;
    return v->text.n ? field_seconds(v->text, &ret->num) : 0;
}

static int to_time(struct arena *a, struct json *v, struct field_value *ret)
{
    uint64_t ns;
    int64_t s;

    if (v->kind == JSON_STR && rfc3339_read(v->text, &ns) == 0)
        return ret->num = (int64_t)ns, ns > INT64_MAX ? -EINVAL : 0;
    int r = v->kind == JSON_NUM   ? json_to_i64(v, &s)
            : v->kind == JSON_STR ? field_i64(v->text, &s)
                                  : -EINVAL;
    if (r < 0 || s < 0 || __builtin_mul_overflow(s, (int64_t)NS_PER_S, &ret->num))
        return -EINVAL;
    return 0;
}

/* Drops the blanks around an item of a list, as Vault does. The text is our own copy, and the byte
 * behind the result becomes its NUL. */
static struct slice trim_item(struct slice text)
{
    const struct slice item = slice_trim(text, " \t\n\r");

    if (!item.n)
        return slice_str("");
    ((char *)(uintptr_t)item.p)[item.n] = 0;
    return item;
}

/* The items are parts of s, which is ours. */
static int split_list(struct arena *a, struct slice s, struct field_value *ret)
{
    size_t n = 1;

    for (size_t i = 0; i < s.n; i++)
        n += s.p[i] == ',';
    ret->list = arena_alloc(a, n * sizeof *ret->list);
    if (!ret->list)
        return 0; /* arena_failed tells */
    while (s.n) {
        const uint8_t *comma = memchr(s.p, ',', s.n);
        size_t len = comma ? (size_t)(comma - s.p) : s.n;
        const struct slice item = trim_item(slice_of(s.p, len));
        s = slice_skip(s, comma ? len + 1 : len);
        if (item.n)
            ret->list[ret->n++] = item;
    }
    return 0;
}

static int to_list(struct arena *a, struct json *v, struct field_value *ret)
{
    struct slice text;

    if (v->kind == JSON_ARR) {
        ret->list = arena_alloc(a, (v->n + 1) * sizeof *ret->list);
        if (!ret->list)
            return 0;
        json_each (item, v) {
            if (arena_overdrawn(a) || as_text(a, item, &text) < 0)
                return arena_overdrawn(a) ? 0 : -EINVAL;
            ret->list[ret->n++] = trim_item(text);
        }
        return 0;
    }
    if (as_text(a, v, &text) < 0)
        return -EINVAL;
    return split_list(a, text, ret);
}

/* Names as policies have them. */
static int to_names(struct arena *a, struct json *v, struct field_value *ret)
{
    size_t n = 0;

    if (to_list(a, v, ret) < 0)
        return -EINVAL;
    for (size_t i = 0; i < ret->n; i++) {
        struct slice name = arena_lower(a, ret->list[i]);
        if (name.n)
            ret->list[n++] = name;
    }
    ret->n = n;
    return 0;
}

static int to_words(struct arena *a, struct json *v, struct field_value *ret)
{
    return as_text(a, v, &ret->str) < 0 ? -EINVAL : to_names(a, v, ret);
}

/* ["k=v", ...] or "k=v". */
static int kv_pair(struct arena *a, struct slice text, struct json *obj)
{
    const uint8_t *eq = memchr(text.p, '=', text.n);

    if (!eq)
        return -EINVAL;
    size_t klen = (size_t)(eq - text.p);
    json_set(obj, slice_of(text.p, klen), json_str(a, slice_skip(text, klen + 1)));
    return 0;
}

#define KV_MAX 10000 /* members: each name is looked for among those before it */

#define MERGED_MAX 1000 /* Merging costs the square of the members, even without a token. */

/* HCL and older guides write an object as a list of objects, which Vault merges. Anything else is
 * returned as it is. */
static struct json *merge_objects(struct arena *a, struct json *v)
{
    struct json *merged = v->kind == JSON_ARR ? json_obj(a) : NULL;
    size_t n = 0;

    json_each (part, merged ? v : NULL) {
        n += part->n;
        if (part->kind != JSON_OBJ || n > MERGED_MAX)
            return v;
        json_each (member, part)
            json_set(merged, member->key, json_clone(a, member));
    }
    return merged ?: v;
}

static int to_kv(struct arena *a, struct json *v, struct field_value *ret)
{
    struct slice text;

    v = merge_objects(a, v);
    if (v->kind != JSON_OBJ && v->kind != JSON_ARR && v->kind != JSON_STR && v->kind != JSON_NULL)
        return -EINVAL;
    if (v->n > KV_MAX)
        return -EINVAL;
    ret->json = json_obj(a);
    if (v->kind == JSON_STR)
        return v->text.n ? kv_pair(a, v->text, ret->json) : 0;
    json_each (item, v) {
        if (as_text(a, item, &text) < 0)
            return -EINVAL;
        if (v->kind == JSON_OBJ)
            json_set(ret->json, item->key, json_str(a, text));
        else if (kv_pair(a, text, ret->json) < 0)
            return -EINVAL;
    }
    return 0;
}

static int to_map(struct arena *a, struct json *v, struct field_value *ret)
{
    v = merge_objects(a, v);
    ret->json = v->kind == JSON_NULL ? json_obj(a) : v;
    return v->kind == JSON_OBJ || v->kind == JSON_NULL ? 0 : -EINVAL;
}

static int to_any(struct arena *a, struct json *v, struct field_value *ret)
{
    ret->json = v;
    return 0;
}

static const struct {
    int (*convert)(struct arena *a, struct json *v, struct field_value *ret);
    const char *expected;
} types[] = {
    [F_STR] = {to_str, "expected a string"},
    [F_LOWER] = {to_lower, "expected a string"},
    [F_NAME] = {to_name, "expected a string"},
    [F_SECRET] = {to_str, "expected a string"},
    [F_INT] = {to_int, "expected a whole number of 64 bits"},
    [F_BOOL] = {to_bool, "expected true or false"},
    [F_SECONDS] = {to_seconds, "expected seconds or a duration such as 1h30m"},
    [F_LIST] = {to_list, "expected a list of strings, or one string with commas"},
    [F_NAMES] = {to_names, "expected a list of names, or one string with commas"},
    [F_WORDS] = {to_words, "expected a string"},
    [F_KV] = {to_kv, "expected an object of strings, or a list of key=value, of at most 10000"},
    [F_MAP] = {to_map, "expected an object"},
    [F_TIME] = {to_time, "expected a time as in RFC 3339, or seconds since 1970"},
    [F_ANY] = {to_any, ""},
};

int field_convert(struct arena *a, enum field_type type, struct json *sent, struct field_value *ret,
                  const char **ret_why)
{
    assert(type > F_END && type < ARRAY_LEN(types));
    *ret =
        (struct field_value){.given = true, .null = sent->kind == JSON_NULL, .str = slice_str("")};
    *ret_why = types[type].expected;
    if (ret->null && type != F_ANY && type != F_MAP && type != F_KV)
        return 0;
    return types[type].convert(a, sent, ret) < 0 ? -EINVAL : 0;
}
