#include "skydns/zone/service.h"

#include "skydns/zone/address.h"
#include "skydns/zone/fields.h"
#include "skydns/zone/scratch.h"

/* The host is read into `name`, and converted afterwards. */
static const struct field fields[] = {
    FIELD("host", FIELD_SLICE, struct service, name),
    FIELD("port", FIELD_NUMBER, struct service, port, 0, UINT16_MAX),
    FIELD("priority", FIELD_NUMBER, struct service, priority, 0, UINT16_MAX),
    FIELD("weight", FIELD_NUMBER, struct service, weight, 0, INT32_MAX),
    FIELD("ttl", FIELD_NUMBER, struct service, ttl, 0, UINT32_MAX),
    FIELD("text", FIELD_SLICE, struct service, text),
    FIELD("mail", FIELD_BOOL, struct service, mail),
    FIELD("targetstrip", FIELD_NUMBER, struct service, target_strip, INT64_MIN, INT64_MAX),
    FIELD("group", FIELD_SLICE, struct service, group),
    {{0}},
};

/* Recognizes a mistyped address, such as 10.0.0.256, 10.0.0.5:80 or a URL. */
static bool is_meant_as_address(struct slice host)
{
    size_t digits = 0;

    for (size_t i = 0; i < host.n; i++) {
        if (host.p[i] == ':' || host.p[i] == ' ')
            return true;
        digits += host.p[i] == '.' || (host.p[i] >= '0' && host.p[i] <= '9');
    }
    return digits == host.n && host.p[0] != '.';
}

static int parse_name(struct arena *a, struct slice host, struct service *s, struct err *e)
{
    struct dns_name name;

    if (dns_name_parse(host, &name) < 0 || is_meant_as_address(host))
        return err_say(e, ERR_MALFORMED, "host: expected an IP address or a domain name");
    s->name = scratch_copy(a, dns_name_lower(dns_name_slice(&name), &name));
    return 0;
}

int service_parse(struct arena *a, struct slice value, struct service *ret, struct err *e)
{
    *ret = (struct service){0};
    if (value.n > SERVICE_BYTES_MAX)
        return err_say(e, ERR_LIMIT, "the value has more than %d bytes", SERVICE_BYTES_MAX);
    const int r = fields_read(a, value, fields, ret, e);
    const struct slice host = ret->name;
    struct ip ip;

    ret->name = SLICE_EMPTY;
    if (r < 0 || host.n == 0)
        return r;
    if (ip_parse(host, &ip) < 0)
        return parse_name(a, host, ret, e);
    ret->ip = ip_unmapped(ip);
    return 0;
}
