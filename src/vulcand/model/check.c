#include "vulcand/model/check.h"

#include <strings.h>

#include "base/clock.h"
#include "vulcand/expr/predicate.h"
#include "vulcand/expr/route.h"
#include "wire/http/http_url.h"

#define HEALTH_INTERVAL_NS     (5 * NS_PER_S)
#define HEALTH_TIMEOUT_NS      (2 * NS_PER_S)
#define HEALTH_HEALTHY         2
#define HEALTH_UNHEALTHY       3
#define HEALTH_INTERVAL_MIN_NS (10 * NS_PER_MS) /* Shorter intervals would flood the servers. */
#define HEALTH_THRESHOLD_MAX   1000             /* so that counters can be small */

/* If *text is one of the choices in any case, gives it that spelling and returns its index.
 * Otherwise returns -1. */
static int choose(const char **text, const char *const *choices)
{
    for (int i = 0; choices[i]; i++)
        if (strcasecmp(*text, choices[i]) == 0) {
            *text = choices[i];
            return i;
        }
    return -1;
}
#define CHOOSE(text, ...) choose(text, (const char *const[]){__VA_ARGS__, NULL})

static int read_proxy_protocol(const char **name, enum model_proxy_protocol *ret, struct err *e)
{
    if (strcasecmp(*name, "none") == 0)
        *name = "";
    int i = CHOOSE(name, "", "PROXY_V1", "PROXY_V2");

    if (i < 0)
        return err_set(e, ERR_MALFORMED,
                       "Unsupported Proxy Header '%s', must be `PROXY_V1`, `PROXY_V2` or `NONE`",
                       *name);
    *ret = (enum model_proxy_protocol)i;
    return 0;
}

int host_check(struct model_object *o, struct err *e)
{
    const struct model_host *h = &o->host;

    if (!o->id[0])
        return err_set(e, ERR_MALFORMED, "Hostname can not be empty");
    if (h->auto_cert.n)
        return err_set(e, ERR_MALFORMED, "AutoCert is not supported; use KeyPair or Vault");
    if (h->vault && !h->vault->path[0])
        return err_set(e, ERR_MALFORMED, "Vault needs a Path such as pki/issue/ROLE");
    /* Whoever can write a host must not be able to use vulcand's token for anything else. */
    if (h->vault && (!strstr(h->vault->path, "/issue/") || strstr(h->vault->path, "..") ||
                     !text_is_field_value(slice_str(h->vault->path))))
        return err_set(e, ERR_MALFORMED, "the Path of Vault must have the form MOUNT/issue/ROLE");
    return h->key_pair ? model_key_pair_check(h->key_pair, e) : 0;
}

int listener_check(struct model_object *o, struct err *e)
{
    struct model_listener *l = &o->listener;
    int protocol = CHOOSE(&l->protocol, "http", "https");
    int network = CHOOSE(&l->network, "tcp", "unix");

    l->https = protocol == 1;
    l->is_unix = network == 1;
    if (l->tls && tls_check(l->tls, &o->memory, e) < 0)
        return e->code;
    if (l->tls && (l->tls->ca_file[0] || l->tls->server_name[0]))
        return err_set(e, ERR_MALFORMED, "CAFile and ServerName are settings of backends");
    if (protocol < 0)
        return err_set(e, ERR_MALFORMED,
                       "unsupported protocol '%s', supported protocols are http and https",
                       l->protocol);
    if (l->scope[0] && route_check(l->scope, e) < 0)
        return err_wrap(e, ERR_MALFORMED, "Scope should be a valid route expression");
    if (!l->address[0])
        return err_set(e, ERR_MALFORMED, "supply a non empty address");
    if (network < 0)
        return err_set(e, ERR_MALFORMED,
                       "unsupported network '%s', supported networks are tcp and unix", l->network);
    if (!l->is_unix && !strchr(l->address, ':'))
        return err_set(e, ERR_MALFORMED, "the address '%s' has no port", l->address);
    return read_proxy_protocol(&l->proxy_protocol_name, &l->proxy_protocol, e);
}

