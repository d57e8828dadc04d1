/* vulcand: wires the store, routing, the proxy and the API together, and follows the signals. */
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/log_syslog.h"
#include "base/notify.h"
#include "io/daemon.h"
#include "vulcand/api/api.h"
#include "vulcand/api/token.h"
#include "vulcand/certs/hosts.h"
#include "vulcand/conf.h"
#include "vulcand/proxy/handover.h"
#include "vulcand/proxy/health.h"
#include "vulcand/proxy/sockets.h"

/* A fleet's agent tells this from stale data by its first word. */
#define REPEAT_MS 2000 /* how long the status line may lag behind the hosts */
/* The old process passes signals on for this long, because a sender may have just read its id. */
#define FORWARD_MS 1000

enum state { LOADING, SERVING, HANDED_OVER, STOPPING };

struct vulcand {
    struct conf conf;
    char **argv;
    enum state state;
    int exit_code;
    struct io_daemon daemon;
    uv_timer_t drain_timer, status_timer, forward_timer;
    struct model_seal_key seal_key;
    struct store *store;
    struct routing *routing;
    struct report *report;
    struct certs *certs;
    struct hosts *hosts;
    struct proxy *proxy;
    struct api *api;
    struct handover *handover; /* while a new binary is starting */
    char *address, *api_address, *api_token;
    int api_fd;
    int successor;                        /* the id of the new binary's process, or 0 */
    unsigned n_draining;                  /* of the proxy, the API and forward_timer */
    bool upgrade_pending, reopen_pending; /* These signals wait for a process that is starting. */
};

static const char *or_null(const char *s)
{
    return s && *s ? s : NULL;
}

static void on_drained(void *ctx)
{
    struct vulcand *v = ctx;

    if (--v->n_draining == 0)
        uv_stop(&v->daemon.loop);
}

static void drain(struct vulcand *v, bool has_successor)
{
    handover_close(take_ptr(&v->handover));
    v->n_draining += v->api ? 2 : 1;
    if (v->api)
        api_stop(take_ptr(&v->api), on_drained, v);
    if (v->api_fd >= 0)
        close(take_fd(&v->api_fd));
    proxy_drain(v->proxy, has_successor, on_drained, v);
}

static void on_drain_timeout(uv_timer_t *timer)
{
    proxy_abort(((struct vulcand *)timer->data)->proxy);
}

/* A second signal ends the requests that the first has let go on. */
static void stop(struct vulcand *v)
{
    if (v->state == STOPPING) {
        proxy_abort(v->proxy);
        return;
    }
    /* The original is upgraded by SIGUSR2 and then SIGTERM, so the new process must go on. */
    if (v->successor && kill(v->successor, 0) == 0)
        log_warn("vulcand", "this process stops, but the new binary goes on",
                 LOG_I64("pid", v->successor));
    if (v->upgrade_pending)
        log_warn("vulcand", "the postponed reload is dropped, because this process stops");
    if (v->state != HANDED_OVER) {
        notify_tell(NOTIFY_STOPPING);
        drain(v, v->handover || (v->state == LOADING && getenv("VULCAND_FILES_KEY")));
    }
    v->state = STOPPING;
    if (v->conf.drain_timeout_ns)
        uv_timer_start(&v->drain_timer, on_drain_timeout, v->conf.drain_timeout_ns / NS_PER_MS, 0);
}

/* A process that was starting may have read its files before these signals came. So they go to the
 * one that serves now, which may be this one. */
static void send_pending(struct vulcand *v)
{
    const pid_t pid = v->successor ?: getpid();

    if ((v->reopen_pending && kill(pid, SIGHUP) < 0) ||
        (v->upgrade_pending && kill(pid, SIGUSR2) < 0))
        log_error("vulcand", "a signal cannot be passed on", LOG_STR("error", err_text(-errno)));
    v->upgrade_pending = v->reopen_pending = false;
}

static bool forward(struct vulcand *v, int number)
{
    return uv_is_active((uv_handle_t *)&v->forward_timer) && kill(v->successor, number) == 0;
}

static void on_forward_timeout(uv_timer_t *timer)
{
    on_drained(timer->data);
}

