#include "vulcand/report/datagram.h"

#include <sys/un.h>

#include "base/log.h"
#include "io/lookup.h"

#define LOOKUP_MS   60000       /* between lookups of a name */
#define RETRY_MS    5000        /* after a lookup has failed */
#define WAITING_MAX (64u << 10) /* bytes of messages that wait for the first lookup */

struct datagram_target {
    uv_loop_t *loop;
    char *host;
    uint16_t port;
    int fd;
    struct sockaddr_storage address;
    socklen_t address_len; /* 0 while it is unknown */
    struct lookup *lookup;
    uint64_t lookup_ms; /* when the next lookup is due */
    bool is_closed;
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

static void on_lookup(void *ctx, struct addrinfo *found, const char *error)
{
    struct datagram_target *t = ctx;
    const struct addrinfo *best = addrinfo_prefer_ipv4(found);

    t->lookup = NULL;
    t->lookup_ms = uv_now(t->loop) + (found ? LOOKUP_MS : RETRY_MS);
    if (best)
        set_address(t, best->ai_addr, best->ai_addrlen);
    else if (!t->is_closed)
        log_warn("report", "cannot look up a name", LOG_STR("host", t->host),
                 LOG_STR("error", error));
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

    *t = (struct datagram_target){loop, xstrdup(host), port, .fd = -1,
                                  .lookup_ms = port ? 0 : UINT64_MAX};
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
    if (t->waiting.n) /* These messages are still sent when the lookup ends. */
        return;
    lookup_cancel(t->lookup);
    if (t->fd >= 0)
        close(t->fd);
    buf_deinit(&t->waiting);
    free(t->host);
    free(t);
}

bool datagram_send(struct datagram_target *t, struct slice message)
{
    uint8_t length[4];

    if (!t->lookup && uv_now(t->loop) >= t->lookup_ms)
        t->lookup = lookup_start(t->loop, t->host, t->port, on_lookup, t);
    if (t->address_len || !t->lookup)
        return send_now(t, message);
    put_le32(length, (uint32_t)message.n);
    return (buf_reserve(&t->waiting, 4 + message.n) ?: buf_append(&t->waiting, length, 4) ?: buf_append_slice(&t->waiting, message)) == 0;
}
