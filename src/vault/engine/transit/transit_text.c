#include "vault/engine/transit/transit_text.h"

#include "base/base64.h"

#define PREFIX     "vault:v"
#define PREFIX_LEN (sizeof(PREFIX) - 1)

/* The URL-safe alphabet without padding, over what base64_encode wrote. Returns the length. */
static size_t to_raw_url(char *p, size_t n)
{
    while (n && p[n - 1] == '=')
        n--;
    for (size_t i = 0; i < n; i++) {
        if (p[i] == '+')
            p[i] = '-';
        else if (p[i] == '/')
            p[i] = '_';
    }
    return n;
}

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
    base64_encode(bytes.p, bytes.n, p + n);
    if (alphabet == TEXT_RAW_URL)
        body = to_raw_url(p + n, body);
    return slice_of(p, (size_t)n + body);
}

int text_integer(struct slice s, int64_t max, int64_t *ret)
{
    bool negative = s.n && s.p[0] == '-';
    size_t i = s.n && (s.p[0] == '-' || s.p[0] == '+');
    int64_t v = 0;

    assert(max < INT64_MAX / 16);
    if (i == s.n)
        return -EINVAL;
    for (; i < s.n; i++) {
        if (s.p[i] < '0' || s.p[i] > '9')
            return -EINVAL;
        v = MIN(v * 10 + (s.p[i] - '0'), max + 1);
    }
    *ret = negative ? -v : v;
    return 0;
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

/* The text without line ends, in the arena. */
static int without_line_ends(struct arena *a, struct slice text, struct slice *ret)
{
    uint8_t *p = arena_alloc(a, text.n);
    size_t n = 0;

    if (!p)
        return -ENOMEM;
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] != '\n' && text.p[i] != '\r')
            p[n++] = text.p[i];
    *ret = slice_of(p, n);
    return 0;
}

int text_base64(struct arena *a, struct slice text, struct slice *ret)
{
    uint8_t *out = arena_alloc(a, base64_decoded_max(text.n));
    struct slice bare;
    size_t n;
    int r;

    if (!out)
        return -ENOMEM;
    if (base64_decode(text, out, &n) < 0) {
        r = without_line_ends(a, text, &bare);
        if (r < 0)
            return r;
        if (bare.n == text.n || base64_decode(bare, out, &n) < 0)
            return -EINVAL;
    }
    *ret = slice_of(out, n);
    return 0;
}

int text_base64_url(struct arena *a, struct slice text, struct slice *ret)
{
    uint8_t *out = arena_alloc(a, base64_decoded_max(text.n));
    size_t n;

    if (!out)
        return -ENOMEM;
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] == '+' || text.p[i] == '/' || text.p[i] == '=')
            return -EINVAL;
    if (base64_decode_any(text, out, &n) < 0)
        return -EINVAL;
    *ret = slice_of(out, n);
    return 0;
}

struct slice text_to_base64(struct arena *a, struct slice bytes)
{
    size_t n = base64_encoded_len(bytes.n);
    char *p = arena_alloc(a, n);

    if (!p)
        return SLICE_EMPTY;
    base64_encode(bytes.p, bytes.n, p);
    return slice_of(p, n);
}

static bool is_alphabet(uint8_t c)
{
    return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '+' ||
           c == '/';
}

/* Go's decoder counts a missing end from where the last group of four began, and everything else
 * from the character it did not like (encoding/base64, decodeQuantum). */
size_t text_base64_bad_at(struct slice text)
{
    size_t in_group = 0;

    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];

        if (c == '\n' || c == '\r')
            continue;
        if (c == '=' && in_group == 2 && i + 1 < text.n)
            return text.p[i + 1] == '=' ? i + 2 : i;
        if (c == '=' && in_group == 2)
            return text.n;
        if (c == '=' && in_group == 3)
            return i + 1;
        if (!is_alphabet(c))
            return i;
        in_group = (in_group + 1) % 4;
    }
    return text.n - MIN(in_group, text.n);
}