static void on_handed_over(void *ctx, int pid)
{
    struct vulcand *v = ctx;

    v->handover = NULL;
    v->successor = pid;
    if (pid == 0) {
        log_error("vulcand", "the new binary has ended without serving, so this one goes on");
        send_pending(v);
        return;
    }
    cleanup_free char *message = xasprintf("MAINPID=%d", pid);

    log_info("vulcand", "the new binary serves", LOG_I64("pid", pid));
    notify_problem(NULL); /* The successor would never clear a problem of this process. */
    notify_tell(message);
    v->state = HANDED_OVER;
    send_pending(v);
    v->n_draining++;
    uv_timer_start(&v->forward_timer, on_forward_timeout, FORWARD_MS, 0);
    drain(v, true);
}

static void on_upgrade(void *ctx, int number)
{
    struct vulcand *v = ctx;
    const struct proxy_socket api = {"tcp", v->api_address, v->api_fd};
    struct err e;
    int r;

    if (forward(v, number))
        return;
    if (v->state == LOADING || v->handover) {
        log_warn("vulcand", "the reload is postponed, because a process is still starting",
                 LOG_I64("pid", v->successor ?: getpid()));
        v->upgrade_pending = true;
        return;
    }
    if (v->state != SERVING)
        r = err_say(&e, -EBUSY, "this process is ending");
    else if (v->conf.engine == CONF_MEMNG)
        r = err_say(&e, -ENOTSUP, "with -engine memng it would have no configuration");
    else
        r = handover_start(&v->daemon.loop, v->argv, v->proxy, &api, on_handed_over, v,
                           &v->handover, &e);
    if (r < 0)
        log_error("vulcand", "no new binary is started", LOG_STR("error", e.msg));
    else
        v->successor = handover_pid(v->handover);
}

static void on_stop(void *ctx, int number)
{
    stop(ctx);
}

static void on_reload(void *ctx, int number)
{
    struct vulcand *v = ctx;

    report_reopen(v->report);
    v->reopen_pending = v->handover != NULL;
    (void)forward(v, number);
}

static void on_child(void *ctx, int number)
{
    while (waitpid(-1, NULL, WNOHANG) > 0)
        continue;
}

static void on_listener(void *ctx, const char *id, const struct model_object *o)
{
    proxy_set_listener(((struct vulcand *)ctx)->proxy, id, o ? &o->listener : NULL);
}

static void on_host(void *ctx, const char *name, const struct model_object *o)
{
    hosts_changed(((struct vulcand *)ctx)->hosts, name, o);
}

static void on_upstream_retired(void *ctx, struct upstream *u)
{
    proxy_retire_upstream(u);
}

static bool count_connections(void *ctx, size_t index, struct report_connections *ret)
{
    return proxy_connections_at(((struct vulcand *)ctx)->proxy, index, ret);
}

static int64_t earliest_expiry_s(void *ctx)
{
    return certs_earliest_expiry_s(((struct vulcand *)ctx)->certs);
}

static int open_default_listener(struct vulcand *v, struct err *e)
{
    if (!proxy_has_offer(v->proxy, v->address)) {
        int fd = socket_listen_at(v->address, e);

        if (fd < 0)
            return fd;
        proxy_offer_socket(v->proxy, &(struct proxy_socket){"tcp", v->address, fd});
    }
    proxy_set_listener(v->proxy, "DefaultListener",
                       &(struct model_listener){.address = v->address, .scope = ""});
    return 0;
}

/* The socket may be inherited, or bound by a name or to port 0, so only it knows its address. */
static int bind_api(struct vulcand *v, struct err *e)
{
    struct destination *api = &v->conf.destinations.api;
    union socket_address address = {0};

    if (v->api_fd < 0 && (v->api_fd = socket_listen_at(v->api_address, e)) < 0)
        return v->api_fd;
    if (getsockname(v->api_fd, &address.any, &(socklen_t){sizeof address}) < 0)
        return err_set(e, -errno, "read the address of the API");
    api->port = socket_address_split(&address, &api->ip);
    if (!v->api_token && !ip_is_loopback(&api->ip))
        log_warn("vulcand",
                 "without -apiTokenFile, the API gives other machines only its status and metrics",
                 LOG_STR("api", v->api_address));
    return 0;
}

static int open_api(struct vulcand *v, struct err *e)
{
    const struct api_conf conf = {.fd = v->api_fd,
                                  .on_loopback = ip_is_loopback(&v->conf.destinations.api.ip),
                                  .trusts_local = v->conf.api_trust_local,
                                  .token = v->api_token,
                                  .store = v->store,
                                  .routing = v->routing,
                                  .report = v->report};

    return api_new(&v->daemon.loop, &conf, &v->api, e);
}

