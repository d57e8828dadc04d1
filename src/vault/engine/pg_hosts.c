#include "vault/engine/pg_hosts.h"

#include <sys/socket.h>

#include "base/slice.h"
#include "vault/core/fleet_names.h"

void pg_hosts_free(struct pg_hosts *h)
{
    buf_deinit(&h->host);
    buf_deinit(&h->hostaddr);
    buf_deinit(&h->port);
}

static struct slice option(const PQconninfoOption *all, const char *name)
{
    for (; all->keyword; all++)
        if (!strcmp(all->keyword, name) && all->val)
            return slice_str(all->val);
    return SLICE_EMPTY;
}

/* Takes the first entry off a list; false: there is none. */
static bool next(struct slice *list, struct slice *ret)
{
    const uint8_t *comma = list->n ? memchr(list->p, ',', list->n) : NULL;

    if (!list->p)
        return false;
    *ret = slice_of(list->p, comma ? (size_t)(comma - list->p) : list->n);
    *list = comma ? slice_skip(*list, ret->n + 1) : SLICE_EMPTY;
    return true;
}

static int add(struct pg_hosts *h, struct slice host, const char *address, struct slice port)
{
    const char *comma = h->n++ ? "," : "";
    int r = buf_printf(&h->host, "%s%.*s", comma, (int)host.n, (const char *)host.p);

    if (r == 0)
        r = buf_printf(&h->hostaddr, "%s%s", comma, address);
    return r < 0 ? r
                 : buf_printf(&h->port, "%s%.*s", comma, (int)port.n,
                              port.n ? (const char *)port.p : "");
}

static int add_found(struct pg_hosts *h, struct slice host, const struct addrinfo *found,
                     struct slice port)
{
    char address[64];
    int r = 0;

    for (; found && r == 0; found = found->ai_next)
        if (getnameinfo(found->ai_addr, found->ai_addrlen, address, sizeof address, NULL, 0,
                        NI_NUMERICHOST) == 0)
            r = add(h, host, address, port);
    return r;
}

static int find_one(struct pg_hosts *h, struct slice host, struct slice port, uint64_t deadline_ns)
{
    cleanup_free char *name = xasprintf("%.*s", (int)host.n, (const char *)host.p);
    cleanup_addrinfo struct addrinfo *found = NULL;
    size_t before = h->n;

    if (!host.n || host.p[0] == '/' || host.p[0] == '@')
        return add(h, host, "", port);
    int r = fleet_names_lookup(name, "0", deadline_ns, &found);
    if (r < 0 && r != -EHOSTUNREACH && r != -EREMOTEIO)
        return r;
    r = add_found(h, host, found, port);
    return r == 0 && h->n == before ? add(h, host, "", port) : r;
}

int pg_hosts_find(const PQconninfoOption *all, uint64_t deadline_ns, struct pg_hosts *ret)
{
    struct slice hosts = option(all, "host"), ports = option(all, "port"), host, port = SLICE_EMPTY;
    int r = 0;

    *ret = (struct pg_hosts){0};
    buf_init(&ret->host, PG_HOSTS_BYTES);
    buf_init(&ret->hostaddr, PG_HOSTS_BYTES);
    buf_init(&ret->port, PG_HOSTS_BYTES);
    if (option(all, "hostaddr").n || !hosts.n)
        return 0;
    ret->has_ports = ports.n;
    /* One port is for all of them. */
    while (r == 0 && next(&hosts, &host)) {
        next(&ports, &port);
        r = find_one(ret, host, port, deadline_ns);
    }
    return r;
}
