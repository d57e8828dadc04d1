#include "vault/core/go_text.h"

#include <errno.h>

#include "base/base64.h"
#include "base/util.h"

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
    if (base64url_decode(text, out, &n) < 0)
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

bool text_glob(struct slice pat, struct slice s)
{
    size_t i = 0, j = 0, star = SIZE_MAX, mark = 0;

    while (j < s.n) {
        if (i < pat.n && pat.p[i] == '*') {
            star = i++;
            mark = j;
        } else if (i < pat.n && pat.p[i] == s.p[j]) {
            i++;
            j++;
        } else if (star != SIZE_MAX) { /* let the last star take one byte more */
            i = star + 1;
            j = ++mark;
        } else {
            return false;
        }
    }
    while (i < pat.n && pat.p[i] == '*')
        i++;
    return i == pat.n;
}
