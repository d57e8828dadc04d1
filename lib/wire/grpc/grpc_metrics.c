#include "wire/grpc/grpc_metrics.h"

#include "base/metrics.h"
#include "wire/grpc/grpc_text.h"

#define METHODS_MAX 96

/* --- counts; all from the start, since a rate needs a first value, if it is 0 --- */

struct method_counts {
    struct grpc_method_stats list[METHODS_MAX];
    size_t n;
};

static void keep_method(void *ctx, const struct grpc_method_stats *s)
{
    struct method_counts *m = ctx;

    if (m->n < METHODS_MAX)
        m->list[m->n++] = *s;
}

static const char *call_kind(const struct grpc_method *m)
{
    if (m->client_streaming)
        return m->server_streaming ? "bidi_stream" : "client_stream";
    return m->server_streaming ? "server_stream" : "unary";
}

/* "/pkg.Service/Method" -> service and method for the labels. */
static void split_path(const char *path, char *service, size_t size, const char **method)
{
    const char *slash = strrchr(path, '/');

    snprintf(service, size, "%.*s", (int)(slash - path - 1), path + 1);
    *method = slash + 1;
}

static void print_methods(const struct method_counts *m, const char *name, const char *help,
                          size_t offset, struct buf *out)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s counter\n", name, help, name);
    for (size_t i = 0; i < m->n; i++) {
        char service[128];
        const char *method;
        uint64_t v;
        split_path(m->list[i].method->path, service, sizeof service, &method);
        memcpy(&v, (const char *)&m->list[i] + offset, sizeof v);
        buf_printf(out, "%s{grpc_method=\"%s\",grpc_service=\"%s\",grpc_type=\"%s\"} %" PRIu64 "\n",
                   name, method, service, call_kind(m->list[i].method), v);
    }
}

static void print_handled(const struct method_counts *m, struct buf *out)
{
    const char *name = "grpc_server_handled_total";

    buf_printf(out, "# HELP %s Total number of RPCs completed on the server.\n# TYPE %s counter\n",
               name, name);
    for (size_t i = 0; i < m->n; i++) {
        char service[128];
        const char *method;
        split_path(m->list[i].method->path, service, sizeof service, &method);
        for (size_t c = 0; c < ARRAY_LEN(m->list[i].handled); c++)
            buf_printf(
                out,
                "%s{grpc_code=\"%s\",grpc_method=\"%s\",grpc_service=\"%s\",grpc_type=\"%s\"} "
                "%" PRIu64 "\n",
                name, grpc_status_name((int)c), method, service, call_kind(m->list[i].method),
                m->list[i].handled[c]);
    }
}

/* --- how long calls take --- */

struct grpc_times {
    struct grpc_methods *methods;
    size_t n;
    struct {
        const struct grpc_method *method;
        struct histogram seconds;
    } list[METHODS_MAX];
};

static void add_method(void *ctx, const struct grpc_method_stats *s)
{
    struct grpc_times *t = ctx;

    if (t->n == METHODS_MAX)
        return;
    t->list[t->n].method = s->method;
    histogram_init(&t->list[t->n++].seconds, &histogram_rpc);
}

static void call_ended(void *ctx, const struct grpc_method *method, uint64_t took_ns)
{
    struct grpc_times *t = ctx;

    for (size_t i = 0; i < t->n; i++)
        if (t->list[i].method == method)
            histogram_observe_ns(&t->list[i].seconds, took_ns);
}

struct grpc_times *grpc_times_new(struct grpc_methods *methods, uint64_t (*now_ns)(const void *app))
{
    struct grpc_times *t = xcalloc(1, sizeof *t);

    t->methods = methods;
    grpc_methods_stats(methods, add_method, t);
    grpc_methods_time(methods, now_ns, call_ended, t);
    return t;
}

void grpc_times_free(struct grpc_times *t)
{
    if (t)
        grpc_methods_time(t->methods, NULL, NULL, NULL);
    free(t);
}

static void print_times(const struct grpc_times *t, struct buf *out)
{
    for (size_t i = 0; i < t->n; i++) {
        char service[128];
        const char *method;
        split_path(t->list[i].method->path, service, sizeof service, &method);
        const struct metric row = {
            "grpc_server_handling_seconds",
            "Histogram of response latency (seconds) of gRPC that had been application-level "
            "handled by the server.",
            METRIC_HISTOGRAM, METRIC_HIST(&t->list[i].seconds),
            METRIC_LABELS({"grpc_method", method}, {"grpc_service", service},
                          {"grpc_type", call_kind(t->list[i].method)})};
        metrics_render_more(&row, i == 0, out);
    }
}

void grpc_metrics(const struct grpc_methods *methods, const struct grpc_times *times,
                  struct buf *out)
{
    struct method_counts *m = xcalloc(1, sizeof *m);

    grpc_methods_stats(methods, keep_method, m);
    print_methods(m, "grpc_server_started_total", "Total number of RPCs started on the server.",
                  offsetof(struct grpc_method_stats, started), out);
    print_methods(m, "grpc_server_msg_received_total",
                  "Total number of RPC stream messages received on the server.",
                  offsetof(struct grpc_method_stats, msg_received), out);
    print_methods(m, "grpc_server_msg_sent_total",
                  "Total number of gRPC stream messages sent by the server.",
                  offsetof(struct grpc_method_stats, msg_sent), out);
    print_handled(m, out);
    free(m);
    if (times)
        print_times(times, out);
}
