/*
 * Whether a client's certificate may be used from where it comes, as members of a cluster ask of
 * each other (upstream: listener_tls.go, checkCertSAN): from an address it names, or one that a
 * name of it leads to. Names are looked up on other threads; meanwhile the connection waits, alone.
 */
#include <netdb.h>

#include "io/server_internal.h"

#define NAMES_MAX 16 /* looked up one after the other; a member has one or two */

struct source_check {
    struct conn *conn; /* NULL: gone meanwhile */
    struct io_server *server;
    char **names;
    size_t next;
    char addr[46];
    uv_getnameinfo_t reverse;
    uv_getaddrinfo_t forward;
};

/* An IPv4 address that came to a socket of both families. */
static const char *plain_addr(const char *addr)
{
    static const char mapped[] = "::ffff:";

    return strncmp(addr, mapped, sizeof mapped - 1) == 0 && strchr(addr, '.')
               ? addr + sizeof mapped - 1
               : addr;
}

static void end(struct source_check *s, bool good)
{
    struct io_server *server = s->server;
    struct conn *c = s->conn;

    for (size_t i = 0; s->names[i]; i++)
        free(s->names[i]);
    free(s->names);
    free(s);
    if (c) {
        c->source = NULL;
        conn_source_known(c, good);
    }
    server->nhandles--;
    server_check_stopped(server);
}

/* "*.a.example" fits any name below a.example, in any depth, as upstream has it. */
static bool fits(const char *pattern, const char *name)
{
    size_t n = strlen(name), tail;

    if (strncmp(pattern, "*.", 2) != 0)
        return strcasecmp(pattern, name) == 0;
    tail = strlen(pattern) - 1;
    return n > tail && strcasecmp(name + n - tail, pattern + 1) == 0;
}

static bool leads_to(const struct addrinfo *list, const char *addr)
{
    char text[INET6_ADDRSTRLEN];

    for (; list; list = list->ai_next)
        if (uv_ip_name(list->ai_addr, text, sizeof text) == 0 && strcmp(text, addr) == 0)
            return true;
    return false;
}

static void look_up_next(struct source_check *s);

static void on_forward(uv_getaddrinfo_t *req, int status, struct addrinfo *list)
{
    struct source_check *s = container_of(req, struct source_check, forward);
    bool good = status == 0 && leads_to(list, s->addr);

    uv_freeaddrinfo(list);
    if (good)
        end(s, true);
    else
        look_up_next(s);
}

static void look_up_next(struct source_check *s)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};

    while (s->conn && s->next < NAMES_MAX && s->names[s->next]) {
        const char *name = s->names[s->next++];
        if (*name != '*' &&
            uv_getaddrinfo(s->server->conf.loop, &s->forward, on_forward, name, NULL, &hints) == 0)
            return;
    }
    end(s, false);
}

static void on_reverse(uv_getnameinfo_t *req, int status, const char *host, const char *service)
{
    struct source_check *s = container_of(req, struct source_check, reverse);

    for (size_t i = 0; status == 0 && s->names[i]; i++) {
        if (fits(s->names[i], host)) {
            end(s, true);
            return;
        }
    }
    look_up_next(s);
}

void conn_source_check(struct conn *c)
{
    const char *addr = plain_addr(c->peer.addr);
    struct sockaddr_storage sa = {0};
    char **names;
    enum tls_source r = tls_conn_source(c->tls, addr, &names);

    if (r != TLS_SOURCE_NAMES) {
        conn_source_known(c, r == TLS_SOURCE_GOOD);
        return;
    }
    struct source_check *s = c->source = xcalloc(1, sizeof *s);
    s->conn = c;
    s->server = c->server;
    s->names = names;
    snprintf(s->addr, sizeof s->addr, "%s", addr);
    s->server->nhandles++;
    if (uv_ip4_addr(addr, 0, (struct sockaddr_in *)&sa) < 0)
        uv_ip6_addr(addr, 0, (struct sockaddr_in6 *)&sa);
    if (uv_getnameinfo(s->server->conf.loop, &s->reverse, on_reverse, (struct sockaddr *)&sa,
                       NI_NAMEREQD) < 0)
        look_up_next(s);
}

void conn_source_forget(struct conn *c)
{
    if (c->source)
        c->source->conn = NULL;
    c->source = NULL;
}
