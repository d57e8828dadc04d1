#include "vulcand/routing/routing.h"

#include "base/log.h"
#include "base/rng.h"
#include "vulcand/middleware/shared.h"
#include "vulcand/routing/live.h"
#include "wire/http/http_url.h"

static const struct histogram_bounds duration_bounds = {
    14, {0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 60}};

void settings_unref(struct settings *s)
{
    if (!s || --s->refs)
        return;
    predicate_free(s->failover);
    free(s->leads);
    upstream_retire(s->routing, s->auth_server);
    middleware_free(s->middleware);
    model_object_free(s->object);
    free(s);
}

static int settings_new(struct routing *r, const struct model_key *key, struct slice value,
                        struct settings **ret, struct err *e)
{
    struct model_object *object;
    struct err unread;
    int code = model_parse_stored(key, value, r->options.seal_key, &object, e ?: &unread);

    if (code < 0)
        return code;
    *ret = xmalloc(sizeof **ret);
    **ret = (struct settings){1, siphash13(r->env.seed, value), object, .routing = r};
    return 0;
}

int upstream_at(struct routing *r, bool tls, struct slice authority, struct upstream **ret,
                struct err *e)
{
    cleanup_free char *value =
        xasprintf("{\"URL\":\"%s://%.*s\"}", tls ? "https" : "http", SLICE_ARG(authority));
    struct settings *server;
    const int code =
        settings_new(r, &(struct model_key){MODEL_SERVER, authority}, slice_str(value), &server, e);

    if (code < 0)
        return code;
    *ret = upstream_alone(r, server);
    settings_unref(server);
    return 0;
}

/* The URL of a forwardauth gets an upstream of its own, so that its connections are checked and
 * pooled like those to any server. */
static int middleware_set(struct routing *r, const struct model_key *key, struct settings *s,
                          struct err *e)
{
    const struct model_middleware *m = s ? &s->object->middleware : NULL;
    struct http_url url;

    if (m && m->type == MODEL_FORWARDAUTH && http_url_parse(m->forwardauth.url, &url) == 0) {
        const int code = upstream_at(r, url.tls, url.authority, &s->auth_server, e);

        if (code < 0)
            return code;
        /* The server is in no backend, but its refusal must count as one from Kubernetes. */
        if (model_key_is_kube(key))
            s->auth_server->backend_id = MODEL_KUBE_PREFIX;
    }
    return live_middleware_set(r, key, s, e);
}

/* Hosts and listeners have no state here. They are kept for the hooks. */
static struct settings *plain_settings(struct routing *r, const struct model_key *key)
{
    return map_get(key->kind == MODEL_HOST ? &r->hosts : &r->listeners, key->id);
}

static int plain_set(struct routing *r, const struct model_key *key, struct settings *s,
                     struct err *e)
{
    const struct routing_hooks *hooks = &r->options.hooks;
    const bool is_host = key->kind == MODEL_HOST;
    struct map *map = is_host ? &r->hosts : &r->listeners;
    struct settings *old =
        s ? map_put(map, slice_str(s->object->id), settings_ref(s)) : map_remove(map, key->id);
    void (*hook)(void *, const char *, const struct model_object *) =
        is_host ? hooks->host_changed : hooks->listener_changed;

    if (hook)
        hook(hooks->ctx, (s ?: old)->object->id, s ? s->object : NULL);
    settings_unref(old);
    return 0;
}

static const struct {
    struct settings *(*get)(struct routing *r, const struct model_key *key);
    int (*set)(struct routing *r, const struct model_key *key, struct settings *s, struct err *e);
} kinds[MODEL_KINDS] = {
    [MODEL_HOST] = {plain_settings, plain_set},
    [MODEL_LISTENER] = {plain_settings, plain_set},
    [MODEL_FRONTEND] = {live_frontend_settings, live_frontend_set},
    [MODEL_MIDDLEWARE] = {live_middleware_settings, middleware_set},
    [MODEL_BACKEND] = {live_backend_settings, live_backend_set},
    [MODEL_SERVER] = {live_server_settings, live_server_set},
};

/* Installs a stand-in for an invalid middleware. It is an ordinary middleware, so that its key can
 * be put and deleted like any other. */
static void put_stand_in(struct routing *r, const struct model_key *key)
{
    const struct slice any = SLICE_LIT(
        "{\"Type\":\"connlimit\",\"Middleware\":{\"Connections\":1,\"Variable\":\"client.ip\"}}");
    struct settings *s = NULL;
    struct err e;

    if (settings_new(r, key, any, &s, &e) < 0)
        return;
    s->is_stand_in = true;
    s->digest = 0;
    (void)live_middleware_set(r, key, s, &e);
    settings_unref(s);
}

