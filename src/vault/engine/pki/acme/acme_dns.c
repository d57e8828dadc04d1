#include "vault/engine/pki/acme/acme_dns.h"

#include <fcntl.h>
#include <netdb.h>

#include "base/clock.h"
#include "base/file.h"
#include "crypto/digest.h"
#include "vault/core/request.h"

#define SERVERS_MAX    3 /* The C library reads no more from resolv.conf either. */
#define ROUNDS         3 /* A datagram may get lost. */
#define QUERY_NS       (2 * NS_PER_S)
#define FILE_BYTES_MAX (16U << 20) /* Some hosts files are long lists of blocked names. */

/*
 * The system's files
 */

/* Takes from the text up to one of these bytes, and drops that byte. */
static struct slice take_until(struct slice *text, const char *bytes)
{
    size_t n = 0;

    while (n < text->n && !strchr(bytes, text->p[n]))
        n++;
    const struct slice taken = slice_of(text->p, n);
    *text = slice_skip(*text, MIN(n + 1, text->n));
    return taken;
}

static struct slice take_line(struct slice *text)
{
    struct slice line = take_until(text, "\n");

    return take_until(&line, "#");
}

static struct slice take_word(struct slice *line)
{
    *line = slice_trim(*line, " \t\r");
    return take_until(line, " \t");
}

/* A missing file is an empty one. */
static int read_file(const char *path, struct buf *ret, struct acme_problem *p)
{
    const int r = file_read(AT_FDCWD, path, ret);

    if (r < 0 && r != -ENOENT)
        return acme_refuse(p, ACME_SERVER_INTERNAL, "cannot read %s: %s", path, err_text(r));
    return 0;
}

int acme_dns_server_parse(struct arena *a, struct slice text, struct http_url *ret)
{
    const struct slice url = arena_fmt(a, "http://%.*s", SLICE_ARG(text));
    struct ip address;

    if (!url.n || http_url_parse((const char *)url.p, ret) < 0 || ret->authority.n != text.n)
        return -EINVAL;
    const bool has_port = text.n > strlen(ret->host) + 2 * (size_t)(text.p[0] == '[');
    return has_port ? ip_parse(slice_str(ret->host), &address) : -EINVAL;
}

/* Returns how many there are, or ACME_REFUSED. */
static int find_servers(const struct acme_resolver *r, struct http_url servers[SERVERS_MAX],
                        struct acme_problem *p)
{
    cleanup_buf struct buf file = {.max = FILE_BYTES_MAX};
    int n = 0;

    if (r->server.n)
        return acme_dns_server_parse(r->arena, r->server, servers) == 0
                   ? 1
                   : acme_refuse(p, ACME_SERVER_INTERNAL, "dns_resolver is not valid");
    if (read_file("/etc/resolv.conf", &file, p) < 0)
        return ACME_REFUSED;
    servers[0] = (struct http_url){.host = "127.0.0.1", .port = 53};
    for (struct slice text = buf_slice(&file); text.n && n < SERVERS_MAX;) {
        struct slice line = take_line(&text);
        const struct slice option = take_word(&line), address = take_word(&line);

        if (slice_eq_str(option, "nameserver") && address.n && address.n < HTTP_HOST_MAX) {
            servers[n] = (struct http_url){.port = 53};
            memcpy(servers[n++].host, address.p, address.n);
        }
    }
    return n ?: 1;
}

/*
 * One query
 */

