#include "skydns/server.h"

#include "base/log.h"
#include "base/notify.h"
#include "base/process.h"
#include "base/sandbox.h"
#include "base/version.h"
#include "skydns/zone/scratch.h"

/* The timeout of etcd requests for the initial configuration, leases and hidden keys. A stop may
 * have to wait this long. */
#define ETCD_TIMEOUT_NS NS_PER_S
#define LOGGED_KEY_MAX  512

/* systemd shows one line, so a backend's problem goes before a warning about the configuration. */
static void show_status(const struct server *s)
{
    const char *shown = NULL;

    for (size_t i = 0; i < BACKENDS && !shown; i++)
        shown = s->states[i] && *s->states[i] ? s->states[i] : NULL;
    notify_problem(shown ?: s->config_warning);
}

/* Records why the newest settings are not in effect, or with NULL that they are. */
static void report_config(struct server *s, const char *why)
{
    free(s->config_warning);
    s->config_warning =
        why ? xasprintf("warning: cannot apply the flags and %s: %s", s->config_key, why) : NULL;
    show_status(s);
}

/* Records a backend's state. systemd is told of readiness only when all backends have reported, so
 * services that start later find their names unless a backend has failed. */
static void report(struct server *s, enum backend backend, const char *problem)
{
    bool all = true;

    free(s->states[backend]);
    s->states[backend] = xstrdup(problem ?: "");
    for (size_t i = 0; i < BACKENDS; i++)
        all &= s->states[i] != NULL;
    show_status(s);
    if (all && !s->told_ready)
        notify_tell(NOTIFY_READY);
    s->told_ready = all;
}

/*
 * Following etcd.
 */

static void log_ignored(struct slice key, const char *why)
{
    char text[LOGGED_KEY_MAX];

    snprintf(text, sizeof text, "%.*s", (int)MIN(key.n, sizeof text), (const char *)key.p);
    log_warn("etcd", "a key is ignored", LOG_STR("key", text), LOG_STR("error", why));
}

static void load_stubs(struct server *s)
{
    struct responder *r = &s->handler.responder;

    if (s->flags->stubzones && r->zone.keys)
        stubs_load(&r->stubs, &r->zone, dns_name_slice(&r->settings.stubs), log_ignored);
}

static int apply_config(struct server *s, struct slice config, struct err *e)
{
    const int r = server_configure(s, config, e);

    if (r == 0) {
        buf_clear(&s->config);
        buf_append(&s->config, config.p, config.n);
    }
    return r;
}

/* Returns whether the configuration in etcd, or its absence, is now in effect. */
static bool reconfigure(struct server *s)
{
    const struct key_tree *keys = s->cache ? prefix_cache_keys(s->cache) : NULL;
    const struct key_entry *config = keys ? key_tree_get(keys, slice_str(s->config_key)) : NULL;
    struct err e = {0};

    if (!keys)
        return false;
    if (apply_config(s, config ? key_entry_value(config) : SLICE_EMPTY, &e) < 0) {
        s->counters.invalid_values++;
        log_error("config", "the previous settings stay in use", LOG_STR("key", s->config_key),
                  LOG_STR("error", e.msg));
        report_config(s, e.msg);
        return false;
    }
    report_config(s, NULL);
    if (config)
        log_info("config", "the settings are applied", LOG_STR("key", s->config_key));
    s->handler.responder.provisional = false;
    return true;
}

/* Reads the files again, even if etcd has no usable configuration. */
static void reload(struct server *s)
{
    struct err e = {0};

    if (!reconfigure(s) && server_configure(s, buf_slice(&s->config), &e) < 0)
        log_error("config", "cannot reload", LOG_STR("error", e.msg));
    load_stubs(s);
}

static void check_value(void *ctx, const struct key_entry *entry)
{
    struct server *s = ctx;
    struct arena *arena = &s->handler.responder.arena;
    struct service service;
    struct err e __attribute__((uninitialized));

    arena_reset(arena);
    if (service_parse(arena, key_entry_value(entry), &service, &e) < 0) {
        s->counters.invalid_values++;
        log_ignored(key_entry_key(entry), e.msg);
    }
}