static void report_value(struct routing *r, struct slice name, enum model_kind kind,
                         const char *message, const char *why)
{
    cleanup_free char *text = xasprintf("%.*s", SLICE_ARG(name));

    r->totals.n_bad_values++;
    if (!r->options.is_quiet)
        log_at(kind == MODEL_HOST ? LOG_ERROR : LOG_WARN, "routing", message, LOG_STR("key", text),
               LOG_STR("error", why));
}

static void refuse_value(struct routing *r, struct slice name, const struct model_key *key,
                         struct slice value, const struct err *e)
{
    const struct settings *old = kinds[key->kind].get(r, key);
    const char *message = "bad value is ignored";
    const enum model_intent intent =
        key->kind == MODEL_MIDDLEWARE ? model_middleware_intent(value) : MODEL_MEANT_ORIGINAL;

    /* An access-control middleware does not fall back to its previous value, which may admit
     * clients that the new one was to shut out. */
    if (intent != MODEL_MEANT_GUARD && old && old != r->invalid_backend && !old->is_stand_in) {
        message = "bad value; the previous one stays in force";
    } else if (key->kind == MODEL_BACKEND) {
        /* The backend does not fall back to the defaults, which could use another protocol or trust
         * other servers. */
        message = "bad value; the backend responds with 503";
        live_backend_set(r, key, r->invalid_backend, NULL);
    } else if (key->kind == MODEL_MIDDLEWARE && (old || intent != MODEL_MEANT_ORIGINAL)) {
        /* The frontend fails closed, because the middleware may be a plugin that authenticates the
         * clients. */
        message = "bad or unknown middleware; its frontend responds with 503";
        put_stand_in(r, key);
    }
    cleanup_free char *reason = xasprintf("%s: %s", message, e->msg);

    refused_set(&r->refused, name, reason);
    report_value(r, name, key->kind, message, e->msg);
    if (key->kind == MODEL_HOST) {
        char *copy = memcpy(xmalloc(name.n), name.p, name.n);

        map_put(&r->bad_hosts, slice_of(copy, name.n), copy);
    }
}

void routing_put(struct routing *r, struct slice name, struct slice value)
{
    struct settings *s = NULL;
    struct model_key key;
    struct err e;

    if (!model_key_parse(name, &key))
        return;
    free(map_remove(&r->bad_hosts, name));
    refused_set(&r->refused, name, NULL);
    const struct settings *old = kinds[key.kind].get(r, &key);
    /* An unchanged value is ignored. Heartbeats put the same value again, which must not reset a
     * limit or close a connection. */
    if (old && old != r->invalid_backend && old->digest == siphash13(r->env.seed, value))
        return;
    if ((settings_new(r, &key, value, &s, &e) ?: kinds[key.kind].set(r, &key, s, &e)) < 0)
        refuse_value(r, name, &key, value, &e);
    else if (s->object->ignored)
        report_value(r, name, key.kind, "a bad part of the value is ignored", s->object->ignored);
    settings_unref(s);
}

static void delete_key(struct routing *r, const struct model_key *key)
{
    /* A reference is held during the deletion, because the key may point into the settings. */
    struct settings *old = kinds[key->kind].get(r, key);

    if (!old)
        return;
    settings_ref(old);
    kinds[key->kind].set(r, key, NULL, NULL);
    settings_unref(old);
}

void routing_delete(struct routing *r, struct slice name)
{
    struct model_key key;

    free(map_remove(&r->bad_hosts, name));
    refused_set(&r->refused, name, NULL);
    if (model_key_parse(name, &key))
        delete_key(r, &key);
}

void routing_commit(struct routing *r)
{
    list_for_each (it, &r->changed) {
        const struct live_frontend *f = container_of(it, struct live_frontend, changed);
        if (!f->backend->has_existed && !r->options.is_quiet)
            log_warn("routing", "frontend is not served until its backend exists",
                     LOG_STR("frontend", f->id), LOG_STR("backend", f->backend->id));
        list_del(it);
    }
}

bool routing_has_passthrough(const struct routing *r)
{
    return !router_is_empty(r->routers[MODEL_TLS]);
}

bool routing_has_key_pairs(const struct routing *r)
{
    map_for_each (it, &r->hosts) {
        if (!model_id_is_kube(it->key) &&
            ((const struct settings *)it->value)->object->host.key_pair)
            return true;
    }
    return false;
}

bool routing_has_bad_hosts(const struct routing *r)
{
    return map_count(&r->bad_hosts) > 0;
}