static int open_socket(struct dial *d, const struct http_url *server, int type)
{
    const struct addrinfo hints = {.ai_socktype = type, .ai_flags = AI_NUMERICHOST};
    struct addrinfo *found = NULL;
    char port[sizeof "65535"];

    snprintf(port, sizeof port, "%u", server->port);
    if (getaddrinfo(server->host, port, &hints, &found) != 0)
        return err_say(&d->error, ERR_UNAVAILABLE, "the name server has no address");
    int r = 0;
    if (type == SOCK_STREAM) {
        r = dial_open(d, server->host, port);
    } else {
        d->fd = socket(found->ai_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (d->fd < 0 || connect(d->fd, found->ai_addr, found->ai_addrlen) < 0)
            r = err_say(&d->error, ERR_UNAVAILABLE, "connect: %s", strerror(errno));
    }
    freeaddrinfo(found);
    return r;
}

static int read_all(struct dial *d, uint8_t *to, size_t n)
{
    int r = 0;

    for (size_t have = 0, got = 0; r == 0 && have < n; have += got)
        r = dial_read(d, to + have, n - have, &got);
    return r;
}

/* Over TCP a message begins with its length (RFC 1035 section 4.2.2). */
static int read_message(struct dial *d, struct arena *a, int type, struct slice *ret)
{
    uint8_t length[2] = {0};
    int r = type == SOCK_STREAM ? read_all(d, length, sizeof length) : 0;
    size_t n = type == SOCK_STREAM ? dns_get16(length) : DNS_UDP_MAX;
    uint8_t *bytes = arena_alloc(a, n);

    if (r == 0 && !bytes)
        r = err_say(&d->error, -ENOMEM, "the responses take too much memory");
    if (r == 0)
        r = type == SOCK_STREAM ? read_all(d, bytes, n) : dial_read(d, bytes, n, &n);
    *ret = slice_of(bytes, n);
    return r;
}

/* Messages that do not respond to the query are passed over (RFC 5452 section 9.1). */
static int exchange(struct dial *d, struct arena *a, const struct http_url *server, int type,
                    const struct dns_message *query, struct dns_message *ret)
{
    uint8_t out[2 + DNS_UDP_MIN];
    const size_t n = dns_write(query, out + 2, DNS_UDP_MIN);
    int r = open_socket(d, server, type);

    dns_put16(out, (uint16_t)n);
    if (r == 0)
        r = dial_write(d, slice_skip(slice_of(out, 2 + n), type == SOCK_STREAM ? 0 : 2));
    while (r == 0) {
        struct slice bytes;

        r = read_message(d, a, type, &bytes);
        if (r < 0 || bytes.n < DNS_HEADER_BYTES)
            continue;
        const bool whole = dns_read(a, bytes, ret) == 0;
        if ((whole || (type == SOCK_DGRAM && ret->flags & DNS_TC)) && ret->id == query->id &&
            ret->flags & DNS_QR && ret->name.n && dns_name_eq(ret->name, query->name) &&
            ret->type == query->type)
            break;
    }
    dial_close(d);
    return r;
}

static int ask(const struct acme_resolver *r, const struct http_url *server,
               struct dns_message *query, struct dns_message *ret, struct err *e)
{
    const uint64_t deadline_ns = MIN(r->deadline_ns, clock_mono_ns(&clock_system) + QUERY_NS);
    struct dial d = {r->vault, deadline_ns, .fd = -1};

    crypto_random(&query->id, sizeof query->id);
    int result = exchange(&d, r->arena, server, SOCK_DGRAM, query, ret);
    if (result == 0 && ret->flags & DNS_TC) {
        d.deadline_ns = r->deadline_ns;
        result = exchange(&d, r->arena, server, SOCK_STREAM, query, ret);
    }
    if (result == 0 && ret->rcode != DNS_NOERROR && ret->rcode != DNS_NXDOMAIN)
        result = err_say(&d.error, ERR_UNAVAILABLE, "the response has the code %u", ret->rcode);
    *e = d.error;
    return result;
}

int acme_dns_query(const struct acme_resolver *r, struct slice name, enum dns_type type,
                   struct dns_records *ret, struct acme_problem *p)
{
    struct http_url servers[SERVERS_MAX];
    struct dns_message response = {0};
    struct dns_name wire;
    struct err e = {0};

    *ret = (struct dns_records){0};
    if (dns_name_parse(name, &wire) < 0)
        return acme_refuse(p, ACME_DNS, "%.*s cannot be a name in the DNS", SLICE_ARG(name));
    struct dns_message query = {.flags = DNS_RD,
                                .name = dns_name_slice(&wire),
                                .type = (uint16_t)type,
                                .class = DNS_IN,
                                .edns = {.present = true, .udp_size = DNS_UDP_MAX}};
    const int n = find_servers(r, servers, p);
    if (n <= 0)
        return ACME_REFUSED;
    for (int i = 0; i < ROUNDS * n; i++)
        if (ask(r, &servers[i % n], &query, &response, &e) == 0 &&
            acme_dns_answers(r->arena, &response, ret) == 0)
            return 0;
    return acme_refuse(p, ACME_DNS, "cannot look up %.*s: %s", SLICE_ARG(name), e.msg);
}

/*
 * Addresses
 */

/* Adds the address if it is of that type. Returns whether the text is an address at all. */
static bool add_address(struct arena *a, struct slice text, enum dns_type type,
                        struct dns_records *to)
{
    struct ip address;

    if (ip_parse(text, &address) < 0)
        return false;
    const struct slice data = slice_of(arena_dup(a, address.b, sizeof address.b), ip_len(&address));
    if (data.p && (address.family == AF_INET) == (type == DNS_A))
        (void)dns_records_add(a, to, (struct dns_record){.data = data, .type = (uint16_t)type});
    return true;
}

int acme_dns_addresses(const struct acme_resolver *r, struct slice host, enum dns_type type,
                       struct dns_records *ret, struct acme_problem *p)
{
    cleanup_buf struct buf file = {.max = FILE_BYTES_MAX};
    bool listed = false;

    *ret = (struct dns_records){0};
    if (add_address(r->arena, host, type, ret))
        return 0;
    if (read_file("/etc/hosts", &file, p) < 0)
        return ACME_REFUSED;
    for (struct slice text = buf_slice(&file); text.n;) {
        struct slice line = take_line(&text);
        const struct slice address = take_word(&line);

        for (struct slice name = take_word(&line); name.n; name = take_word(&line))
            if (name.n == host.n &&
                strncasecmp((const char *)name.p, (const char *)host.p, host.n) == 0)
                listed |= add_address(r->arena, address, type, ret);
    }
    buf_deinit(&file);
    return listed ? 0 : acme_dns_query(r, host, type, ret, p);
}