/* No listener is open before the configuration is there, so no request is answered without it. */
static int begin_serving(struct vulcand *v, struct err *e)
{
    cleanup_free char *pid = xasprintf("%d", getpid());
    int r = handover_check(v->proxy, e);

    if (r == 0 && v->conf.default_listener)
        r = open_default_listener(v, e);
    if (r == 0 && !v->api)
        r = open_api(v, e);
    if (r < 0)
        return r;
    proxy_start(v->proxy);
    api_set_ready(v->api);
    v->state = SERVING;
    if (or_null(v->conf.pid_path) &&
        (r = file_write(AT_FDCWD, v->conf.pid_path, slice_str(pid), 0644)) < 0)
        log_warn("vulcand", "-pidPath cannot be written", LOG_STR("error", err_text(r)));
    if (!handover_report_ready())
        notify_tell(NOTIFY_READY);
    log_info("vulcand", "serving", LOG_STR("api", v->api_address));
    send_pending(v);
    return 0;
}

static void on_key(void *ctx, struct slice key, const struct slice *value)
{
    struct vulcand *v = ctx;

    if (value)
        routing_put(v->routing, key, *value);
    else
        routing_delete(v->routing, key);
}

/* Returns NULL if all hosts can be served. */
static const char *hosts_warning(const struct vulcand *v)
{
    if (routing_has_bad_hosts(v->routing))
        return "warning: a host cannot be unsealed or is invalid";
    const int64_t expiry_s = certs_earliest_expiry_s(v->certs);
    const int64_t now_s = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S);
    return expiry_s && expiry_s < now_s ? "warning: a host's certificate has expired" : NULL;
}

/* The line is repeated, because systemd ignores a new binary until the old one has named it, and
 * because the store uses the line while etcd is unreachable. */
static void show_bad_hosts(uv_timer_t *timer)
{
    const struct vulcand *v = timer->data;

    if (v->state != SERVING || !store_is_current(v->store))
        return;
    const char *warning = hosts_warning(v);
    notify_problem(warning);
    if (warning) {
        cleanup_free char *line = xasprintf("STATUS=%s", warning);
        (void)notify_send(line);
    }
}

static void on_batch(void *ctx)
{
    struct vulcand *v = ctx;
    struct err e;

    routing_commit(v->routing);
    if (!uv_is_active((uv_handle_t *)&v->status_timer))
        uv_timer_start(&v->status_timer, show_bad_hosts, 0, REPEAT_MS);
    if (v->state == LOADING && begin_serving(v, &e) < 0) {
        log_fatal("vulcand", "cannot start", LOG_STR("error", e.msg));
        v->exit_code = EXIT_FAILURE;
        stop(v);
    }
}

static int open_store(struct vulcand *v, struct err *e)
{
    static const char *const local[] = {"http://127.0.0.1:2379", NULL};
    const struct conf *c = &v->conf;
    const struct store_conf conf = {
        .engine = c->engine == CONF_MEMNG    ? STORE_MEMORY
                  : c->etcd_api_version == 2 ? STORE_ETCD_V2
                                             : STORE_ETCD_V3,
        .etcd = {.endpoints = c->etcd ? (const char *const *)c->etcd : local,
                 .user = or_null(c->etcd_username),
                 .password = or_null(c->etcd_password),
                 .cacert = or_null(c->etcd_ca_file),
                 .cert = or_null(c->etcd_cert_file),
                 .key = or_null(c->etcd_key_file),
                 .tls = c->etcd_enable_tls || c->etcd_insecure_skip_verify,
                 .insecure_skip_tls_verify = c->etcd_insecure_skip_verify},
        .prefix = c->etcd_key,
        .seal_key = or_null(c->seal_key) ? &v->seal_key : NULL,
        .on_key = on_key,
        .on_batch = on_batch,
        .ctx = v,
    };
    int r = conf.seal_key ? model_seal_key_parse(c->seal_key, &v->seal_key, e) : 0;

    return r < 0 ? r : store_new(&v->daemon.loop, &conf, &v->store, e);
}