static void on_changes(void *ctx, const struct prefix_change *changes, size_t n, bool more)
{
    struct server *s = ctx;
    struct responder *r = &s->handler.responder;
    const struct key_tree *keys = prefix_cache_keys(s->cache);
    struct path storage;
    const struct slice stubs = zone_path(&r->zone, dns_name_slice(&r->settings.stubs), &storage);

    for (size_t i = 0; i < n; i++) {
        const struct key_entry *after = changes[i].after;
        const struct slice key = key_entry_key(after ?: changes[i].before);
        path_index_changed(&r->zone.index, keys, key);
        s->stubs_changed |= path_holds(stubs, key);
        if (slice_eq_str(key, s->config_key)) {
            s->config_changed = true;
        } else if (after) {
            check_value(s, after);
            leases_note(s->leases, after);
        }
    }
    if (more)
        return;
    r->zone.keys = keys;
    if (s->config_changed)
        reconfigure(s);
    if (s->config_changed || s->stubs_changed)
        load_stubs(s);
    s->config_changed = s->stubs_changed = false;
}

static void on_state(void *ctx, enum prefix_cache_state state, const struct err *why)
{
    struct server *s = ctx;

    if (state == PREFIX_CACHE_CURRENT)
        log_info("etcd", "following etcd", LOG_STR("prefix", s->directory),
                 LOG_STR("api", s->flags->etcd3 ? "v3" : "v2"),
                 LOG_U64("keys", prefix_cache_keys(s->cache)->n));
    else if (state == PREFIX_CACHE_STALE)
        log_warn("etcd", "cannot follow etcd; the last known records are served",
                 LOG_STR("error", why->msg));
    else
        log_warn("etcd", "cannot read etcd; the domain's names get SERVFAIL",
                 LOG_STR("api", s->flags->etcd3 ? "v3" : "v2 (-etcd3 selects v3)"),
                 LOG_STR("error", why->msg));
    if (state == PREFIX_CACHE_CURRENT && !s->flags->etcd3 && prefix_cache_keys(s->cache)->n == 0)
        log_warn("etcd", "there are no v2 keys yet; the v3 keys that etcdctl and announce write by "
                         "default need -etcd3");
    report(s, BACKEND_ETCD, why ? why->msg : NULL);
}

static uint32_t lifetime_s(void *ctx, const struct key_entry *entry)
{
    struct server *s = ctx;

    return leases_ttl_s(s->leases, entry, s->handler.now_s);
}

static enum zone_read read_hidden(void *ctx, struct slice path, uint64_t arrived_ns,
                                  const struct key_tree **ret)
{
    return hidden_get(((struct server *)ctx)->handler.hidden, path, arrived_ns, ret);
}

static void resume(void *ctx, struct list *waiter)
{
    handler_resume(&((struct server *)ctx)->handler, waiter);
}

/*
 * Following Kubernetes.
 */

static void on_kubernetes_state(void *ctx, const char *problem)
{
    struct server *s = ctx;
    const struct kube_table *services = &s->kube_tables[KUBE_SERVICES];

    if (!problem)
        log_info("kubernetes", "following Kubernetes", LOG_U64("services", services->objects.n),
                 LOG_U64("endpointslices", s->kube_tables[KUBE_SLICES].objects.n));
    else if (server_knows_kubernetes(s))
        log_warn("kubernetes", "cannot follow Kubernetes; the last known services are served",
                 LOG_STR("error", problem));
    else
        log_warn("kubernetes", "cannot read Kubernetes; names of services may get SERVFAIL",
                 LOG_STR("error", problem));
    s->counters.kubernetes_current = !problem;
    report(s, BACKEND_KUBERNETES, problem);
}

static void on_invalid_object(const char *kind, const char *why)
{
    log_warn("kubernetes", "an object is ignored", LOG_STR("kind", kind), LOG_STR("error", why));
}