static void parse_aliases(struct routing *r)
{
    char *rest = r->alias_text = xstrdup(r->options.aliases ?: "");

    for (char *item; (item = strsep(&rest, ","));) {
        char *equals = strchr(item, '=');
        if (!equals || equals == item || strchr(equals + 1, '=')) {
            if (*item && !r->options.is_quiet)
                log_warn("routing", "alias is not OLD=NEW and is ignored", LOG_STR("alias", item));
            continue;
        }
        *equals = 0;
        r->aliases = xrealloc(r->aliases, (r->n_aliases + 1) * sizeof *r->aliases);
        r->aliases[r->n_aliases++] = (struct alias){item, equals + 1};
    }
}

static int parse_trusted_proxies(struct routing *r, struct err *e)
{
    for (struct slice rest = slice_str(r->options.trusted_proxies); rest.n;) {
        const struct slice item = request_cut_item(&rest, ',');

        if (networks_add(&r->trusted_proxies, item) < 0)
            return err_say(
                e, ERR_USAGE,
                "-trustedProxies: '%.*s' is not an address or a network such as 10.0.0.0/8",
                SLICE_ARG(item));
    }
    networks_sort(&r->trusted_proxies);
    return 0;
}

int routing_new(const struct routing_options *options, struct routing **ret, struct err *e)
{
    struct routing *r = xcalloc(1, sizeof *r);
    struct map *maps[] = {&r->frontends, &r->backends,  &r->servers,    &r->hosts,
                          &r->listeners, &r->bad_hosts, &r->refused.map};
    struct rng rng;

    r->options = *options;
    rng_seed_os(&rng);
    for (size_t i = 0; i < ARRAY_LEN(r->env.seed); i++)
        r->env.seed[i] = options->sibling ? options->sibling->env.seed[i] : rng_u64(&rng);
    r->env.shared = shared_ref(options->sibling ? options->sibling->env.shared : NULL);
    for (size_t i = 0; i < ARRAY_LEN(maps); i++)
        map_init(maps[i], r->env.seed);
    for (size_t i = 0; i < ARRAY_LEN(r->routers); i++)
        r->routers[i] = router_new(r->env.seed);
    list_init(&r->changed);
    histogram_init(&r->totals.duration, &duration_bounds);
    parse_aliases(r);
    const struct model_key key = {MODEL_BACKEND, SLICE_LIT("default")};
    const struct slice defaults = SLICE_LIT("{\"Type\":\"http\"}");
    int code = settings_new(r, &key, defaults, &r->default_backend, e);

    code = code ?: settings_new(r, &key, defaults, &r->invalid_backend, e);
    code = code ?: parse_trusted_proxies(r, e);
    if (code < 0)
        routing_free(r);
    else
        *ret = r;
    return code;
}

/* Calls a function for each value of a map. The function may remove that value, but no other. */
static void each_value(struct routing *r, struct map *map, void (*call)(struct routing *, void *))
{
    cleanup_free void **values = xcalloc(map_count(map) + 1, sizeof *values);
    size_t n = 0;

    map_for_each (it, map)
        values[n++] = it->value;
    for (size_t i = 0; i < n; i++)
        call(r, values[i]);
    map_deinit(map);
}

static void drop_frontend(struct routing *r, void *value)
{
    struct live_frontend *f = value;

    f->refs++;
    while (f->chain)
        delete_key(r,
                   &(struct model_key){MODEL_MIDDLEWARE, slice_str(f->chain->items[0]->object->id),
                                       slice_str(f->id)});
    delete_key(r, &(struct model_key){MODEL_FRONTEND, slice_str(f->id)});
    live_frontend_unref(f);
}

static void drop_server(struct routing *r, void *value)
{
    const struct live_server *s = value;

    delete_key(r, &(struct model_key){MODEL_SERVER, slice_str(s->settings->object->id),
                                      slice_str(s->backend->id)});
}

static void drop_backend(struct routing *r, void *value)
{
    delete_key(r,
               &(struct model_key){MODEL_BACKEND, slice_str(((struct live_backend *)value)->id)});
}

static void drop_settings(struct routing *r, void *value)
{
    settings_unref(value);
}

void routing_free(struct routing *r)
{
    if (!r)
        return;
    assert(r->totals.n_active == 0);
    each_value(r, &r->frontends, drop_frontend);
    each_value(r, &r->servers, drop_server);
    each_value(r, &r->backends, drop_backend);
    each_value(r, &r->hosts, drop_settings);
    each_value(r, &r->listeners, drop_settings);
    map_for_each (it, &r->bad_hosts)
        free(it->value);
    map_deinit(&r->bad_hosts);
    refused_deinit(&r->refused);
    settings_unref(r->default_backend);
    settings_unref(r->invalid_backend);
    for (size_t i = 0; i < ARRAY_LEN(r->routers); i++)
        router_free(r->routers[i]);
    networks_deinit(&r->trusted_proxies);
    shared_unref(r->env.shared);
    free(r->aliases);
    free(r->alias_text);
    free(r);
}