static int open_modules(struct vulcand *v, struct err *e)
{
    struct conf *c = &v->conf;
    int r = c->api_token_file ? api_token_read(c->api_token_file, &v->api_token, e) : 0;

    r = r ?: open_store(v, e);
    if (r == 0)
        r = hosts_new(&v->daemon.loop, v->certs,
                      &(struct issuer_conf){or_null(c->vault_addr), or_null(c->vault_ca_file),
                                            or_null(c->vault_token_file), or_null(c->vault_role_id),
                                            or_null(c->vault_secret_id_file),
                                            or_null(c->vault_cache_dir)},
                      &v->hosts, e);
    if (r == 0)
        r = routing_new(
            &(struct routing_options){.aliases = or_null(c->aliases),
                                      .seal_key = store_seal_key(v->store),
                                      .hooks = {v, on_listener, on_host, on_upstream_retired}},
            &v->routing, e);
    if (r == 0)
        r = report_new(&v->daemon.loop, v->routing,
                       &(struct report_options){.access_log = or_null(c->access_log),
                                                .statsd_addr = or_null(c->statsd_addr),
                                                .statsd_prefix = or_null(c->statsd_prefix),
                                                .connections = count_connections,
                                                .earliest_expiry_s = earliest_expiry_s,
                                                .ctx = v},
                       &v->report, e);
    if (r < 0)
        return r;
    r = proxy_new(&v->daemon.loop, &c->proxy, v->routing, v->certs, &v->proxy);
    if (r < 0)
        return err_set(e, r, "start the proxy");
    health_start(v->proxy);
    r = handover_inherit(v->proxy, v->api_address, &v->api_fd, e);
    const bool is_inherited = v->api_fd >= 0;

    r = r ?: bind_api(v, e);
    /* The old process goes on serving an inherited socket until this one is ready. */
    return r < 0 || is_inherited ? r : open_api(v, e);
}

static void close_modules(struct vulcand *v)
{
    io_daemon_release_signals(&v->daemon);
    uv_close((uv_handle_t *)&v->drain_timer, NULL);
    uv_close((uv_handle_t *)&v->status_timer, NULL);
    uv_close((uv_handle_t *)&v->forward_timer, NULL);
    hosts_close(v->hosts);
    report_close(v->report);
    if (v->proxy) {
        health_stop(v->proxy);
        proxy_close(v->proxy);
    }
    if (v->routing)
        routing_free(v->routing);
    store_close(v->store);
    uv_run(&v->daemon.loop, UV_RUN_DEFAULT);
    io_daemon_deinit(&v->daemon);
    proxy_free(v->proxy);
    certs_free(v->certs);
    free(v->api_token);
    free(v->address);
    free(v->api_address);
}

static int run(struct vulcand *v)
{
    const struct conf *c = &v->conf;
    struct err e;

    if (io_daemon_init(&v->daemon, v, &e) < 0) {
        log_fatal("vulcand", "cannot start", LOG_STR("error", e.msg));
        return EXIT_FAILURE;
    }
    io_daemon_on_stop(&v->daemon, on_stop);
    io_daemon_on_signal(&v->daemon, SIGHUP, on_reload);
    io_daemon_on_signal(&v->daemon, SIGUSR2, on_upgrade);
    io_daemon_on_signal(&v->daemon, SIGCHLD, on_child);
    uv_timer_init(&v->daemon.loop, &v->drain_timer);
    uv_timer_init(&v->daemon.loop, &v->status_timer);
    uv_timer_init(&v->daemon.loop, &v->forward_timer);
    v->drain_timer.data = v->forward_timer.data = v->status_timer.data = v;
    v->address = xasprintf("%s:%" PRIu64, c->interface, c->port);
    v->api_address = xasprintf("%s:%" PRIu64, c->api_interface, c->api_port);
    v->certs = certs_new();
    if (open_modules(v, &e) < 0) {
        log_fatal("vulcand", "cannot start", LOG_STR("error", e.msg));
        v->exit_code = EXIT_FAILURE;
    } else {
        uv_run(&v->daemon.loop, UV_RUN_DEFAULT);
    }
    close_modules(v);
    return v->exit_code;
}

int main(int argc, char **argv)
{
    static struct vulcand v = {.api_fd = -1};
    const struct conf *c = &v.conf;
    struct err e;
    int code = EXIT_SUCCESS;

    v.argv = argv;
    if (conf_parse(&v.conf, argc, argv, &e) < 0) {
        fprintf(stderr, "vulcand: %s\n", e.msg);
        code = 2;
    } else if (c->help) {
        conf_print_help(stdout);
    } else if (c->version) {
        printf("vulcand (stead %s)\n", STEAD_VERSION);
    } else {
        log_setup(conf_log_level(c),
                  c->log == CONF_JSON || c->log == CONF_LOGSTASH ? LOG_JSON : LOG_KV,
                  STDOUT_FILENO);
        if (c->log == CONF_SYSLOG)
            log_syslog_open("vulcand", "MAIL", &e);
        conf_warn(c);
        code = run(&v);
        log_syslog_close();
    }
    conf_free(&v.conf);
    return code;
}