static int connect_kubernetes(struct server *s, struct err *e)
{
    const struct flags *f = s->flags;
    const struct kube_reflector_conf conf = {.loop = &s->daemon.loop,
                                             .servers = f->kube_api,
                                             .ca_file = f->kube_ca_cert,
                                             .cert_file = f->kube_cert,
                                             .key_file = f->kube_key,
                                             .token_file = f->kube_token_file,
                                             .user_agent = user_agent_skydns,
                                             .on_state = on_kubernetes_state,
                                             .ctx = s};
    struct kube_collection collections[KUBE_KINDS];

    if (!flags_name_kubernetes(f)) {
        if (*f->kube_domain || *f->kube_ca_cert || *f->kube_token_file || *f->kube_cert ||
            *f->kube_key)
            return err_say(e, ERR_USAGE, "the other -kube flags need -kube-api");
        report(s, BACKEND_KUBERNETES, NULL);
        return 0;
    }
    for (enum kube_kind kind = 0; kind < KUBE_KINDS; kind++) {
        s->kube_feeds[kind] = (struct kube_feed){kind, &s->kube_tables[kind], on_invalid_object};
        collections[kind] = kube_feed_collection(&s->kube_feeds[kind]);
    }
    s->handler.responder.kube = s->kube_tables;
    s->counters.has_kubernetes = true;
    const int r = kube_reflector_new(&conf, collections, KUBE_KINDS, &s->kube, e);
    return r < 0 ? err_wrap(e, r, "kube-api") : 0;
}

/*
 * Starting and stopping.
 */

static const char *unless_empty(const char *text)
{
    return *text ? text : NULL;
}

/* The configuration key may name the addresses to serve on, so it is read before all other keys. If
 * it is valid but its address or DNSSEC key is unusable, the start fails, as it would with such
 * flags. */
static int configure_first(struct server *s, struct kv *kv, struct err *e)
{
    cleanup_free struct key_entry *config = NULL;
    struct settings unused;
    struct err why = {0};
    int r = kv_get(kv, slice_str(s->config_key), &config, &why);

    if (r == 0)
        r = settings_make(s->flags, key_entry_value(config), &(struct addresses){0}, &unused, &why);
    if (r < 0)
        log_warn("config", "starting with the flags alone", LOG_STR("key", s->config_key),
                 LOG_STR("error", why.msg));
    /* The configuration is applied again after the first list of keys, since it may change before
     * that. */
    s->config_changed = true;
    s->handler.responder.provisional = true;
    if (r != 0)
        return apply_config(s, SLICE_EMPTY, e);
    r = apply_config(s, key_entry_value(config), e);
    return r < 0 ? err_wrap(e, r, "with %s", s->config_key) : 0;
}

static int connect_etcd(struct server *s, struct err *e)
{
    const struct flags *f = s->flags;
    const struct client_conf client = {.endpoints = (const char *const *)f->machines,
                                       .dial_timeout_ns = ETCD_TIMEOUT_NS,
                                       .command_timeout_ns = ETCD_TIMEOUT_NS,
                                       .user = unless_empty(f->username),
                                       .password = unless_empty(f->password),
                                       .cacert = unless_empty(f->ca_cert),
                                       .cert = unless_empty(f->tls_cert),
                                       .key = unless_empty(f->tls_key)};
    cleanup_free char *file = *f->state_dir ? xasprintf("%s/etcd-copy", f->state_dir) : NULL;
    const struct prefix_cache_conf cache = {.prefix = slice_str(s->directory),
                                            .v2 = !f->etcd3,
                                            .file = file,
                                            .on_changes = on_changes,
                                            .on_state = on_state,
                                            .ctx = s};
    const struct hidden_conf hidden = {&s->daemon.loop, resume, check_value, s};
    struct client_conf patient = client;
    struct kv *kv = NULL;

    patient.dial_timeout_ns = patient.command_timeout_ns = 0;
    int r = kv_new(&client, f->etcd3 ? KV_V3 : KV_V2, &kv, e) ?: configure_first(s, kv, e);
    s->leases = leases_new(&s->daemon.loop, f->etcd3 ? take_ptr(&kv) : NULL);
    kv_free(kv);
    if (r == 0 && !f->etcd3)
        r = hidden_new(&hidden, &client, &s->handler.hidden, e);
    uv_update_time(&s->daemon.loop);
    return r ?: prefix_cache_new(&s->daemon.loop, &patient, &cache, &s->cache, e);
}

static int do_without_etcd(struct server *s, struct err *e)
{
    static const struct key_tree no_keys;

    s->handler.responder.zone.keys = &no_keys;
    s->handler.responder.zone.read_hidden = NULL;
    report(s, BACKEND_ETCD, NULL);
    return apply_config(s, SLICE_EMPTY, e);
}