int frontend_check(struct model_object *o, struct err *e)
{
    const struct model_frontend *f = &o->frontend;

    if (strcmp(f->type, "http") != 0)
        return err_set(e, ERR_MALFORMED, "Unsupported frontend type: %s", f->type);
    if (!o->id[0] || !f->backend_id[0])
        return err_set(e, ERR_MALFORMED, "supply valid  route, id, and backendId");
    if (route_check(f->route, e) < 0)
        return err_wrap(e, ERR_MALFORMED, "route should be a valid route expression: %.500s",
                        f->route);
    if (!f->stream && f->failover_predicate[0] &&
        predicate_check_failover(f->failover_predicate, e) < 0)
        return err_wrap(e, ERR_MALFORMED, "invalid failover predicate: %.500s",
                        f->failover_predicate);
    if (!text_is_field_value(slice_str(f->hostname)))
        return err_set(e, ERR_MALFORMED, "Hostname has a control character");
    return model_id_check(MODEL_BACKEND, slice_str(f->backend_id), e);
}

static int health_check_check(struct model_health_check *h, struct err *e)
{
    h->path = h->path[0] ? h->path : "/";
    h->interval.ns = h->interval.ns ?: HEALTH_INTERVAL_NS;
    h->timeout.ns = h->timeout.ns ?: HEALTH_TIMEOUT_NS;
    h->healthy_threshold = h->healthy_threshold ?: HEALTH_HEALTHY;
    h->unhealthy_threshold = h->unhealthy_threshold ?: HEALTH_UNHEALTHY;

    cleanup_free char *url = xasprintf("http://server%s", h->path);
    struct http_url parsed;

    if (h->path[0] != '/' || http_url_parse(url, &parsed) < 0)
        return err_set(e, ERR_MALFORMED, "HealthCheck.Path must be the path of a URL, such as /up");
    if (h->interval.ns < HEALTH_INTERVAL_MIN_NS)
        return err_set(e, ERR_MALFORMED, "HealthCheck.Interval must be at least 10ms");
    if (MIN(h->healthy_threshold, h->unhealthy_threshold) < 1 ||
        MAX(h->healthy_threshold, h->unhealthy_threshold) > HEALTH_THRESHOLD_MAX)
        return err_set(e, ERR_MALFORMED, "the thresholds of HealthCheck must be 1 to %d",
                       HEALTH_THRESHOLD_MAX);
    return 0;
}

int backend_check(struct model_object *o, struct err *e)
{
    struct model_backend *b = &o->backend;
    int protocol = CHOOSE(&b->protocol_name, "", "http1", "http2");
    int balance = CHOOSE(&b->balance_name, "", "round-robin", "least-connections");

    b->http2 = protocol == 2;
    b->least_connections = balance == 2;
    if (strcmp(b->type, "http") != 0)
        return err_set(e, ERR_MALFORMED, "Unsupported backend type %s", b->type);
    if (b->tls && tls_check(b->tls, &o->memory, e) < 0)
        return e->code;
    if (protocol < 0)
        return err_set(e, ERR_MALFORMED, "Protocol must be http1 or http2");
    if (balance < 0)
        return err_set(e, ERR_MALFORMED, "Balance must be round-robin or least-connections");
    if (b->sticky && !text_is_token(slice_str(b->sticky->cookie)))
        return err_set(e, ERR_MALFORMED, "Sticky.Cookie must be the name of a cookie");
    if (b->health_check && health_check_check(b->health_check, e) < 0)
        return e->code;
    return read_proxy_protocol(&b->proxy_protocol_name, &b->proxy_protocol, e);
}

/* The user, path, query and fragment of the URL are ignored, as in the original. */
int server_check(struct model_object *o, struct err *e)
{
    struct model_server *s = &o->server;
    size_t scheme_len = strcspn(s->url, ":");
    const char *scheme = block_copy(&o->memory, slice_of(s->url, scheme_len));
    int i = CHOOSE(&scheme, "http", "https", "ws", "wss");

    if (i < 0 || strncmp(s->url + scheme_len, "://", 3) != 0)
        return err_set(e, ERR_MALFORMED, "endpoint url '%s' is not valid",
                       strrchr(s->url, '@') ?: s->url); /* A password ends at the last @. */
    const char *start = s->url + scheme_len + 3, *end = start + strcspn(start, "/?#");
    const char *at = memrchr(start, '@', (size_t)(end - start));

    start = at ? at + 1 : start;
    s->https = i % 2;
    s->authority = block_copy(&o->memory, slice_of(start, (size_t)(end - start)));

    cleanup_free char *plain = xasprintf("%s://%s", s->https ? "https" : "http", s->authority);
    struct http_url url;

    if (http_url_parse(plain, &url) < 0)
        return err_set(e, ERR_MALFORMED, "endpoint url '%s' is not valid", at ? plain : s->url);
    s->host = block_copy(&o->memory, slice_str(url.host));
    s->port = url.port;
    return 0;
}
