#include "io/reverse.h"

#include <netdb.h>

#include "io/dns_query.h"
#include "net/ip.h"

#define BLANKS " \t\r\n"

void reverse_read_hosts(FILE *hosts, const char *address, struct reverse_names *io)
{
    cleanup_free char *line = NULL;
    struct ip wanted, listed;
    size_t size = 0;

    if (ip_parse(slice_str(address), &wanted) < 0)
        return;
    while (getline(&line, &size, hosts) > 0) {
        char *rest;
        line[strcspn(line, "#")] = 0;
        const char *word = strtok_r(line, BLANKS, &rest);
        if (!word || ip_parse(slice_str(word), &listed) < 0 || !ip_eq(&listed, &wanted))
            continue;
        while ((word = strtok_r(NULL, BLANKS, &rest)))
            reverse_names_add(io, word);
    }
}

void reverse_read_response(const struct dns_message *response, struct reverse_names *io)
{
    const struct dns_records *answers = &response->sections[DNS_ANSWER];
    char name[DNS_NAME_TEXT];

    for (size_t i = 0; i < answers->n; i++)
        if (answers->at[i].type == DNS_PTR)
            reverse_names_add(io, dns_name_text(answers->at[i].data, name));
}

/* The name that has the PTR records (RFC 1035, section 3.5, and RFC 3596, section 2.5). */
static void arpa_name(const struct ip *a, char ret[DNS_NAME_MAX])
{
    const bool v4 = a->family == AF_INET;
    size_t n = 0;

    for (int i = v4 ? 3 : 15; i >= 0; i--)
        n += (size_t)(v4 ? snprintf(ret + n, DNS_NAME_MAX - n, "%d.", a->b[i])
                         : snprintf(ret + n, DNS_NAME_MAX - n, "%x.%x.", a->b[i] & 15u,
                                    (unsigned)a->b[i] >> 4));
    snprintf(ret + n, DNS_NAME_MAX - n, "%s.arpa", v4 ? "in-addr" : "ip6");
}

static void ask_dns(const struct ip *a, struct reverse_names *io)
{
    char name[DNS_NAME_MAX];
    struct dns_message response;
    struct arena scratch;

    arpa_name(a, name);
    arena_init(&scratch, DNS_QUERY_ARENA_MAX);
    if (dns_query(&scratch, &(struct dns_query){name, DNS_PTR}, &response, NULL) == 0)
        reverse_read_response(&response, io);
    arena_deinit(&scratch);
}

void reverse_lookup(const char *address, struct reverse_names *io)
{
    FILE *hosts = fopen(_PATH_HOSTS, "re");
    struct reverse_names listed = {0};
    struct ip a;

    if (hosts) {
        reverse_read_hosts(hosts, address, &listed);
        (void)fclose(hosts);
    }
    for (size_t i = 0; i < listed.n; i++)
        reverse_names_add(io, listed.names[i]);
    if (!listed.n && ip_parse(slice_str(address), &a) == 0)
        ask_dns(&a, io);
    reverse_names_deinit(&listed);
}
