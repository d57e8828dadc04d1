#include "skydns/zone/stubs.h"

#include "skydns/zone/scratch.h"

struct stub {
    struct dns_name zone;
    struct addresses servers;
};

void stubs_clear(struct stubs *stubs)
{
    const uint64_t seed[2] = {stubs->zones.seed[0], stubs->zones.seed[1]};

    map_for_each (it, &stubs->zones)
        free(it->value);
    map_deinit(&stubs->zones);
    map_init(&stubs->zones, seed);
}

/* Returns NULL, or why the key cannot be used. */
static const char *add(struct stubs *stubs, const struct zone *z, struct slice root,
                       struct slice key, const struct service *s)
{
    struct dns_name name;

    if (!s->ip.family)
        return "the host of a stub zone must be an IP address";
    if (zone_name(z, key, &name) < 0 || !dns_name_within(dns_name_slice(&name), root) ||
        dns_name_parent(dns_name_slice(&name)).n <= root.n)
        return "the key must name a zone and a server below dns/stub";
    name.n -= (uint8_t)(root.n - 1);
    name.b[name.n - 1] = 0;
    const struct slice zone = dns_name_parent(dns_name_slice(&name));
    /* root is stub.dns.DOMAIN. */
    if (slice_eq(zone, dns_name_parent(dns_name_parent(root))))
        return "the server's own domain cannot be a stub zone";
    struct stub *stub = map_get(&stubs->zones, zone);
    if (!stub) {
        stub = xcalloc(1, sizeof *stub);
        map_put(&stubs->zones, dns_name_lower(zone, &stub->zone), stub);
    }
    if (stub->servers.n == ADDRESSES_MAX)
        return "the stub zone has too many servers";
    stub->servers.at[stub->servers.n++] = address_of(&s->ip, (uint16_t)s->port ?: DNS_PORT);
    return NULL;
}

void stubs_load(struct stubs *stubs, const struct zone *z, struct slice root,
                void (*report)(struct slice key, const char *why))
{
    struct path path;
    struct arena arena;
    size_t keys = 0;

    stubs_clear(stubs);
    scratch_init(&arena);
    zone_path(z, root, &path);
    path.b[path.n++] = '/';
    key_tree_for_prefix (e, z->keys, slice_of(path.b, path.n)) {
        struct service s;
        if (++keys > STUB_KEYS_MAX) {
            report(key_entry_key(e), "there are too many stub servers; later ones are ignored too");
            break;
        }
        arena_reset(&arena);
        const char *why = service_parse(&arena, key_entry_value(e), &s, NULL) == 0
                              ? add(stubs, z, root, key_entry_key(e), &s)
                              : NULL;
        if (why)
            report(key_entry_key(e), why);
    }
    arena_deinit(&arena);
}

const struct addresses *stubs_find(const struct stubs *stubs, struct slice name)
{
    for (; map_count(&stubs->zones) > 0 && !dns_name_is_root(name); name = dns_name_parent(name)) {
        const struct stub *stub = map_get(&stubs->zones, name);
        if (stub)
            return &stub->servers;
    }
    return NULL;
}
