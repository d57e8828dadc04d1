/* db_template_fn: the functions that Vault gives to templates for user names. When the arena is
 * used up, the execution fails by itself, so a function need not report it. */
#include "base/clock.h"
#include "base/hex.h"
#include "base/utf8.h"
#include "crypto/digest.h"
#include "template/format.h"
#include "template/gotime.h"
#include "template/text.h"
#include "vault/core/ident.h"
#include "vault/core/request.h"
#include "vault/engine/db_template.h"

#define HASH_CHARS 8 /* that truncate_sha256 ends with */

static int call_random(struct template_call *c)
{
    if (c->args[0].i < 0 || c->args[0].i > DB_TEMPLATE_MAX)
        return template_fail(c, ERR_CONFIG, "expected a length from 0 to %v",
                             template_count(DB_TEMPLATE_MAX));
    c->ret = value_str(ident_base62(c->arena, (size_t)c->args[0].i));
    return 0;
}

static int call_truncate(struct template_call *c)
{
    const struct slice s = c->args[1].s;

    if (c->args[0].i <= 0)
        return template_fail(c, ERR_CONFIG, "expected a length above 0");
    c->ret = value_str(slice_of(s.p, utf8_prefix_len(s, (size_t)c->args[0].i)));
    return 0;
}

static void sha256_hex(struct slice s, char hex[2 * SHA256_BYTES])
{
    uint8_t sum[SHA256_BYTES];

    sha256(s, sum);
    hex_encode(sum, sizeof sum, hex);
}

static int call_truncate_sha256(struct template_call *c)
{
    const struct slice s = c->args[1].s;
    char hex[2 * SHA256_BYTES];

    if (c->args[0].i <= HASH_CHARS)
        return template_fail(c, ERR_CONFIG, "expected a length above %v",
                             template_count(HASH_CHARS));
    c->ret = value_str(s);
    if (s.n <= (uint64_t)c->args[0].i)
        return 0;
    const size_t keep = utf8_prefix_len(s, (size_t)c->args[0].i - HASH_CHARS);
    sha256_hex(slice_skip(s, keep), hex);
    c->ret.s = arena_fmt(c->arena, "%.*s%.*s", (int)keep, (const char *)s.p, HASH_CHARS, hex);
    return 0;
}

static int call_sha256(struct template_call *c)
{
    char hex[2 * SHA256_BYTES];

    sha256_hex(c->args[0].s, hex);
    c->ret = value_str(arena_fmt(c->arena, "%.*s", (int)sizeof hex, hex));
    return 0;
}

/* Changes only ASCII letters, so that a name does not depend on the locales of the machine. */
static int change_case(struct template_call *c, uint8_t first)
{
    const struct slice s = c->args[0].s;
    uint8_t *p = arena_dup(c->arena, s.p, s.n);

    if (!p)
        return -ENOBUFS;
    for (size_t i = 0; i < s.n; i++)
        if (p[i] >= first && p[i] < first + 26)
            p[i] ^= 0x20;
    c->ret = value_str(slice_of(p, s.n));
    return 0;
}

static int call_uppercase(struct template_call *c)
{
    return change_case(c, 'a');
}

static int call_lowercase(struct template_call *c)
{
    return change_case(c, 'A');
}

static int call_replace(struct template_call *c)
{
    return text_replace(c, c->args[2].s, c->args[0].s, c->args[1].s, -1);
}

static int call_base64(struct template_call *c)
{
    return text_base64_encode(c, c->args[0].s);
}

static uint64_t now_of(const struct template_call *c)
{
    return ((const struct db_who *)c->ctx)->now_ns;
}

static int call_unix_time(struct template_call *c)
{
    c->ret = value_str(arena_fmt(c->arena, "%llu", now_of(c) / NS_PER_S));
    return 0;
}

static int call_unix_time_millis(struct template_call *c)
{
    c->ret = value_str(arena_fmt(c->arena, "%llu", now_of(c) / NS_PER_MS));
    return 0;
}

static int call_timestamp(struct template_call *c)
{
    return gotime_format_utc(c, now_of(c), c->args[0].s);
}

static int call_uuid(struct template_call *c)
{
    c->ret = value_str(ident_uuid_arena(c->arena));
    return 0;
}

/* Go's print puts a space between two numbers. This one does not, because stored templates must go
 * on making the same names. */
static int call_print(struct template_call *c)
{
    struct buf text = {.max = c->arena->max};
    int r = 0;

    for (size_t i = 0; i < c->n && r == 0; i++)
        r = format_print(&text, &c->args[i], 1);
    int copied = template_return(c, &text);
    return r < 0 ? r : copied;
}

const struct template_func db_template_funcs[] = {
    {"random", "int", call_random},
    {"truncate", "int,string", call_truncate},
    {"truncate_sha256", "int,string", call_truncate_sha256},
    {"uppercase", "string", call_uppercase},
    {"lowercase", "string", call_lowercase},
    {"replace", "string,string,string", call_replace},
    {"sha256", "string", call_sha256},
    {"base64", "string", call_base64},
    {"unix_time", "", call_unix_time},
    {"unix_time_millis", "", call_unix_time_millis},
    {"timestamp", "string", call_timestamp},
    {"uuid", "", call_uuid},
    {"print", "..." VALUE_ANY, call_print},
    {NULL},
};
