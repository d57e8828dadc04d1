/*
 * Probing: how far another member's clock is from ours. Leases and certificates count on it.
 */
#include "etcd/peer/peers_internal.h"

#include "base/rfc3339.h"

#define PROBE_MS  4000 /* upstream's */
#define APART_MAX NS_PER_S

/* "Now":"2026-12-23T16:11:13.5+01:00", as Go writes times; 0: not there. */
static int64_t time_in(struct slice body)
{
    static const char key[] = "\"Now\":\"";
    const uint8_t *at = body.n ? memmem(body.p, body.n, key, sizeof key - 1) : NULL;
    struct slice rest = at ? slice_skip(body, (size_t)(at - body.p) + sizeof key - 1) : SLICE_EMPTY;
    const uint8_t *end = rest.n ? memchr(rest.p, '"', rest.n) : NULL;
    uint64_t ns;

    if (!end || rfc3339_read(slice_of(rest.p, (size_t)(end - rest.p)), &ns) < 0)
        return 0;
    return (int64_t)MIN(ns, (uint64_t)INT64_MAX / 2);
}

static void note_trip(struct peer_counts *c, double seconds)
{
    struct peer_traffic *t = &c->traffic;

    histogram_observe(&c->trips, seconds);
    t->min_trip_s = t->trips++ ? MIN(t->min_trip_s, seconds) : seconds;
    t->max_trip_s = MAX(t->max_trip_s, seconds);
    t->last_trip_s = seconds;
    t->trips_s += seconds;
    t->trips_s2 += seconds * seconds;
}

static void on_answer(void *ctx, int status, struct slice body)
{
    struct member *m = ctx;
    int64_t theirs = status == 200 ? time_in(body) : 0;
    uint64_t trip = peers_now_ns(m->peers) - m->probed_ns;

    m->probe = NULL;
    if (!theirs)
        return;
    note_trip(&m->counts, (double)(uv_hrtime() - m->probed_at_ns) / NS_PER_S);
    int64_t apart = theirs + (int64_t)trip / 2 - (int64_t)clock_wall_ns(&clock_system);
    bool far = (uint64_t)llabs(apart) > APART_MAX + trip;
    if (far && !m->clock_told)
        log_warn(COMPONENT, "the clock of a member is wrong, or ours is",
                 LOG_HEX("remote-peer-id", m->id),
                 LOG_I64("ahead-of-ours-ms", apart / (int64_t)NS_PER_MS));
    m->clock_told = far;
}

void peer_probe_tick(struct member *m, uint64_t now_ns)
{
    struct http_header headers[PEER_HEADERS_MAX];

    if (m->probe || !m->active_ns || now_ns - m->probed_ns < PROBE_MS * NS_PER_MS)
        return;
    m->probed_ns = now_ns;
    m->probed_at_ns = uv_hrtime();
    m->probe =
        http_fetch(m->peers->client,
                   &(struct http_fetch_conf){.method = "GET",
                                             .urls = m->urls,
                                             .path = "/raft/probing",
                                             .headers = headers,
                                             .nheaders = peers_headers(m, NULL, NULL, headers),
                                             .timeout_ms = PROBE_MS,
                                             .done = on_answer,
                                             .ctx = m});
}
