#include "skydns/zone/address.h"

struct ip ip_unmapped(struct ip ip)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};

    if (ip.family == AF_INET6 && memcmp(ip.b, mapped, sizeof mapped) == 0)
        return (struct ip){AF_INET, {ip.b[12], ip.b[13], ip.b[14], ip.b[15]}};
    return ip;
}

union address address_of(const struct ip *ip, uint16_t port)
{
    union address a;

    memset(&a, 0, sizeof a);
    a.any.sa_family = ip->family;
    if (ip->family == AF_INET) {
        a.v4.sin_port = htons(port);
        memcpy(&a.v4.sin_addr, ip->b, sizeof a.v4.sin_addr);
    } else {
        a.v6.sin6_port = htons(port);
        memcpy(&a.v6.sin6_addr, ip->b, sizeof a.v6.sin6_addr);
    }
    return a;
}

bool address_is_wildcard(const union address *a)
{
    const struct ip ip = ip_from_sockaddr(&a->any);

    return ip_eq(&ip, &(struct ip){.family = ip.family});
}

const char *address_text(const union address *a, char out[static ADDRESS_TEXT])
{
    const struct ip ip = ip_from_sockaddr(&a->any);
    char text[IP_TEXT];

    snprintf(out, ADDRESS_TEXT, ip.family == AF_INET ? "%s:%u" : "[%s]:%u", ip_text(&ip, text),
             address_port(a));
    return out;
}

struct slice take_until(struct slice *rest, const char *separators)
{
    struct slice taken = {rest->p, 0};

    while (taken.n < rest->n && !(rest->p[taken.n] && strchr(separators, rest->p[taken.n])))
        taken.n++;
    *rest = slice_skip(*rest, MIN(taken.n + 1, rest->n));
    return taken;
}

static int parse_address(struct slice text, uint16_t default_port, union address *ret)
{
    const uint8_t *colon = memrchr(text.p, ':', text.n);
    unsigned port = 0;
    struct ip ip;

    if (ip_parse(text, &ip) == 0) {
        *ret = address_of(&ip, default_port);
        return 0;
    }
    if (!colon)
        return -EINVAL;
    for (const uint8_t *p = colon + 1; p < text.p + text.n; p++)
        if (*p < '0' || *p > '9' || (port = 10 * port + *p - '0') > UINT16_MAX)
            return -EINVAL;
    struct slice host = {text.p, (size_t)(colon - text.p)};
    if (host.n == 0)
        host = SLICE_LIT("0.0.0.0");
    else if (slice_eq_str(host, "localhost"))
        host = SLICE_LIT("127.0.0.1");
    else if (host.p[0] == '[' && host.p[host.n - 1] == ']')
        host = slice_of(host.p + 1, host.n - 2);
    if (port == 0 || ip_parse(host, &ip) < 0)
        return -EINVAL;
    *ret = address_of(&ip, (uint16_t)port);
    return 0;
}

int addresses_parse(struct slice text, uint16_t default_port, struct addresses *ret, struct err *e)
{
    for (ret->n = 0; text.n > 0;) {
        const struct slice item = take_until(&text, ", ");
        if (item.n == 0)
            continue;
        if (ret->n == ADDRESSES_MAX)
            return err_say(e, ERR_USAGE, "more than %d addresses", ADDRESSES_MAX);
        if (parse_address(item, default_port, &ret->at[ret->n++]) < 0)
            return err_say(e, ERR_USAGE, "expected IP:PORT, found '%.*s'", (int)item.n,
                           (const char *)item.p);
    }
    return 0;
}

void addresses_of_resolv_conf(struct slice text, struct addresses *ret)
{
    for (ret->n = 0; text.n > 0 && ret->n < ADDRESSES_MAX;) {
        struct slice line = slice_trim(take_until(&text, "\n"), " \t\r");
        struct ip ip;
        if (!slice_eq_str(take_until(&line, " \t"), "nameserver"))
            continue;
        line = slice_trim(line, " \t");
        if (ip_parse(take_until(&line, " \t#;"), &ip) == 0)
            ret->at[ret->n++] = address_of(&ip, DNS_PORT);
    }
}
