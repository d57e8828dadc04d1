#include "etcd/proxy/proxy_command.h"

#include <signal.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/notify.h"
#include "base/opt.h"
#include "etcd/server/conf.h"
#include "io/tcp_proxy.h"

struct flags {
    char **endpoints;
    char *listen;
    uint64_t retry_ns;
};

static const struct opt options[] = {
    OPT_LIST("endpoints", struct flags, endpoints, .def = "127.0.0.1:2379",
             .help = "Client addresses of the members, as HOST:PORT or URLs."),
    OPT_STR("listen-addr", struct flags, listen, .def = "127.0.0.1:23790",
            .help = "Where clients connect."),
    OPT_DURATION("retry-delay", struct flags, retry_ns, .def = "1m",
                 .help = "For how long a member that was not reached is passed over."),
    OPT_END};

struct running {
    struct tcp_proxy *proxy;
    uv_signal_t signals[2];
};

/* A scheme says nothing here: TLS passes through. */
static int read_address(const char *text, struct tcp_address *ret, struct err *e)
{
    cleanup_free char *url = xasprintf("%s%s", strstr(text, "://") ? "" : "http://", text);
    struct etcd_url u;

    if (etcd_url_parse(url, &u, NULL) < 0 || u.port == 0)
        return err_set(e, ERR_USAGE, "'%s': expected HOST:PORT", text);
    snprintf(ret->host, sizeof ret->host, "%s", u.host);
    ret->port = u.port;
    return 0;
}

static int make_conf(const struct flags *f, struct tcp_proxy_conf *c, struct err *e)
{
    int r = read_address(f->listen, &c->listen, e);

    c->retry_ns = f->retry_ns;
    for (char **s = f->endpoints; r == 0 && s && *s; s++) {
        if (c->nendpoints == TCP_PROXY_ENDPOINTS_MAX)
            return err_set(e, ERR_USAGE, "more than %d endpoints", TCP_PROXY_ENDPOINTS_MAX);
        struct tcp_address *a = &c->endpoints[c->nendpoints++];
        r = read_address(*s, a, e);
        if (r == 0 && a->port == c->listen.port && strcmp(a->host, c->listen.host) == 0)
            return err_set(e, ERR_USAGE, "the endpoint '%s' is the gateway itself", *s);
    }
    return r == 0 && c->nendpoints == 0 ? err_set(e, ERR_USAGE, "--endpoints is empty") : r;
}

static void on_signal(uv_signal_t *sig, int number)
{
    struct running *run = sig->data;

    notify_tell(NOTIFY_STOPPING);
    for (size_t i = 0; i < ARRAY_LEN(run->signals); i++)
        uv_close((uv_handle_t *)&run->signals[i], NULL);
    tcp_proxy_stop(run->proxy);
}

static int serve(const struct tcp_proxy_conf *conf, struct err *e)
{
    struct running run;
    uv_loop_t loop;

    log_setup(LOG_INFO, LOG_JSON, STDERR_FILENO);
    uv_loop_init(&loop);
    int r = tcp_proxy_start(&loop, conf, &run.proxy, e);
    if (r < 0) {
        tcp_proxy_stop(run.proxy);
    } else {
        for (size_t i = 0; i < ARRAY_LEN(run.signals); i++) {
            uv_signal_init(&loop, &run.signals[i]);
            run.signals[i].data = &run;
            uv_signal_start(&run.signals[i], on_signal, i ? SIGTERM : SIGINT);
        }
        log_info("tcpproxy", "ready to proxy client requests", LOG_STR("host", conf->listen.host),
                 LOG_U64("port", conf->listen.port));
        notify_tell(NOTIFY_READY);
    }
    uv_run(&loop, UV_RUN_DEFAULT);
    tcp_proxy_free(run.proxy);
    uv_loop_close(&loop);
    return r;
}

int proxy_command(int argc, char **argv, struct err *e)
{
    cleanup_free char **words = xcalloc((size_t)argc + 1, sizeof *words);
    struct tcp_proxy_conf conf = {0};
    struct flags flags = {0};
    struct opt_set set;
    int nwords = 0;
    bool help = false;

    opt_init(&set, options, &flags, NULL);
    int r = opt_parse_args(&set, argc, argv, false, words, &nwords, &help, e);
    if (r == 0 && !help)
        r = nwords == 1 && strcmp(words[0], "start") == 0
                ? make_conf(&flags, &conf, e)
                : err_set(e, ERR_USAGE, "expected 'etcd gateway start [flags]'");
    opt_free(&set);
    if (r < 0 || !help)
        return r < 0 ? r : serve(&conf, e);
    printf("Usage: etcd gateway start [flags]\n\n"
           "Passes each TCP connection on to one of the members, in turn.\n\n");
    opt_print_help(options, stdout);
    return 0;
}