static int start(struct server *s, struct err *e)
{
    const struct flags *f = s->flags;
    const struct slice prefix = slice_trim(slice_str(f->path_prefix), "/");
    const bool has_etcd = f->machines && f->machines[0];
    struct zone *zone = &s->handler.responder.zone;

    if (prefix.n == 0 || prefix.n > PATH_PREFIX_MAX)
        return err_say(e, ERR_USAGE, "path-prefix: expected 1 to %d bytes", PATH_PREFIX_MAX);
    if (!has_etcd && !flags_name_kubernetes(f))
        return err_say(e, ERR_USAGE, "machines: expected at least one endpoint");
    s->directory = xasprintf("/%.*s/", (int)prefix.n, (const char *)prefix.p);
    s->config_key = xasprintf("%sconfig", s->directory);
    zone->prefix = slice_of(s->directory, 1 + prefix.n);
    zone->v2 = !f->etcd3;
    zone->lifetime_s = lifetime_s;
    zone->read_hidden = f->etcd3 ? NULL : read_hidden;
    zone->ctx = s;
    if (*f->dot_addr || *f->dot_cert || *f->dot_key) {
        const struct tls_files files = {.cert = unless_empty(f->dot_cert),
                                        .key = unless_empty(f->dot_key),
                                        .no_client_certs = true,
                                        .dns = true};
        if (tls_server_context(&files, &s->sockets.tls, e) < 0)
            return err_wrap(e, ERR_CONFIG, "-dot-cert and -dot-key");
    }
    if (*f->nameservers_ca_cert && !flags_forward_over_tls(f))
        return err_say(e, ERR_USAGE, "-nameservers-ca-cert needs " TLS_SCHEME " in -nameservers");
    if (flags_forward_over_tls(f) &&
        forwarder_use_tls(s->handler.forwarder, unless_empty(f->nameservers_ca_cert), e) < 0)
        return err_wrap(e, ERR_CONFIG, "nameservers-ca-cert");
    const int r = connect_kubernetes(s, e) ?: server_start_monitor(s, e);
    return r ?: has_etcd ? connect_etcd(s, e) : do_without_etcd(s, e);
}

/* The loop ends once everything is closed. */
static void stop(void *ctx)
{
    struct server *s = ctx;

    s->stopping = true;
    handler_deinit(&s->handler);
    kube_reflector_close(take_ptr(&s->kube));
    udp_free(s->sockets.udp);
    tcp_close(s->sockets.tcp);
    prefix_cache_close(take_ptr(&s->cache));
    leases_close(s->leases);
    uv_close((uv_handle_t *)&s->resolv_conf_timer, NULL);
    if (s->http)
        io_server_stop(s->http, 0, NULL, NULL);
}

static void on_reload(void *ctx, int number)
{
    reload(ctx);
}

int server_run(const struct flags *flags, struct err *e)
{
    cleanup_free struct server *s = xcalloc(1, sizeof *s);

    process_raise_file_limit();
    sandbox_enter(
        &(struct sandbox_conf){.directory = flags->state_dir, .socket = flags->metrics_socket});
    int r = io_daemon_init(&s->daemon, s, e);
    if (r < 0)
        return r;
    s->flags = flags;
    buf_init(&s->config, SIZE_MAX);
    counters_init(&s->counters);
    uv_timer_init(&s->daemon.loop, &s->resolv_conf_timer);
    handler_init(&s->handler, &s->daemon.loop);
    s->handler.verbose = flags->verbose;
    s->sockets.udp = udp_new(&s->daemon.loop, &s->handler);
    s->sockets.tcp = tcp_new(&s->daemon.loop, &s->handler);
    io_daemon_catch_stop(&s->daemon);
    io_daemon_on_signal(&s->daemon, SIGHUP, on_reload);
    r = io_daemon_run(&s->daemon, start(s, e), stop);
    io_server_free(s->http);
    tls_context_free(s->sockets.tls);
    for (size_t i = 0; i < KUBE_KINDS; i++)
        kube_table_deinit(&s->kube_tables[i]);
    for (size_t i = 0; i < BACKENDS; i++)
        free(s->states[i]);
    free(s->config_warning);
    free(s->metrics_prefix);
    buf_deinit(&s->config);
    free(s->config_key);
    free(s->directory);
    return r;
}
