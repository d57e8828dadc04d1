#include "rkt/net/dns.h"

#include <stdio.h>

#include "net/ip.h"

static const char *const mode_names[] = {
    [DNS_DEFAULT] = "default", [DNS_STAGE0] = "stage0", [DNS_HOST] = "host", [DNS_NONE] = "none"};

bool dns_empty(const struct dns *d)
{
    return !(d->servers && d->servers[0]) && !(d->search && d->search[0]) &&
           !(d->options && d->options[0]) && !(d->domain && d->domain[0]);
}

static bool is_ip(const char *s)
{
    struct ip ip;

    return ip_parse(slice_str(s), &ip) == 0;
}

static size_t count(const char *const *list)
{
    size_t n = 0;

    while (list && list[n])
        n++;
    return n;
}

/* --dns: a word that stands alone, or addresses. */
static int parse_dns(const char *const *dns, struct dns_want *ret, struct err *e)
{
    size_t n = count(dns);

    for (size_t i = 0; i < n; i++) {
        bool host = strcmp(dns[i], "host") == 0;
        if (host || strcmp(dns[i], "none") == 0) {
            if (n > 1)
                return err_set(e, ERR_CONFIG,
                               "no other --dns options allowed when --dns=%s is passed", dns[i]);
            ret->resolv = host ? DNS_HOST : DNS_NONE;
            return 0;
        }
        if (!is_ip(dns[i]))
            return err_set(e, ERR_CONFIG, "Invalid IP passed to --dns: %s", dns[i]);
    }
    ret->dns.servers = dns;
    return 0;
}

static int parse_resolv(const struct dns_flags *f, struct dns_want *ret, struct err *e)
{
    int r = parse_dns(f->dns, ret, e);

    if (r < 0)
        return r;
    ret->dns.search = f->search;
    ret->dns.options = f->options;
    ret->dns.domain = f->domain;
    if (dns_empty(&ret->dns))
        return 0;
    if (ret->resolv != DNS_DEFAULT)
        return err_set(e, ERR_CONFIG,
                       "Cannot call --dns-opt, --dns-search, or --dns-domain with --dns=%s",
                       mode_names[ret->resolv]);
    ret->resolv = DNS_STAGE0;
    return 0;
}

/* Whether text can stand in a line of its own: no blanks, nothing that ends the line. */
static bool is_word(const char *text)
{
    for (const char *c = text; *c; c++)
        if ((uint8_t)*c <= ' ' || *c == 0x7f)
            return false;
    return text[0] != 0;
}

static int parse_entry(struct arena *a, const char *text, struct host_entry *ret, struct err *e)
{
    const char *equals = strchr(text, '=');

    if (!equals || !is_word(equals + 1))
        return err_set(e, ERR_CONFIG, "Did not understand --hosts-entry %s", text);
    ret->name = equals + 1;
    ret->ip = arena_dup(a, text, (size_t)(equals - text));
    if (!ret->ip)
        return err_set(e, -ENOMEM, "--hosts-entry");
    if (!is_ip(ret->ip))
        return err_set(e, ERR_CONFIG, "Invalid IP passed to --hosts-entry: %s", ret->ip);
    return 0;
}

static int parse_hosts(struct arena *a, const char *const *entries, struct dns_want *ret,
                       struct err *e)
{
    size_t n = count(entries), hosts = 0;

    for (size_t i = 0; i < n; i++)
        hosts += strcmp(entries[i], "host") == 0;
    if (hosts && hosts < n)
        return err_set(e, ERR_CONFIG, "cannot pass --hosts-entry=host with multiple hosts-entries");
    if (hosts || n == 0) {
        ret->hosts = hosts ? DNS_HOST : DNS_DEFAULT;
        return 0;
    }
    ret->entries = arena_alloc(a, n * sizeof(*ret->entries));
    if (!ret->entries)
        return err_set(e, -ENOMEM, "--hosts-entry");
    for (size_t i = 0; i < n; i++) {
        int r = parse_entry(a, entries[i], &ret->entries[i], e);
        if (r < 0)
            return r;
    }
    ret->nentries = n;
    ret->hosts = DNS_STAGE0;
    return 0;
}

int dns_want_parse(struct arena *a, const struct dns_flags *f, struct dns_want *ret, struct err *e)
{
    *ret = (struct dns_want){0};
    int r = parse_resolv(f, ret, e);

    return r < 0 ? r : parse_hosts(a, f->hosts_entries, ret, e);
}

void dns_mode_text(const struct dns_want *w, char out[static DNS_MODE_TEXT])
{
    snprintf(out, DNS_MODE_TEXT, "resolv=%s,hosts=%s", mode_names[w->resolv], mode_names[w->hosts]);
}

static int mode_parse(struct slice name, enum dns_mode *ret)
{
    for (size_t i = 0; i < ARRAY_LEN(mode_names); i++)
        if (slice_eq_str(name, mode_names[i])) {
            *ret = (enum dns_mode)i;
            return 0;
        }
    return -EINVAL;
}

int dns_mode_parse(const char *text, enum dns_mode *ret_resolv, enum dns_mode *ret_hosts)
{
    struct slice rest = slice_str(text);
    int r = 0;

    *ret_resolv = *ret_hosts = DNS_DEFAULT;
    while (r == 0 && rest.n) {
        const uint8_t *comma = memchr(rest.p, ',', rest.n);
        struct slice part = slice_of(rest.p, comma ? (size_t)(comma - rest.p) : rest.n);
        if (slice_starts(part, SLICE_LIT("resolv=")))
            r = mode_parse(slice_skip(part, 7), ret_resolv);
        else if (slice_starts(part, SLICE_LIT("hosts=")))
            r = mode_parse(slice_skip(part, 6), ret_hosts);
        else
            r = -EINVAL;
        rest = slice_skip(rest, part.n + (comma != NULL));
    }
    return r < 0 || *ret_hosts == DNS_NONE ? -EINVAL : 0;
}

