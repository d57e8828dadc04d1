#include "vulcand/report/datagram.h"

#include <sys/un.h>

#include "base/log.h"

#define LOOKUP_MS   60000       /* between lookups of a name */
#define RETRY_MS    5000        /* after a lookup has failed */
#define WAITING_MAX (64u << 10) /* bytes of messages that wait for the first lookup */

struct datagram_target {
    uv_loop_t *loop;
    char *host, port[8];
    int fd;
    struct sockaddr_storage address;
    socklen_t address_len; /* 0 while it is unknown */
    uv_getaddrinfo_t lookup;
    uint64_t lookup_ms; /* when the next lookup is due */
    bool is_looking_up, is_closed;
    struct buf waiting; /* Each message follows its length in four bytes. */
};

static void set_address(struct datagram_target *t, const void *address, socklen_t length)
{
    memcpy(&t->address, address, length);
    t->address_len = length;
    if (t->fd >= 0)
        close(t->fd);
    t->fd = -1;
}

static bool send_now(struct datagram_target *t, struct slice message)
{
    if (t->fd < 0 && t->address_len)
        t->fd = socket(t->address.ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    return t->fd >= 0 && sendto(t->fd, message.p, message.n, MSG_NOSIGNAL,
                                (struct sockaddr *)&t->address, t->address_len) >= 0;
}

static void on_lookup(uv_getaddrinfo_t *lookup, int status, struct addrinfo *found)
{
    struct datagram_target *t = container_of(lookup, struct datagram_target, lookup);
    const struct addrinfo *best = found;

    t->is_looking_up = false;
    t->lookup_ms = uv_now(t->loop) + (found ? LOOKUP_MS : RETRY_MS);
    /* Go prefers IPv4 too, and a datagram never tells that nobody listens. */
    while (best && best->ai_family != AF_INET)
        best = best->ai_next;
    if ((best = best ?: found))
        set_address(t, best->ai_addr, best->ai_addrlen);
    else if (!t->is_closed)
        log_warn("report", "cannot look up a name", LOG_STR("host", t->host),
                 LOG_STR("error", uv_strerror(status)));
    uv_freeaddrinfo(found);
    for (size_t at = 0; at < t->waiting.n; at += 4 + get_le32(t->waiting.p + at))
        send_now(t, slice_of(t->waiting.p + at + 4, get_le32(t->waiting.p + at)));
    buf_shrink(&t->waiting, 0);
    if (t->is_closed)
        datagram_close(t);
}

struct datagram_target *datagram_open(uv_loop_t *loop, const char *host, uint16_t port)
{
    struct datagram_target *t = xmalloc(sizeof *t);
    struct sockaddr_un path = {AF_UNIX};

    *t =
        (struct datagram_target){loop, xstrdup(host), .fd = -1, .lookup_ms = port ? 0 : UINT64_MAX};
    snprintf(t->port, sizeof t->port, "%u", port);
    buf_init(&t->waiting, WAITING_MAX);
    if (!port && strlen(host) < sizeof path.sun_path) {
        memcpy(path.sun_path, host, strlen(host));
        set_address(t, &path, sizeof path);
    }
    return t;
}

void datagram_close(struct datagram_target *t)
{
    if (!t)
        return;
    t->is_closed = true;
    if (t->is_looking_up)
        return;
    if (t->fd >= 0)
        close(t->fd);
    buf_deinit(&t->waiting);
    free(t->host);
    free(t);
}

bool datagram_send(struct datagram_target *t, struct slice message)
{
    uint8_t length[4];

    if (!t->is_looking_up && uv_now(t->loop) >= t->lookup_ms)
        t->is_looking_up = uv_getaddrinfo(t->loop, &t->lookup, on_lookup, t->host, t->port,
                                          &(struct addrinfo){.ai_socktype = SOCK_DGRAM}) == 0;
    if (t->address_len || !t->is_looking_up)
        return send_now(t, message);
    put_le32(length, (uint32_t)message.n);
    return (buf_reserve(&t->waiting, 4 + message.n) ?: buf_append(&t->waiting, length, 4) ?: buf_append_slice(&t->waiting, message)) == 0;
}
