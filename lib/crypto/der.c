#include "crypto/der.h"

#include <time.h>

#include "base/util.h"

#define OID_ARCS_MAX 32 /* real ones have about ten */

void der_init(struct der *d, void *room, size_t n)
{
    d->base = room;
    d->end = d->base + n;
    d->p = d->end;
    d->full = false;
}

void der_raw(struct der *d, struct slice s)
{
    if (d->full || (size_t)(d->p - d->base) < s.n) {
        d->full = true;
        return;
    }
    d->p -= s.n;
    if (s.n)
        memcpy(d->p, s.p, s.n);
}

static void byte(struct der *d, uint8_t c)
{
    der_raw(d, slice_of(&c, 1));
}

void der_wrap(struct der *d, uint8_t tag, size_t mark)
{
    size_t n = der_mark(d) - mark;
    uint8_t octets = 0;

    if (n < 0x80) {
        byte(d, (uint8_t)n);
    } else {
        for (size_t rest = n; rest; rest >>= 8, octets++)
            byte(d, (uint8_t)rest);
        byte(d, 0x80 | octets);
    }
    byte(d, tag);
}

void der_tlv(struct der *d, uint8_t tag, struct slice content)
{
    size_t mark = der_mark(d);

    der_raw(d, content);
    der_wrap(d, tag, mark);
}

void der_bool(struct der *d, bool v)
{
    uint8_t c = v ? 0xff : 0;

    der_tlv(d, DER_BOOL, slice_of(&c, 1));
}

void der_null(struct der *d)
{
    der_tlv(d, DER_NULL, SLICE_EMPTY);
}

void der_i64(struct der *d, int64_t v)
{
    size_t mark = der_mark(d);
    int64_t rest = v;
    bool negative;

    do {
        byte(d, (uint8_t)rest);
        negative = rest & 0x80;
        rest >>= 8;
    } while (rest != 0 && rest != -1);
    if (negative != (v < 0))
        byte(d, v < 0 ? 0xff : 0);
    der_wrap(d, DER_INT, mark);
}

void der_uint(struct der *d, struct slice n)
{
    size_t mark = der_mark(d);

    while (n.n > 1 && n.p[0] == 0)
        n = slice_skip(n, 1);
    der_raw(d, n);
    if (n.n == 0 || (n.p[0] & 0x80))
        byte(d, 0);
    der_wrap(d, DER_INT, mark);
}

void der_bits(struct der *d, struct slice whole)
{
    size_t mark = der_mark(d);

    der_raw(d, whole);
    byte(d, 0); /* unused bits */
    der_wrap(d, DER_BITS, mark);
}

void der_named_bits(struct der *d, uint32_t v)
{
    uint8_t content[5] = {0};
    unsigned top = 0;

    for (unsigned bit = 0; bit < 32; bit++) {
        if (!(v & (1u << bit)))
            continue;
        content[1 + bit / 8] |= (uint8_t)(0x80 >> (bit % 8));
        top = bit + 1;
    }
    content[0] = (uint8_t)((8 - top % 8) % 8);
    der_tlv(d, DER_BITS, slice_of(content, 1 + (top + 7) / 8));
}

/* Arcs of a dotted OID; the count, or 0 when it is none. */
static size_t oid_arcs(struct slice s, uint64_t arc[OID_ARCS_MAX])
{
    size_t n = 0;

    for (size_t i = 0; i < s.n; i++) {
        size_t begin = i;
        uint64_t v = 0;

        if (n == OID_ARCS_MAX)
            return 0;
        for (; i < s.n && s.p[i] != '.'; i++) {
            if (s.p[i] < '0' || s.p[i] > '9' || v > UINT32_MAX)
                return 0;
            v = v * 10 + (uint64_t)(s.p[i] - '0');
        }
        if (i == begin || i + 1 == s.n) /* an empty arc, or a dot at the end */
            return 0;
        arc[n++] = v;
    }
    if (n < 2 || arc[0] > 2 || (arc[0] < 2 && arc[1] > 39))
        return 0;
    return n;
}

bool der_oid_ok(struct slice dotted)
{
    uint64_t arc[OID_ARCS_MAX];

    return oid_arcs(dotted, arc) > 0;
}

static void oid_arc(struct der *d, uint64_t v)
{
    byte(d, v & 0x7f);
    for (v >>= 7; v; v >>= 7)
        byte(d, 0x80 | (v & 0x7f));
}

int der_oid(struct der *d, struct slice dotted)
{
    uint64_t arc[OID_ARCS_MAX];
    size_t n = oid_arcs(dotted, arc), mark = der_mark(d);

    if (n == 0)
        return -EINVAL;
    while (n > 2)
        oid_arc(d, arc[--n]);
    oid_arc(d, arc[0] * 40 + arc[1]);
    der_wrap(d, DER_OID, mark);
    return 0;
}

void der_oid_const(struct der *d, const char *dotted)
{
    int r = der_oid(d, slice_str(dotted));

    assert(r == 0);
}

void der_time(struct der *d, int64_t unix_s)
{
    char text[32];
    time_t t = unix_s;
    struct tm tm;
    size_t n;

    assert(gmtime_r(&t, &tm));
    n = strftime(text, sizeof(text), "%Y%m%d%H%M%SZ", &tm);
    if (tm.tm_year >= 50 && tm.tm_year < 150)
        der_tlv(d, DER_UTCTIME, slice_of(text + 2, n - 2));
    else
        der_tlv(d, DER_GENTIME, slice_of(text, n));
}

static bool printable(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        uint8_t c = s.p[i];

        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
              (c && strchr(" '()+,-./:=?", c))))
            return false;
    }
    return true;
}

uint8_t der_text_tag(struct slice s)
{
    return printable(s) ? DER_PRINTABLE : DER_UTF8;
}

void der_text(struct der *d, struct slice s)
{
    der_tlv(d, der_text_tag(s), s);
}

int der_build(struct arena *a, int (*write)(struct der *d, void *ctx), void *ctx, struct slice *ret)
{
    for (size_t n = DER_BUILD_MIN; n <= DER_BUILD_MAX; n *= 4) {
        void *room = arena_alloc(a, n);
        struct der d;
        int r;

        if (!room)
            return -ENOMEM;
        der_init(&d, room, n);
        r = write(&d, ctx);
        if (r < 0)
            return r;
        if (!der_full(&d)) {
            *ret = der_slice(&d);
            return 0;
        }
    }
    return -EFBIG;
}
