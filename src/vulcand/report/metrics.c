/* metrics: traffic and configuration in Prometheus' text format. */
#include "vulcand/middleware/cbreaker.h"
#include "vulcand/report/internal.h"

static const char *const classes[LIVE_STATUS_CLASSES] = {"1xx", "2xx", "3xx", "4xx", "5xx"};

struct page {
    struct buf *out;
    const char *name; /* of the last row */
    int failure;
};

static void add_row(struct page *p, const struct metric *row)
{
    if (p->failure == 0)
        p->failure = metrics_render_more(row, strcmp(row->name, p->name) != 0, p->out);
    p->name = row->name;
}
#define ADD(p, name, ...) add_row(p, &(struct metric){"vulcand_" name, __VA_ARGS__})

static void add_totals(struct page *p, const struct report *rp)
{
    const struct routing_totals *t = &rp->routing->totals;

    for (int i = 0; i < LIVE_STATUS_CLASSES; i++)
        ADD(p, "requests_total", "Requests that have ended.", METRIC_COUNTER,
            METRIC_U64(&t->n_requests[i]), {{"code", classes[i]}});
    ADD(p, "request_duration_seconds", "Time from a request's head to its end.", METRIC_HISTOGRAM,
        METRIC_HIST(&t->duration));
    ADD(p, "requests_active", "Requests in progress.", METRIC_GAUGE, METRIC_U64(&t->n_active));
    ADD(p, "requests_unrouted_total", "Requests that matched no route.", METRIC_COUNTER,
        METRIC_U64(&t->n_unrouted));
    ADD(p, "retries_total", "Attempts after the first.", METRIC_COUNTER, METRIC_U64(&t->n_retries));
    ADD(p, "request_bytes_total", "Bytes of requests' bodies.", METRIC_COUNTER,
        METRIC_U64(&t->request_bytes));
    ADD(p, "response_bytes_total", "Bytes of responses' bodies.", METRIC_COUNTER,
        METRIC_U64(&t->response_bytes));
    ADD(p, "bad_values_total", "Values of keys that were refused.", METRIC_COUNTER,
        METRIC_U64(&t->n_bad_values));
    ADD(p, "access_log_dropped_total", "Lines that found no room.", METRIC_COUNTER,
        METRIC_U64(&rp->n_dropped_lines));
    ADD(p, "traces_dropped_total", "Traces that could not be sent.", METRIC_COUNTER,
        METRIC_U64(&rp->n_dropped_traces));
}

static void add_connections(struct page *p, const struct report_options *o)
{
    struct report_connections c;

    for (size_t i = 0; o->connections && o->connections(o->ctx, i, &c); i++)
        for (int is_idle = 0; is_idle < 2; is_idle++)
            ADD(p, "connections", "Connections of clients.", METRIC_GAUGE,
                METRIC_U64(is_idle ? &c.idle : &c.active),
                {{"address", c.address}, {"state", is_idle ? "idle" : "active"}});
}

/* Frontends without requests have no rows, so that thousands of idle ones cost nothing. */
static void add_frontends(struct page *p, const struct map *frontends)
{
    map_for_each (it, frontends) {
        const struct live_frontend *f = it->value;
        for (int i = 0; i < LIVE_STATUS_CLASSES; i++)
            if (f->n_requests[i])
                ADD(p, "frontend_requests_total", "Requests of a frontend that have ended.",
                    METRIC_COUNTER, METRIC_U64(&f->n_requests[i]),
                    {{"frontend", f->id}, {"code", classes[i]}});
    }
    map_for_each (it, frontends) {
        const struct live_frontend *f = it->value;
        const double seconds = (double)f->duration_ns / NS_PER_S;
        if (f->duration_ns)
            ADD(p, "frontend_request_seconds_total", "Time that those requests took.",
                METRIC_COUNTER, METRIC_F64(&seconds), {{"frontend", f->id}});
    }
    map_for_each (it, frontends) {
        const struct live_frontend *f = it->value;
        for (size_t i = 0; f->chain && i < f->chain->n; i++) {
            const struct settings *m = f->chain->items[i];
            if (m->middleware->type != &cbreaker_type)
                continue;
            const uint64_t state = cbreaker_state(m->middleware);
            ADD(p, "cbreaker_state", "0 is standby, 1 tripped and 2 recovering.", METRIC_GAUGE,
                METRIC_U64(&state), {{"frontend", f->id}, {"middleware", m->object->id}});
        }
    }
}

static void add_servers(struct page *p, const struct map *servers)
{
    static const struct metric rows[] = {
        {"vulcand_server_up", "0 if health checks have found the server down.", METRIC_GAUGE},
        {"vulcand_server_weight", "The server's weight, of 4096 at most.", METRIC_GAUGE},
        {"vulcand_server_requests_active", "Requests in progress on the server.", METRIC_GAUGE},
        {"vulcand_server_attempts_total", "Attempts on the server.", METRIC_COUNTER},
        {"vulcand_server_network_errors_total", "Attempts that gave 502 or 504.", METRIC_COUNTER},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        map_for_each (it, servers) {
            const struct live_server *s = it->value;
            const uint64_t values[ARRAY_LEN(rows)] = {s->balance.health != BALANCE_DOWN,
                                                      s->balance.weight, s->balance.n_active,
                                                      s->n_attempts, s->n_net_errors};
            add_row(p, &(struct metric){
                           rows[i].name,
                           rows[i].help,
                           rows[i].type,
                           METRIC_U64(&values[i]),
                           {{"backend", s->backend->id}, {"server", s->settings->object->id}}});
        }
}

int report_metrics(struct report *rp, struct buf *out)
{
    struct page p = {out, ""};

    add_totals(&p, rp);
    add_connections(&p, &rp->options);
    add_frontends(&p, &rp->routing->frontends);
    add_servers(&p, &rp->routing->servers);
    return p.failure;
}
