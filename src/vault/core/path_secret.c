/*
 * path_secret: secrets that stand in paths. Clients of 2016 put tokens there; others type a token
 * where a name belongs. Nothing but the handler may see them.
 */
#include "vault/core/engine.h"

/* The last two are those of imported tokens. Ordinary names may begin like them, but are shorter.
 */
static const struct {
    const char *prefix;
    size_t min_chars;
} tokens[] = {{"hvs.", 8}, {"hvb.", 8}, {"s.", 26}, {"b.", 64}};

static bool is_token(struct slice segment)
{
    for (size_t i = 0; i < ARRAY_LEN(tokens); i++)
        if (segment.n >= tokens[i].min_chars && slice_starts(segment, slice_str(tokens[i].prefix)))
            return true;
    return false;
}

/* The first of the route's own secrets that ends behind from. */
static struct slice captured(const struct request *rq, const uint8_t *from)
{
    for (size_t i = 0; rq->route && i < rq->ncaptures; i++) {
        const struct field *f = route_field(rq->route, rq->capture_names[i]);
        if (f && f->type == F_SECRET && rq->captures[i].p >= from)
            return rq->captures[i];
    }
    return SLICE_EMPTY;
}

bool request_next_secret(const struct request *rq, struct slice rest, struct slice *ret)
{
    struct slice secret = captured(rq, rest.p);

    while (rest.n) {
        const uint8_t *slash = memchr(rest.p, '/', rest.n);
        struct slice segment = slice_of(rest.p, slash ? (size_t)(slash - rest.p) : rest.n);
        if (secret.n && segment.p >= secret.p)
            break;
        if (is_token(segment))
            return *ret = segment, true;
        rest = slice_skip(rest, slash ? segment.n + 1 : segment.n);
    }
    *ret = secret;
    return secret.n;
}

struct slice request_shown_path(const struct request *rq, struct arena *a)
{
    struct slice shown = slice_str(""), rest = rq->path, secret;

    while (request_next_secret(rq, rest, &secret)) {
        shown = arena_fmt(a, "%.*s%.*s", (int)shown.n, (const char *)shown.p,
                          (int)(secret.p - rest.p), (const char *)rest.p);
        rest = slice_skip(rest, (size_t)(secret.p - rest.p) + secret.n);
    }
    return arena_fmt(a, "%.*s%.*s", (int)shown.n, (const char *)shown.p, (int)rest.n,
                     (const char *)rest.p);
}
