#include "io/dns_query.h"

#define CARES_NO_DEPRECATED /* Debian 12 has only the calls that later versions deprecate. */
#include <ares.h>
#include <poll.h>
#include <resolv.h>

#include "base/clock.h"

#define STEP_MS 200 /* Timeouts and interruptions are noticed within this time. */
#define PENDING 1

struct outcome {
    struct arena *arena;
    struct dns_message *response;
    struct err *error;
    int result;
};

/* c-ares 1.18 ignores the options timeout, attempts and use-vc, and fails on the "search ." that
 * systemd writes. The C library therefore reads these from resolv.conf and the environment. */
static int open_channel(const struct dns_query *q, ares_channel *ret)
{
    int mask = ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_EDNSPSZ;
    char *domains[MAXDNSRCH];
    struct ares_options o = {.domains = domains, .ednspsz = DNS_UDP_MAX};
    struct __res_state conf = {0};

    if (res_ninit(&conf) < 0)
        return ARES_EFILE;
    o.flags = ARES_FLAG_EDNS | (conf.options & RES_USEVC ? ARES_FLAG_USEVC : 0);
    o.tries = q->resend_ms ? 2 : MAX(conf.retry, 1);
    /* c-ares doubles the timeout in each round, and the sum is to stay as configured. */
    o.timeout = q->resend_ms ?: MAX(conf.retrans, 1) * 1000 * o.tries / ((1 << o.tries) - 1);
    for (size_t i = 0; i < MAXDNSRCH && conf.dnsrch[i]; i++) {
        if (strcmp(conf.dnsrch[i], ".") == 0)
            mask |= ARES_OPT_DOMAINS;
        else
            domains[o.ndomains++] = conf.dnsrch[i];
    }
    const int status = ares_init_options(ret, &o, mask);
    res_nclose(&conf);
    return status == ARES_SUCCESS && q->server ? ares_set_servers_ports_csv(*ret, q->server)
                                               : status;
}

static int failure(int status, struct err *e)
{
    if (status == ARES_ENOTFOUND || status == ARES_ENODATA)
        return err_say(e, -ENOENT, "%s",
                       status == ARES_ENOTFOUND ? "Unknown host"
                                                : "No address associated with name");
    if (status == ARES_ECONNREFUSED) /* c-ares 1.18 also reports SERVFAIL and REFUSED like this. */
        return err_say(e, ERR_UNAVAILABLE, "the name servers fail or cannot be reached");
    return err_say(e, ERR_UNAVAILABLE, "%s", ares_strerror(status));
}

static void on_response(void *ctx, int status, int timeouts, unsigned char *bytes, int n)
{
    struct outcome *o = ctx;

    if (o->result != PENDING)
        return;
    if (status == ARES_SUCCESS) {
        const void *copy = arena_dup(o->arena, bytes, (size_t)n);
        const int r = copy ? dns_read(o->arena, slice_of(copy, (size_t)n), o->response) : -ENOBUFS;

        if (r != 0 || o->response->rcode != DNS_NOERROR)
            status = r == -ENOBUFS ? ARES_ENOMEM : ARES_EBADRESP;
    }
    o->result = status == ARES_SUCCESS ? 0 : failure(status, o->error);
}

static void step(ares_channel channel)
{
    ares_socket_t fds[ARES_GETSOCK_MAXNUM];
    struct pollfd p[ARES_GETSOCK_MAXNUM] = {0};
    /* The macros would shift into the sign bit for the last socket. */
    const int bits = ares_getsock(channel, fds, ARES_GETSOCK_MAXNUM - 1);
    nfds_t n = 0;

    for (; ARES_GETSOCK_READABLE(bits, n); n++)
        p[n] = (struct pollfd){fds[n], ARES_GETSOCK_WRITABLE(bits, n) ? POLLIN | POLLOUT : POLLIN};
    (void)poll(p, n, STEP_MS);
    /* Only one socket is handled, since that may close the others. Timeouts always are. */
    const struct pollfd *ready = p;
    while (ready < p + n && !ready->revents)
        ready++;
    ares_process_fd(channel, ready->revents & ~POLLOUT ? ready->fd : ARES_SOCKET_BAD,
                    ready->revents == POLLOUT ? ready->fd : ARES_SOCKET_BAD);
}

int dns_query(struct arena *a, const struct dns_query *q, struct dns_message *ret, struct err *e)
{
    struct outcome o = {a, ret, e, PENDING};
    ares_channel channel = NULL;
    const int status = open_channel(q, &channel);

    if (status == ARES_SUCCESS)
        (q->search ? ares_search : ares_query)(channel, q->name, DNS_IN, (int)q->type, on_response,
                                               &o);
    else
        o.result = err_say(e, ERR_UNAVAILABLE, "set up the resolver: %s", ares_strerror(status));
    while (o.result == PENDING) {
        if (q->interrupted && q->interrupted(q->ctx))
            o.result = err_say(e, ERR_UNAVAILABLE, "interrupted");
        else if (q->deadline_ns && clock_mono_ns(&clock_system) >= q->deadline_ns)
            o.result = err_say(e, ERR_UNAVAILABLE, "timed out");
        else
            step(channel);
    }
    if (channel)
        ares_destroy(channel);
    return o.result;
}
