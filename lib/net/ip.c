#include "net/ip.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>

int ip_parse(struct slice text, struct ip *ret)
{
    char s[IP_TEXT];

    *ret = (struct ip){0};
    if (text.n == 0 || text.n >= sizeof(s) || memchr(text.p, 0, text.n))
        return -EINVAL;
    memcpy(s, text.p, text.n);
    s[text.n] = 0;
    ret->family = strchr(s, ':') ? AF_INET6 : AF_INET;
    if (inet_pton(ret->family, s, ret->b) == 1)
        return 0;
    ret->family = 0;
    return -EINVAL;
}

struct ip ip_from_sockaddr(const struct sockaddr *sa)
{
    const struct sockaddr_in *v4 = (const void *)sa;
    const struct sockaddr_in6 *v6 = (const void *)sa;
    struct ip a = {0};

    if (!sa || (sa->sa_family != AF_INET && sa->sa_family != AF_INET6))
        return a;
    a.family = (uint8_t)sa->sa_family;
    memcpy(a.b, a.family == AF_INET ? (const void *)&v4->sin_addr : &v6->sin6_addr, ip_len(&a));
    return a;
}

struct ip ip_from_bytes(struct slice bytes)
{
    struct ip a = {0};

    if (bytes.n == 4 || bytes.n == 16) {
        a.family = bytes.n == 4 ? AF_INET : AF_INET6;
        memcpy(a.b, bytes.p, bytes.n);
    }
    return a;
}

static int parse_bits(struct slice digits, unsigned max, uint8_t *ret)
{
    unsigned bits = 0;

    if (digits.n == 0 || digits.n > 3)
        return -EINVAL;
    for (size_t i = 0; i < digits.n; i++) {
        if (digits.p[i] < '0' || digits.p[i] > '9')
            return -EINVAL;
        bits = bits * 10 + digits.p[i] - '0';
    }
    *ret = (uint8_t)bits;
    return bits > max ? -EINVAL : 0;
}

int cidr_parse_lenient(struct slice text, struct cidr *ret)
{
    const uint8_t *slash = text.n ? memchr(text.p, '/', text.n) : NULL;
    size_t n = slash ? (size_t)(slash - text.p) : text.n;

    *ret = (struct cidr){0};
    if (ip_parse(slice_of(text.p, n), &ret->ip) < 0)
        return -EINVAL;
    ret->bits = (uint8_t)(ip_len(&ret->ip) * 8);
    return slash ? parse_bits(slice_skip(text, n + 1), ret->bits, &ret->bits) : 0;
}

int cidr_parse(struct slice text, struct cidr *ret)
{
    const uint8_t *slash = text.n ? memchr(text.p, '/', text.n) : NULL;

    *ret = (struct cidr){0};
    if (!slash || (text.p + text.n - slash > 2 && slash[1] == '0'))
        return -EINVAL;
    return cidr_parse_lenient(text, ret);
}

const char *ip_text(const struct ip *a, char out[static IP_TEXT])
{
    out[0] = 0;
    if (a->family)
        inet_ntop(a->family, a->b, out, IP_TEXT);
    return out;
}

const char *cidr_text(const struct cidr *c, char out[static CIDR_TEXT])
{
    char ip[IP_TEXT];

    out[0] = 0;
    if (c->ip.family)
        snprintf(out, CIDR_TEXT, "%s/%u", ip_text(&c->ip, ip), c->bits);
    return out;
}

struct ip ip_to_v6(struct ip a)
{
    struct ip mapped = {.family = AF_INET6, .b = {[10] = 0xff, [11] = 0xff}};

    if (a.family != AF_INET)
        return a;
    memcpy(mapped.b + 12, a.b, 4);
    return mapped;
}

bool ip_is_loopback(const struct ip *a)
{
    static const struct cidr v4 = {{AF_INET6, {[10] = 0xff, [11] = 0xff, [12] = 127}}, 96 + 8};
    static const struct ip v6 = {AF_INET6, {[15] = 1}};
    struct ip mapped = ip_to_v6(*a);

    return ip_eq(a, &v6) || cidr_contains(&v4, &mapped);
}

bool ip_eq(const struct ip *a, const struct ip *b)
{
    return a->family == b->family && memcmp(a->b, b->b, sizeof(a->b)) == 0;
}

int ip_cmp(const struct ip *a, const struct ip *b)
{
    return memcmp(a->b, b->b, sizeof(a->b));
}

struct ip ip_next(struct ip a)
{
    for (size_t i = ip_len(&a); i-- > 0;)
        if (++a.b[i] != 0)
            break;
    return a;
}

struct ip ip_prev(struct ip a)
{
    for (size_t i = ip_len(&a); i-- > 0;)
        if (a.b[i]-- != 0)
            break;
    return a;
}

struct ip cidr_mask(const struct cidr *c)
{
    struct ip mask = {.family = c->ip.family};

    memset(mask.b, UINT8_MAX, c->bits / 8);
    if (c->bits % 8)
        mask.b[c->bits / 8] = (uint8_t)(0xff00 >> (c->bits % 8));
    return mask;
}

struct ip cidr_first(const struct cidr *c)
{
    struct ip mask = cidr_mask(c), a = c->ip;

    for (size_t i = 0; i < ip_len(&a); i++)
        a.b[i] &= mask.b[i];
    return a;
}

struct ip cidr_last(const struct cidr *c)
{
    struct ip mask = cidr_mask(c), a = c->ip;

    for (size_t i = 0; i < ip_len(&a); i++)
        a.b[i] |= (uint8_t)~mask.b[i];
    return a;
}

bool cidr_contains(const struct cidr *c, const struct ip *a)
{
    struct cidr other = {*a, c->bits};

    if (a->family != c->ip.family)
        return false;
    struct ip x = cidr_first(c), y = cidr_first(&other);
    return ip_eq(&x, &y);
}

bool cidr_covers(const struct cidr *outer, const struct cidr *inner)
{
    return outer->ip.family && outer->bits <= inner->bits && cidr_contains(outer, &inner->ip);
}

bool cidr_overlaps(const struct cidr *a, const struct cidr *b)
{
    return cidr_covers(a, b) || cidr_covers(b, a);
}

bool cidr_eq(const struct cidr *a, const struct cidr *b)
{
    return a->bits == b->bits && ip_eq(&a->ip, &b->ip);
}

bool cidr_valid(struct slice text)
{
    struct cidr c;

    return cidr_parse_lenient(text, &c) == 0;
}

bool cidr_matches(struct slice network, const char *address)
{
    struct cidr c;
    struct ip a;

    if (cidr_parse_lenient(network, &c) < 0 || ip_parse(slice_str(address), &a) < 0)
        return false;
    if (c.ip.family == AF_INET)
        c = (struct cidr){ip_to_v6(c.ip), (uint8_t)(96 + c.bits)};
    a = ip_to_v6(a);
    return cidr_contains(&c, &a);
}