/* One value may hold several words, as the option "timeout:1 attempts:2" does. */
static bool stays_in_line(const char *text)
{
    return !strpbrk(text, "\r\n");
}

/* "KEY WORD WORD\n", or nothing for an empty list. */
static int put_line(struct buf *out, const char *key, const char *const *words)
{
    if (!words || !words[0])
        return 0;
    int r = buf_append_str(out, key);
    for (; r == 0 && *words; words++)
        r = stays_in_line(*words) ? buf_printf(out, " %s", *words) : -EINVAL;
    return r < 0 ? r : buf_append_byte(out, '\n');
}

int dns_resolv_text(struct buf *out, const struct dns *d, const char *network)
{
    int r = network ? buf_printf(out, "# Generated by rkt from network %s\n\n", network)
                    : buf_append_str(out, "# Generated by rkt run\n\n");

    if (r == 0)
        r = put_line(out, "search", d->search);
    for (const char *const *s = d->servers; r == 0 && s && *s; s++)
        r = put_line(out, "nameserver", (const char *const[]){*s, NULL});
    if (r == 0)
        r = put_line(out, "options", d->options);
    if (r == 0 && d->domain && d->domain[0])
        r = put_line(out, "domain", (const char *const[]){d->domain, NULL});
    return r;
}

static bool is_resolver(struct slice line, bool *ret_reachable)
{
    static const char key[] = "nameserver";
    size_t n = strlen(key);

    if (line.n <= n || memcmp(line.p, key, n) != 0 || !strchr(" \t", line.p[n]))
        return false;
    while (n < line.n && strchr(" \t", line.p[n]))
        n++;
    struct slice address = slice_skip(line, n);
    *ret_reachable =
        !slice_starts(address, SLICE_LIT("127.")) && !slice_starts(address, SLICE_LIT("::1"));
    return true;
}

int dns_of_host_text(struct buf *out, struct slice host)
{
    size_t before = out->n;
    bool any = false;
    int r = 0;

    while (r == 0 && host.n) {
        const uint8_t *end = memchr(host.p, '\n', host.n);
        struct slice line = slice_of(host.p, end ? (size_t)(end - host.p) : host.n);
        bool reachable = true, resolver = is_resolver(line, &reachable);
        host = slice_skip(host, line.n + (end != NULL));
        any |= resolver && reachable;
        if (reachable)
            r = buf_append_slice(out, line);
        if (r == 0 && reachable)
            r = buf_append_byte(out, '\n');
    }
    out->n = any ? out->n : before;
    return r;
}

/* Names of one address stand in one line, where the first of them was given. */
static int put_entries_of(struct buf *out, const struct dns_want *w, size_t first)
{
    const char *ip = w->entries[first].ip;

    for (size_t i = 0; i < first; i++)
        if (strcmp(w->entries[i].ip, ip) == 0)
            return 0;
    int r = buf_append_str(out, ip);
    for (size_t i = first; r == 0 && i < w->nentries; i++)
        if (strcmp(w->entries[i].ip, ip) == 0)
            r = buf_printf(out, " %s", w->entries[i].name);
    return r < 0 ? r : buf_append_byte(out, '\n');
}

/* The pod's own name follows this. Pods that earlier releases prepared have the same text. */
#define HOSTS_HEAD                                                                                 \
    "# Generated by rkt\n"                                                                         \
    "127.0.0.1 localhost localhost.localdomain\n"                                                  \
    "::1 localhost localhost.localdomain ip6-localhost ip6-loopback\n"
#define HOSTS_BEFORE_NAME HOSTS_HEAD "127.0.0.1 "

int dns_hosts_with_address(struct buf *out, struct slice hosts, const char *address)
{
    size_t n = strlen(HOSTS_BEFORE_NAME);

    if (hosts.n < n || memcmp(hosts.p, HOSTS_BEFORE_NAME, n) != 0)
        return -ENOENT;
    int r = buf_printf(out, HOSTS_HEAD "%s ", address);
    return r < 0 ? r : buf_append_slice(out, slice_skip(hosts, n));
}

int dns_hosts_text(struct buf *out, const char *hostname, const struct dns_want *w)
{
    int r = buf_printf(out, HOSTS_BEFORE_NAME "%s\n", hostname);

    if (r == 0 && w && w->nentries)
        r = buf_append_str(out, "\n# Added by rkt run --hosts-entry\n");
    for (size_t i = 0; r == 0 && w && i < w->nentries; i++)
        r = put_entries_of(out, w, i);
    return r;
}

int dns_hostname(const char *wanted, const char *uuid, char out[static HOSTNAME_TEXT],
                 struct err *e)
{
    bool given = wanted && wanted[0];
    int n = given ? snprintf(out, HOSTNAME_TEXT, "%s", wanted)
                  : snprintf(out, HOSTNAME_TEXT, "rkt-%s", uuid);

    if (n >= HOSTNAME_TEXT)
        return err_set(e, ERR_CONFIG, "--hostname has %d characters, at most %d are possible", n,
                       HOSTNAME_TEXT - 1);
    if (!is_word(out) || strchr(out, '/'))
        return err_set(e, ERR_CONFIG, "--hostname=%s: a host's name has no blanks and no '/'", out);
    return 0;
}
