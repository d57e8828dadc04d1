#include "wire/http/http_url.h"

#include "base/util.h"

static bool take_scheme(struct slice *in, struct http_url *u)
{
    const struct slice plain = SLICE_LIT("http://"), tls = SLICE_LIT("https://");

    u->tls = slice_starts(*in, tls);
    u->port = u->tls ? 443 : 80;
    if (!u->tls && !slice_starts(*in, plain))
        return false;
    *in = slice_skip(*in, u->tls ? tls.n : plain.n);
    return true;
}

static bool take_port(struct slice s, uint16_t *ret)
{
    unsigned port = 0;

    if (s.n == 0 || s.n > 5)
        return false;
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] < '0' || s.p[i] > '9')
            return false;
        port = port * 10 + s.p[i] - '0';
    }
    *ret = (uint16_t)port;
    return port > 0 && port <= UINT16_MAX;
}

/* The host is at the front of a; what follows it stays. */
static struct slice take_host(struct slice *a)
{
    bool v6 = a->n && a->p[0] == '[';
    size_t n = 0;

    while (n < a->n && a->p[n] != (v6 ? ']' : ':'))
        n++;
    if (v6 && n == a->n)
        return SLICE_EMPTY;
    struct slice host = v6 ? slice_of(a->p + 1, n - 1) : slice_of(a->p, n);
    *a = slice_skip(*a, v6 ? n + 1 : n);
    return host;
}

static bool is_host(struct slice h, bool v6)
{
    for (size_t i = 0; i < h.n; i++) {
        uint8_t c = h.p[i];
        bool alnum = (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
        if (!alnum && !strchr(v6 ? ":.%" : "-._", c))
            return false;
    }
    return h.n > 0 && h.n < HTTP_HOST_MAX;
}

int http_url_parse(const char *url, struct http_url *ret)
{
    struct slice in = slice_str(url);
    size_t n = 0;

    *ret = (struct http_url){0};
    if (!take_scheme(&in, ret))
        return -EINVAL;
    while (n < in.n && in.p[n] != '/' && in.p[n] != '?')
        n++;
    struct slice rest = ret->authority = slice_of(in.p, n);
    ret->target = n < in.n ? slice_skip(in, n) : SLICE_LIT("/");
    for (size_t i = 0; i < ret->target.n; i++)
        if (ret->target.p[i] <= ' ' || ret->target.p[i] == '#' || ret->target.p[i] >= 0x7f)
            return -EINVAL;
    bool v6 = rest.n && rest.p[0] == '[';
    struct slice host = take_host(&rest);
    if (!is_host(host, v6) || ret->target.p[0] != '/')
        return -EINVAL;
    memcpy(ret->host, host.p, host.n);
    return rest.n == 0 || (rest.p[0] == ':' && take_port(slice_skip(rest, 1), &ret->port))
               ? 0
               : -EINVAL;
}
