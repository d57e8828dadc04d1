/* statsd: gauges named PREFIX.HOST.NAME, as the original sends them every second. */
#include <stdarg.h>

#include "vulcand/report/internal.h"

#define PACKET_MAX 1400 /* bytes that need no fragments */
#define PART_MAX   256  /* bytes of a host or an id in a name */

struct packet {
    struct report *report;
    char host[PART_MAX];
    struct buf lines;
};

/* Replaces what would end a part of a name, or the name. */
static const char *escape(const char *text, char out[PART_MAX])
{
    snprintf(out, PART_MAX, "%s", text);
    for (char *at = out; *at; at++)
        if (strchr(".:|", *at) || (uint8_t)*at <= ' ')
            *at = '_';
    return out;
}

static void flush(struct packet *p)
{
    if (p->lines.n)
        datagram_send(p->report->statsd, slice_of(p->lines.p, p->lines.n - 1));
    buf_clear(&p->lines);
}

static PRINTF_LIKE(3, 4) void gauge(struct packet *p, uint64_t value, const char *format, ...)
{
    const char *prefix = p->report->options.statsd_prefix ?: "";
    char name[2 * PART_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(name, sizeof name, format, args);
    va_end(args);
    for (int attempt = 0; attempt < 2; attempt++, flush(p))
        if (buf_printf(&p->lines, "%s%s%s.%s:%" PRIu64 "|g\n", prefix, *prefix ? "." : "", p->host,
                       name, value) == 0)
            return;
}

static void add_frontend(struct packet *p, const struct live_frontend *f, uint64_t now_ns)
{
    struct stats_summary s;
    char id[PART_MAX];

    escape(f->id, id);
    stats_summarize(f->stats, now_ns, &s);
    for (size_t i = 0; i < s.n_codes; i++)
        gauge(p, s.codes[i].count, "frontend.%s.code.%d", id, s.codes[i].code);
    gauge(p, s.net_errors, "frontend.%s.neterr", id);
    gauge(p, s.total, "frontend.%s.reqs", id);
    for (int i = 0; i < STATS_QUANTILES; i++)
        gauge(p, s.latency_ns[i] / NS_PER_US, "frontend.%s.rtt.%.0f", id, stats_quantiles[i] * 10);
}

void statsd_send(struct report *rp)
{
    const uint64_t now_ns = clock_mono_ns(&clock_system);
    struct report_connections c;
    struct packet p = {rp};
    char address[PART_MAX];

    escape(rp->hostname, p.host);
    buf_init(&p.lines, PACKET_MAX);
    for (size_t i = 0; rp->options.connections && rp->options.connections(rp->options.ctx, i, &c);
         i++) {
        gauge(&p, c.active, "conns.%s.active", escape(c.address, address));
        gauge(&p, c.idle, "conns.%s.idle", address);
    }
    map_for_each (it, &rp->routing->frontends) {
        const struct live_frontend *f = it->value;
        if (f->settings && f->stats)
            add_frontend(&p, f, now_ns);
    }
    flush(&p);
    buf_deinit(&p.lines);
}
