/*
 * respond_testing: a responder without sockets, for unit tests and fuzz targets.
 */
#ifndef SKYDNS_RESPOND_TESTING_H
#define SKYDNS_RESPOND_TESTING_H

#include "skydns/respond/respond.h"
#include "skydns/zone/scratch.h"

#define TESTING_NOW_S 1800000000

/* Lays config over the default flags. Returns 0 or a negative code, as settings_make does. */
static inline int testing_settings(struct slice config, struct settings *ret)
{
    struct flags flags = {0};
    struct opt_set set;
    struct err e = {0};

    opt_init(&set, flag_rows, &flags, NULL);
    const int r = settings_make(&flags, config, &(struct addresses){0}, ret, &e);
    opt_free(&set);
    return r;
}

/* Signs for skydns.local with the Ed25519 key whose private half is all zeros. */
static inline struct signer *testing_signer(void)
{
    struct dnssec_key *key;
    struct err e = {0};

    if (dnssec_key_parse(SLICE_LIT("skydns.local. DNSKEY 257 3 15 "
                                   "O2onvM62pC1io6jQKm8Nc2UyFXcd4kOmOsBIoYtZ2ik="),
                         SLICE_LIT("PrivateKey: AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="),
                         &key, &e) < 0)
        abort();
    return signer_new(key, (const uint64_t[]){1, 2}, 100);
}

static inline enum upstream_result
testing_no_upstream(void *ctx, const struct upstream_query *query, struct upstream_response *ret)
{
    return UPSTREAM_FAILED;
}

static inline void testing_init(struct responder *r, const struct key_tree *keys)
{
    *r = (struct responder){.zone = {keys, SLICE_LIT("/skydns")}, .upstream = testing_no_upstream};
    if (testing_settings(SLICE_EMPTY, &r->settings) < 0)
        abort();
    rng_seed(&r->rng, 1);
    map_init(&r->stubs.zones, r->secret);
    scratch_init(&r->arena);
}

static inline void testing_deinit(struct responder *r)
{
    signer_free(r->signer);
    stubs_clear(&r->stubs);
    path_index_deinit(&r->zone.index);
    arena_deinit(&r->arena);
}

static inline void testing_put(struct key_tree *keys, const char *key, struct slice value)
{
    free(key_tree_put(keys, key_entry_new(slice_str(key), value)));
}

static inline void testing_no_report(struct slice key, const char *why)
{
}

static inline union address testing_client(void)
{
    return address_of(&(struct ip){AF_INET, {127, 0, 0, 1}}, 1024);
}

/* Writes a query that asks for signatures, and returns it. */
static inline struct slice testing_query(const char *text, uint16_t type,
                                         uint8_t out[static DNS_UDP_MIN])
{
    struct dns_name name;

    if (dns_name_parse(slice_str(text), &name) < 0)
        abort();
    const struct dns_message m = {.name = dns_name_slice(&name),
                                  .type = type,
                                  .class = DNS_IN,
                                  .edns = {true, true, .udp_size = DNS_UDP_MAX}};
    return slice_of(out, dns_write(&m, out, DNS_UDP_MIN));
}

/* Aborts unless the response, if there is one, can be read and belongs to the query. */
static inline void testing_check_response(struct responder *r, struct slice query,
                                          enum transport transport)
{
    const union address client = testing_client();
    const struct request request = {query, &client, transport, TESTING_NOW_S, .may_sign = true};
    cleanup_free uint8_t *out = xmalloc(transport == TRANSPORT_UDP ? DNS_UDP_MAX : DNS_MESSAGE_MAX);
    const struct outcome o = respond(r, &request, out);
    struct dns_message m;

    if (o.size > 0 && (dns_read(&r->arena, slice_of(out, o.size), &m) < 0 || !(m.flags & DNS_QR) ||
                       m.id != dns_get16(query.p) || !slice_eq(m.name, o.name)))
        abort();
}

#endif
