/* socket: lines to a TCP, UDP or Unix peer, with a bound on how long it may keep us waiting. */
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>

#include "base/clock.h"
#include "base/duration.h"
#include "io/lookup.h"
#include "vault/audit/device.h"

struct peer_socket {
    struct device d;
    char *address;
    int family, type; /* AF_UNIX, or AF_UNSPEC with the kind of socket */
    uint64_t timeout_ns;
    int fd;
};

static struct peer_socket *socket_of(struct device *d)
{
    return container_of(d, struct peer_socket, d);
}

static int parse_type(const char *text, struct peer_socket *s, struct err *e)
{
    static const struct {
        const char *name;
        int family, type;
    } types[] = {{"tcp", AF_UNSPEC, SOCK_STREAM},
                 {"udp", AF_UNSPEC, SOCK_DGRAM},
                 {"unix", AF_UNIX, SOCK_STREAM}};

    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        if (strcasecmp(text ? text : "tcp", types[i].name) == 0) {
            s->family = types[i].family;
            s->type = types[i].type;
            return 0;
        }
    }
    return err_set(e, ERR_CONFIG, "unknown socket_type \"%s\": tcp, udp or unix", text);
}

static int parse_timeout(const char *text, uint64_t *ret, struct err *e)
{
    char *end;

    *ret = DEVICE_PATIENCE_NS;
    if (!text || duration_parse(text, ret) == 0)
        return 0;
    errno = 0;
    unsigned long long s = strtoull(text, &end, 10);
    if (*end || end == text || errno || *text == '-' || s > 24 * 3600)
        return err_set(e, ERR_CONFIG, "write_timeout: \"%s\" is no duration such as 2s", text);
    *ret = s * NS_PER_S;
    return 0;
}

static void socket_free(struct device *d)
{
    struct peer_socket *s = socket_of(d);

    free(s->address);
    free(s);
}

static int make(const struct json *options, struct device **ret, struct err *e)
{
    const char *address = device_option(options, "address");

    if (!address)
        return err_set(e, ERR_CONFIG, "address is required");
    struct peer_socket *s = xcalloc(1, sizeof *s);
    s->fd = -1;
    s->d.waits = true;
    s->address = xstrdup(address);
    int r = parse_type(device_option(options, "socket_type"), s, e);
    if (r == 0)
        r = parse_timeout(device_option(options, "write_timeout"), &s->timeout_ns, e);
    if (r < 0)
        socket_free(&s->d);
    else
        *ret = &s->d;
    return r;
}

static void socket_close(struct device *d)
{
    struct peer_socket *s = socket_of(d);

    if (s->fd >= 0)
        close(s->fd);
    s->fd = -1;
}

static int connect_to(int fd, const struct sockaddr *to, socklen_t n, uint64_t deadline_ns)
{
    socklen_t size = sizeof(int);
    int failure = 0;

    if (connect(fd, to, n) == 0)
        return 0;
    if (errno != EINPROGRESS)
        return -errno;
    int r = device_wait(fd, deadline_ns);
    if (r == 0 && getsockopt(fd, SOL_SOCKET, SO_ERROR, &failure, &size) < 0)
        r = -errno;
    return r < 0 ? r : -failure;
}

static int open_to(struct peer_socket *s, int family, const struct sockaddr *to, socklen_t n,
                   uint64_t deadline_ns)
{
    cleanup_close int fd = socket(family, s->type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0)
        return -errno;
    int r = connect_to(fd, to, n, deadline_ns);
    if (r == 0)
        s->fd = take_fd(&fd);
    return r;
}

static int open_unix(struct peer_socket *s, uint64_t deadline_ns)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};

    if (strlen(s->address) >= sizeof to.sun_path)
        return -ENAMETOOLONG;
    memcpy(to.sun_path, s->address, strlen(s->address));
    return open_to(s, AF_UNIX, (struct sockaddr *)&to, sizeof to, deadline_ns);
}

/* "host:port", "[::1]:9090". */
static int split_address(const char *address, char *host, size_t size, const char **ret_port)
{
    const char *colon = strrchr(address, ':');
    size_t n = colon ? (size_t)(colon - address) : 0;

    if (n >= 2 && address[0] == '[' && address[n - 1] == ']') {
        address++;
        n -= 2;
    }
    if (!colon || n >= size)
        return -EINVAL;
    memcpy(host, address, n);
    host[n] = 0;
    *ret_port = colon + 1;
    return 0;
}

static int open_inet(struct peer_socket *s, uint64_t deadline_ns)
{
    struct addrinfo *found;
    const char *port;
    char host[256];
    int r = split_address(s->address, host, sizeof host, &port);

    if (r < 0)
        return r;
    r = lookup(host[0] ? host : NULL, port, s->type, deadline_ns, &found);
    if (r < 0)
        return r;
    r = -EHOSTUNREACH;
    for (struct addrinfo *a = found; a && r < 0; a = a->ai_next)
        r = open_to(s, a->ai_family, a->ai_addr, a->ai_addrlen, deadline_ns);
    freeaddrinfo(found);
    return r;
}

static int connect_once(struct peer_socket *s, uint64_t deadline_ns)
{
    if (s->fd >= 0)
        return 0;
    return s->family == AF_UNIX ? open_unix(s, deadline_ns) : open_inet(s, deadline_ns);
}

static int socket_open(struct device *d, struct err *e)
{
    struct peer_socket *s = socket_of(d);
    int r = connect_once(s, clock_mono_ns(&clock_system) + s->timeout_ns);

    return r < 0 ? err_set(e, r, "connect to \"%s\"", s->address) : 0;
}

static int send_all(struct peer_socket *s, struct slice line, uint64_t deadline_ns)
{
    int r = connect_once(s, deadline_ns);

    while (r == 0 && line.n) {
        ssize_t n = send(s->fd, line.p, line.n, MSG_NOSIGNAL);
        if (n >= 0)
            line = slice_skip(line, (size_t)n);
        else if (errno == EAGAIN || errno == EWOULDBLOCK)
            r = device_wait(s->fd, deadline_ns);
        else if (errno != EINTR)
            r = -errno;
    }
    return r;
}

/* A connection the peer has closed shows only at the second write: what came in is looked at first,
 * so that an entry is not lost into it. */
static bool peer_gone(struct peer_socket *s)
{
    uint8_t byte;

    if (s->fd < 0 || s->type != SOCK_STREAM)
        return false;
    return recv(s->fd, &byte, 1, MSG_DONTWAIT) == 0;
}

static int socket_write(struct device *d, struct slice line)
{
    struct peer_socket *s = socket_of(d);
    uint64_t deadline_ns = clock_mono_ns(&clock_system) + s->timeout_ns;

    if (peer_gone(s))
        socket_close(d);
    int r = send_all(s, line, deadline_ns);
    if (r < 0 && r != -ETIMEDOUT && r != -EMSGSIZE) {
        socket_close(d);
        r = send_all(s, line, deadline_ns);
    }
    /* Half a line may be on its way: the next one must not follow it. */
    if (r < 0)
        socket_close(d);
    return r;
}

const struct device_kind device_socket = {
    .type = "socket",
    .make = make,
    .open = socket_open,
    .write = socket_write,
    .close = socket_close,
    .free = socket_free,
};
