#include "base/rfc3339.h"

#include <time.h>

#include "base/clock.h"
#include "base/util.h"

/* n digits of v, with zeros before them; where the text goes on. */
static char *put_digits(char *p, int n, uint64_t v)
{
    for (int i = n - 1; i >= 0; i--, v /= 10)
        p[i] = (char)('0' + v % 10);
    return p + n;
}

size_t rfc3339_write(uint64_t ns, char text[RFC3339_CHARS])
{
    time_t t = (time_t)(ns / NS_PER_S);
    char *p = text;
    struct tm tm;

    gmtime_r(&t, &tm);
    /* By hand: many answers have some times, and printf takes longer than all the rest. */
    p = put_digits(p, 4, (uint64_t)tm.tm_year + 1900); /* 64 bits of nanoseconds end in 2554 */
    *p++ = '-';
    p = put_digits(p, 2, (uint64_t)tm.tm_mon + 1);
    *p++ = '-';
    p = put_digits(p, 2, (uint64_t)tm.tm_mday);
    *p++ = 'T';
    p = put_digits(p, 2, (uint64_t)tm.tm_hour);
    *p++ = ':';
    p = put_digits(p, 2, (uint64_t)tm.tm_min);
    *p++ = ':';
    p = put_digits(p, 2, (uint64_t)tm.tm_sec);
    if (ns % NS_PER_S) {
        *p++ = '.';
        p = put_digits(p, 9, ns % NS_PER_S);
        while (p[-1] == '0')
            p--;
    }
    *p++ = 'Z';
    *p = 0;
    return (size_t)(p - text);
}

/* n digits at *p, or -1. */
static int digits(const uint8_t **p, const uint8_t *end, int n)
{
    int v = 0;

    if (end - *p < n)
        return -1;
    for (int i = 0; i < n; i++, (*p)++) {
        if (**p < '0' || **p > '9')
            return -1;
        v = v * 10 + (**p - '0');
    }
    return v;
}

static bool literal(const uint8_t **p, const uint8_t *end, const char *any_of)
{
    if (*p == end || !**p || !strchr(any_of, **p))
        return false;
    (*p)++;
    return true;
}

/* "Z", "+02:00": seconds east. */
static int offset(const uint8_t **p, const uint8_t *end, int64_t *ret)
{
    *ret = 0;
    if (literal(p, end, "Zz"))
        return 0;
    int sign = *p < end && **p == '-' ? -1 : 1;
    if (!literal(p, end, "+-"))
        return -EINVAL;
    int h = digits(p, end, 2);
    if (h < 0 || h > 23 || !literal(p, end, ":"))
        return -EINVAL;
    int m = digits(p, end, 2);
    if (m < 0 || m > 59)
        return -EINVAL;
    *ret = sign * (h * 3600 + m * 60);
    return 0;
}

int rfc3339_read(struct slice s, uint64_t *ret_ns)
{
    const uint8_t *p = s.p, *end = s.p + s.n;
    static const struct {
        int digits, min, max;
        const char *then;
    } parts[] = {{4, 1970, 2500, "-"}, {2, 1, 12, "-"}, {2, 1, 31, "Tt "},
                 {2, 0, 23, ":"},      {2, 0, 59, ":"}, {2, 0, 59, NULL}};
    int v[6];
    uint64_t fraction = 0;

    for (size_t i = 0; i < 6; i++) {
        v[i] = digits(&p, end, parts[i].digits);
        if (v[i] < parts[i].min || v[i] > parts[i].max)
            return -EINVAL;
        if (parts[i].then && !literal(&p, end, parts[i].then))
            return -EINVAL;
    }
    if (literal(&p, end, ".")) {
        uint64_t unit = NS_PER_S / 10;
        const uint8_t *from = p;
        for (; p < end && *p >= '0' && *p <= '9'; p++, unit /= 10)
            fraction += unit * (uint64_t)(*p - '0');
        if (p == from)
            return -EINVAL;
    }
    int64_t east;
    if (offset(&p, end, &east) < 0 || p != end)
        return -EINVAL;
    struct tm tm = {.tm_year = v[0] - 1900,
                    .tm_mon = v[1] - 1,
                    .tm_mday = v[2],
                    .tm_hour = v[3],
                    .tm_min = v[4],
                    .tm_sec = v[5]};
    int64_t t = (int64_t)timegm(&tm) - east;
    /* timegm makes the third of March of the thirty-first of February. */
    if (t < 0 || tm.tm_mday != v[2])
        return -EINVAL;
    *ret_ns = (uint64_t)t * NS_PER_S + fraction;
    return 0;
}
