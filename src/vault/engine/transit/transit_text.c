#include "vault/engine/transit/transit_text.h"

#include "base/base64.h"

#define PREFIX     "vault:v"
#define PREFIX_LEN (sizeof(PREFIX) - 1)

struct slice transit_text(struct arena *a, int64_t version, struct slice bytes,
                          enum text_alphabet alphabet)
{
    size_t body = base64_encoded_len(bytes.n);
    char head[32];
    int n = snprintf(head, sizeof(head), PREFIX "%" PRId64 ":", version);
    char *p = arena_alloc(a, (size_t)n + body);

    if (!p)
        return SLICE_EMPTY;
    memcpy(p, head, (size_t)n);
    if (alphabet == TEXT_RAW_URL)
        body = base64url_encode(bytes.p, bytes.n, p + n);
    else
        base64_encode(bytes.p, bytes.n, p + n);
    return slice_of(p, (size_t)n + body);
}

int transit_text_split(struct slice text, const char *what, int64_t *ret_version,
                       struct slice *ret_body, struct err *e)
{
    struct slice rest;
    const uint8_t *colon;

    if (!slice_starts(text, SLICE_LIT(PREFIX)))
        return err_set(e, ERR_USAGE, "invalid %s: no prefix", what);
    rest = slice_skip(text, PREFIX_LEN);
    colon = rest.n ? memchr(rest.p, ':', rest.n) : NULL;
    if (!colon)
        return err_set(e, ERR_USAGE, "invalid %s: wrong number of fields", what);
    if (text_integer(slice_of(rest.p, (size_t)(colon - rest.p)), TRANSIT_VERSION_MAX, ret_version) <
        0)
        return err_set(e, ERR_USAGE, "invalid %s: version number could not be decoded", what);
    *ret_body = slice_skip(rest, (size_t)(colon - rest.p) + 1);
    return 0;
}
