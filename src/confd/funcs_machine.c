/* What templates ask this machine and the network for. */
#include "confd/funcs.h"

#include <sys/stat.h>

#include "base/clock.h"
#include "io/lookup.h"
#include "io/srv.h"
#include "net/ip.h"
#include "template/func.h"
#include "template/gotime.h"

#define ADDRESSES_MAX 256 /* of one name */

static int call_getenv(struct template_call *c)
{
    const char *name = func_text(c, 0), *v = name ? getenv(name) : NULL;

    if (!name)
        return -ENOBUFS;
    c->ret = v && *v ? value_cstr(v) : c->n > 1 ? c->args[1] : value_cstr("");
    return 0;
}

static int call_datetime(struct template_call *c)
{
    uint64_t now = clock_wall_ns(&clock_system);
    time_t seconds = (time_t)(now / NS_PER_S);
    struct tm tm;

    localtime_r(&seconds, &tm);
    c->ret = value_time(c->arena, seconds, (uint32_t)(now % NS_PER_S), (int32_t)tm.tm_gmtoff,
                        tm.tm_zone);
    return c->ret.kind == VALUE_NONE ? -ENOBUFS : 0;
}

static int call_file_exists(struct template_call *c)
{
    const char *path = func_text(c, 0);
    struct stat st;

    if (!path)
        return -ENOBUFS;
    c->ret = value_bool(stat(path, &st) == 0 || errno != ENOENT);
    return 0;
}

/*
 * Addresses.
 */

static int by_text(const void *a, const void *b)
{
    const struct value *x = a, *y = b;

    return slice_cmp(x->s, y->s);
}

static struct slice address_text(struct arena *a, const struct sockaddr *sa)
{
    const struct ip ip = ip_from_sockaddr(sa);
    char out[IP_TEXT];

    if (!*ip_text(&ip, out))
        return SLICE_EMPTY;
    return slice_of(arena_dup(a, out, strlen(out)), strlen(out));
}

/* The addresses of a name in order, or none if it has none. A lookup that fails is an error. */
static int addresses_of(struct template_call *c, int family)
{
    struct value_list *l = value_list_new(c->arena, "string", ADDRESSES_MAX);
    const char *name = func_text(c, 0);
    cleanup_addrinfo struct addrinfo *found = NULL;

    if (!l || !name)
        return -ENOBUFS;
    l->n = 0;
    const int code = lookup_untimed(name, 0, family, &found);
    if (code < 0 && code != -EHOSTUNREACH)
        return template_fail(c, ERR_UNAVAILABLE, "lookup %v: %v", c->args[0],
                             template_words(lookup_error(code)));
    for (const struct addrinfo *at = found; at && l->n < ADDRESSES_MAX; at = at->ai_next) {
        l->items[l->n] = value_str(address_text(c->arena, at->ai_addr));
        l->n += l->items[l->n].s.p != NULL;
    }
    qsort(l->items, l->n, sizeof *l->items, by_text);
    c->ret = value_of_list(l);
    return 0;
}

static int call_lookup_ip(struct template_call *c)
{
    return addresses_of(c, AF_UNSPEC);
}

static int call_lookup_ipv4(struct template_call *c)
{
    return addresses_of(c, AF_INET);
}

static int call_lookup_ipv6(struct template_call *c)
{
    return addresses_of(c, AF_INET6);
}

/*
 * Services.
 */

/* As Go's confd sorts them: by all their parts written together. */
static int by_parts(const void *a, const void *b)
{
    const struct srv *x = a, *y = b;
    char one[NI_MAXHOST + 20], other[NI_MAXHOST + 20];

    snprintf(one, sizeof one, "%s%d%d%d", x->target, x->port, x->priority, x->weight);
    snprintf(other, sizeof other, "%s%d%d%d", y->target, y->port, y->priority, y->weight);
    return strcmp(one, other);
}

static struct value srv_value(struct arena *a, const struct srv *s)
{
    static const char *const names[] = {"Target", "Port", "Priority", "Weight", NULL};
    static const struct value_type type = {.name = "*net.SRV", .fields = names};
    struct value_struct *st = arena_alloc(a, sizeof *st);
    struct value *fields = arena_alloc(a, 4 * sizeof *fields);
    const uint16_t numbers[] = {s->port, s->priority, s->weight};

    if (!st || !fields)
        return value_none();
    fields[0] = value_cstr(s->target);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        fields[i + 1] = (struct value){.kind = VALUE_UINT16, .u = numbers[i]};
    *st = (struct value_struct){&type, fields};
    return value_of_struct(st);
}

/* lookupSRV SERVICE PROTO NAME */
static int call_lookup_srv(struct template_call *c)
{
    const char *service = func_text(c, 0), *proto = func_text(c, 1), *name = func_text(c, 2);
    struct srv found[SRV_MAX];
    size_t n = 0;

    if (!service || !proto || !name)
        return -ENOBUFS;
    cleanup_free char *full =
        *service || *proto ? xasprintf("_%s._%s.%s", service, proto, name) : xstrdup(name);
    const int r = srv_lookup(c->arena, full, found, &n, NULL);
    if (r < 0 && r != -ENOENT)
        return template_fail(c, ERR_UNAVAILABLE, "lookup %v: no name server gives a valid response",
                             c->args[2]);
    qsort(found, n, sizeof *found, by_parts);
    struct value_list *l = value_list_new(c->arena, "*net.SRV", n);
    if (!l)
        return -ENOBUFS;
    for (size_t i = 0; i < n; i++) {
        l->items[i] = srv_value(c->arena, &found[i]);
        if (l->items[i].kind == VALUE_NONE)
            return -ENOBUFS;
    }
    c->ret = value_of_list(l);
    return 0;
}

const struct template_func machine_funcs[] = {
    {"getenv", "string,...string", call_getenv},
    {"datetime", "", call_datetime},
    {"fileExists", "string", call_file_exists},
    {"lookupIP", "string", call_lookup_ip},
    {"lookupIPV4", "string", call_lookup_ipv4},
    {"lookupIPV6", "string", call_lookup_ipv6},
    {"lookupSRV", "string,string,string", call_lookup_srv},
    {NULL},
};
