#include "vault/core/fleet_names.h"

#include <arpa/inet.h>
#include <fnmatch.h>

#include "io/dns_query.h"

#define RESEND_MS 500 /* The name server runs on this machine. */

static bool is_fleet_name(const char *host)
{
    static const char *const patterns[] = {"*.cluster.local", "*.cluster.local.", "*.skydns.local",
                                           "*.skydns.local."};

    for (size_t i = 0; i < ARRAY_LEN(patterns); i++)
        if (fnmatch(patterns[i], host, FNM_CASEFOLD) == 0)
            return true;
    return false;
}

static bool find_address(const struct dns_query *query, char out[static INET6_ADDRSTRLEN])
{
    __attribute__((cleanup(arena_deinit))) struct arena a = {.max = DNS_QUERY_ARENA_MAX};
    const int family = query->type == DNS_A ? AF_INET : AF_INET6;
    const size_t size = family == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
    struct dns_message response;

    if (dns_query(&a, query, &response, &(struct err){0}) < 0)
        return false;
    const struct dns_records *answers = &response.sections[DNS_ANSWER];
    for (const struct dns_record *it = answers->at; it < answers->at + answers->n; it++)
        if (it->type == query->type && it->data.n == size)
            return inet_ntop(family, it->data.p, out, INET6_ADDRSTRLEN) != NULL;
    return false;
}

int fleet_names_lookup(const char *host, const char *port, uint64_t deadline_ns,
                       struct addrinfo **ret)
{
    static const enum dns_type types[] = {DNS_A, DNS_AAAA};
    const char *server = getenv("STEAD_VAULT_FLEET_DNS");
    const bool asks_fleet = server && *server && host && is_fleet_name(host);
    char address[INET6_ADDRSTRLEN];

    for (size_t i = 0; asks_fleet && i < ARRAY_LEN(types); i++) {
        const struct dns_query query = {host, types[i], .server = server, .resend_ms = RESEND_MS,
                                        .deadline_ns = deadline_ns};
        if (find_address(&query, address))
            return lookup(address, port, SOCK_STREAM, deadline_ns, ret);
    }
    return lookup(host, port, SOCK_STREAM, deadline_ns, ret);
}
