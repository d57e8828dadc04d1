#include "io/reverse.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>
#include <strings.h>

#include "base/util.h"

#define BLANKS " \t\r\n"

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static bool parse_address(const char *text, union address *ret)
{
    memset(ret, 0, sizeof *ret);
    if (inet_pton(AF_INET, text, &ret->v4.sin_addr) == 1)
        ret->any.sa_family = AF_INET;
    else if (inet_pton(AF_INET6, text, &ret->v6.sin6_addr) == 1)
        ret->any.sa_family = AF_INET6;
    return ret->any.sa_family != AF_UNSPEC;
}

void reverse_names_add(struct reverse_names *io, const char *name)
{
    size_t n = strlen(name);

    n -= n && name[n - 1] == '.';
    for (size_t i = 0; i < io->n; i++)
        if (strlen(io->names[i]) == n && strncasecmp(io->names[i], name, n) == 0)
            return;
    if (n && io->n < REVERSE_NAMES_MAX)
        io->names[io->n++] = xasprintf("%.*s", (int)n, name);
}

void reverse_read_hosts(FILE *hosts, const char *address, struct reverse_names *io)
{
    cleanup_free char *line = NULL;
    union address wanted, listed;
    size_t size = 0;

    if (!parse_address(address, &wanted))
        return;
    while (getline(&line, &size, hosts) > 0) {
        char *rest;
        line[strcspn(line, "#")] = 0;
        const char *word = strtok_r(line, BLANKS, &rest);
        if (!word || !parse_address(word, &listed) ||
            memcmp(&listed.v6, &wanted.v6, sizeof listed.v6) != 0)
            continue;
        while ((word = strtok_r(NULL, BLANKS, &rest)))
            reverse_names_add(io, word);
    }
}

static unsigned read_u16(const uint8_t *p)
{
    return (unsigned)p[0] << 8 | p[1];
}

void reverse_read_response(struct slice response, struct reverse_names *io)
{
    char name[NS_MAXDNAME];

    if (response.n < NS_HFIXEDSZ)
        return;
    const uint8_t *at = response.p + NS_HFIXEDSZ, *end = response.p + response.n;
    const unsigned questions = read_u16(response.p + 4), answers = read_u16(response.p + 6);
    for (unsigned i = 0; i < questions + answers; i++) {
        const int owner = dn_skipname(at, end), fixed = i < questions ? NS_QFIXEDSZ : NS_RRFIXEDSZ;
        if (owner < 0 || end - at < owner + fixed)
            return;
        const unsigned type = read_u16(at + owner);
        at += owner + fixed;
        if (i < questions)
            continue;
        const unsigned length = read_u16(at - 2);
        if ((size_t)(end - at) < length)
            return;
        if (type == ns_t_ptr && dn_expand(response.p, end, at, name, sizeof name) > 0)
            reverse_names_add(io, name);
        at += length;
    }
}

/* The name that has the PTR records (RFC 1035, section 3.5, and RFC 3596, section 2.5). */
static void arpa_name(const union address *a, char ret[NS_MAXDNAME])
{
    const bool v4 = a->any.sa_family == AF_INET;
    const uint8_t *bytes = v4 ? (const uint8_t *)&a->v4.sin_addr : a->v6.sin6_addr.s6_addr;
    size_t n = 0;

    for (int i = v4 ? 3 : 15; i >= 0; i--)
        n += (size_t)(v4 ? snprintf(ret + n, NS_MAXDNAME - n, "%d.", bytes[i])
                         : snprintf(ret + n, NS_MAXDNAME - n, "%x.%x.", bytes[i] & 15u,
                                    (unsigned)bytes[i] >> 4));
    snprintf(ret + n, NS_MAXDNAME - n, "%s.arpa", v4 ? "in-addr" : "ip6");
}

static void ask_dns(const union address *a, struct reverse_names *io)
{
    uint8_t response[NS_MAXMSG];
    char name[NS_MAXDNAME];
    struct __res_state state = {0};

    if (res_ninit(&state) < 0)
        return;
    arpa_name(a, name);
    int n = res_nquery(&state, name, ns_c_in, ns_t_ptr, response, sizeof response);
    res_nclose(&state);
    if (n > 0)
        reverse_read_response(slice_of(response, MIN((size_t)n, sizeof response)), io);
}

void reverse_lookup(const char *address, struct reverse_names *io)
{
    FILE *hosts = fopen(_PATH_HOSTS, "re");
    struct reverse_names listed = {0};
    union address a;

    if (hosts) {
        reverse_read_hosts(hosts, address, &listed);
        (void)fclose(hosts);
    }
    for (size_t i = 0; i < listed.n; i++)
        reverse_names_add(io, listed.names[i]);
    if (!listed.n && parse_address(address, &a))
        ask_dns(&a, io);
    reverse_names_deinit(&listed);
}

void reverse_names_deinit(struct reverse_names *names)
{
    while (names->n)
        free(names->names[--names->n]);
}
