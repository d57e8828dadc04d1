/*
 * The HTTP endpoint with the metrics and /health.
 */
#include <ctype.h>
#include <sys/stat.h>

#include "base/log.h"
#include "skydns/server.h"

#define PAGE_BYTES_MAX  ((size_t)1 << 20)
#define BODY_BYTES_MAX  1024
#define CONNECTIONS_MAX 64
#define METRICS_PORT    9153

static const char *variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);

    return value && *value ? value : otherwise;
}

static void reply_metrics(struct server *s, struct http_exchange *x)
{
    const struct key_tree *keys = s->cache ? prefix_cache_keys(s->cache) : NULL;
    cleanup_buf struct buf page = {0};

    s->counters.lookups = forwarder_lookups(s->handler.forwarder);
    s->counters.keys = keys ? keys->n : 0;
    s->counters.revision = s->cache ? prefix_cache_revision(s->cache) : 0;
    s->counters.has_etcd = s->cache != NULL;
    s->counters.services = s->kube_tables[KUBE_SERVICES].objects.n;
    s->counters.current = s->cache && prefix_cache_state(s->cache) == PREFIX_CACHE_CURRENT;
    buf_init(&page, PAGE_BYTES_MAX);
    if (counters_render(&s->counters, s->metrics_prefix, &page) < 0)
        http_reply(x, 500, NULL, SLICE_EMPTY);
    else
        http_reply(x, 200, METRICS_CONTENT_TYPE, buf_slice(&page));
}

static void handle(void *ctx, struct http_exchange *x)
{
    struct server *s = ctx;

    if (s->stopping)
        http_reply(x, 503, "text/plain", SLICE_LIT("stopping\n"));
    else if (slice_eq_str(x->req->path, variable("PROMETHEUS_PATH", "/metrics")))
        reply_metrics(s, x);
    else if (!slice_eq_str(x->req->path, "/health"))
        http_reply(x, 404, "text/plain", SLICE_LIT("404 page not found\n"));
    else if (s->kube && !server_knows_kubernetes(s))
        http_reply(x, 503, "text/plain", SLICE_LIT("Kubernetes has not been read yet\n"));
    else if (s->handler.responder.zone.keys)
        http_reply(x, 200, "text/plain", SLICE_LIT("OK\n"));
    else
        http_reply(x, 503, "text/plain", SLICE_LIT("etcd has not been read yet\n"));
}

int server_start_monitor(struct server *s, struct err *e)
{
    const char *port = variable("PROMETHEUS_PORT", NULL), *flag = s->flags->metrics_addr;
    cleanup_free char *text = *flag || !port ? xstrdup(flag) : xasprintf(":%s", port);
    const struct io_server_conf conf = {.loop = &s->daemon.loop,
                                        .http = handle,
                                        .http_ctx = s,
                                        .body_max = BODY_BYTES_MAX,
                                        .connections_max = CONNECTIONS_MAX,
                                        .endpoint = "metrics"};
    const char *path = s->flags->metrics_socket;
    struct addresses list;
    char host[IP_TEXT];

    if (addresses_parse(slice_str(text), METRICS_PORT, &list, e) < 0)
        return err_wrap(e, ERR_USAGE, "%s", *flag ? "metrics-addr" : "PROMETHEUS_PORT");
    if (list.n == 0 && !*path)
        return 0;
    s->metrics_prefix = xasprintf("%s_%s_", variable("PROMETHEUS_NAMESPACE", "skydns"),
                                  variable("PROMETHEUS_SUBSYSTEM", "skydns"));
    for (const char *p = s->metrics_prefix; *p; p++)
        if (!isalpha((unsigned char)*p) && *p != '_' && *p != ':' &&
            !(isdigit((unsigned char)*p) && p > s->metrics_prefix))
            return err_say(e, ERR_USAGE, "names of metrics cannot begin with '%s'",
                           s->metrics_prefix);
    s->handler.counters = &s->counters;
    int r = io_server_new(&conf, &s->http, e);
    for (const union address *a = list.at; a < list.at + list.n && r == 0; a++) {
        const struct ip ip = ip_from_sockaddr(&a->any);
        r = io_server_listen(s->http, address_is_wildcard(a) ? "" : ip_text(&ip, host),
                             address_port(a), NULL, NULL, e);
    }
    if (r == 0 && *path)
        r = io_server_listen_at(s->http, &(struct io_listen){path}, NULL, e);
    if (r == 0 && *path && chmod(path, 0666) < 0)
        r = err_set(e, -errno, "change the mode of %s", path);
    if (r == 0 && list.n)
        log_printf(LOG_INFO, "metrics enabled on %s%s", text,
                   variable("PROMETHEUS_PATH", "/metrics"));
    return r;
}
