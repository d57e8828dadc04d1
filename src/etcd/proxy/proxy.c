#include "etcd/proxy/proxy.h"

#include <unistd.h>

#include "base/log.h"
#include "etcd/proxy/namespace.h"

#define RETRY_MS 100
#define WAIT_MS  10000 /* for a member: enough to pass over several that are silent */
#define SCOUT_MS 1000
/* Looks in a row that find a member without a leader, before it is left: more than an election. */
#define LEADERLESS_MAX 3
#define SCRATCH_BYTES  (4 * (size_t)LIMIT_RESPONSE_BYTES) /* the largest answer, decoded */

static const char *const passed_on[] = {"token", "authorization", "hasleader",
                                        "client-api-version"};

/* --- errands --- */

static void run_errands(struct proxy *p)
{
    struct list due = LIST_INIT(due);
    uint64_t now_ms = uv_now(p->conf.link.loop);

    list_splice_tail(&due, &p->errands);
    while (!list_empty(&due)) { /* giving one up may take others back */
        struct errand *x = list_first(&due, struct errand, node);
        list_del(&x->node);
        if (x->go(x))
            continue;
        if (now_ms - x->since_ms >= WAIT_MS && !grpc_link_client(p->link))
            x->give_up(x, p->why);
        else
            list_add_tail(&p->errands, &x->node);
    }
    if (list_empty(&p->errands))
        uv_timer_stop(&p->retry);
}

static void on_retry(uv_timer_t *t)
{
    run_errands(t->data);
}

void proxy_errand_later(struct proxy *p, struct errand *x)
{
    x->since_ms = uv_now(p->conf.link.loop);
    list_add_tail(&p->errands, &x->node);
    if (!uv_is_active((uv_handle_t *)&p->retry))
        uv_timer_start(&p->retry, on_retry, RETRY_MS, RETRY_MS);
}

void proxy_errand(struct proxy *p, struct errand *x)
{
    if (!x->go(x))
        proxy_errand_later(p, x);
}

/* --- calls --- */

void proxy_credentials(const struct grpc_call *c, struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(passed_on); i++) {
        buf_append_slice(out, grpc_call_metadata(c, passed_on[i]));
        buf_append_byte(out, '\n'); /* no value of HTTP/2 holds one */
    }
}

struct grpc_client_call *proxy_open(struct grpc_link *link, const char *path,
                                    struct slice credentials, struct slice timeout,
                                    const struct grpc_client_handler *handler, void *user)
{
    struct grpc_client *client = grpc_link_client(link);
    struct http_header fields[ARRAY_LEN(passed_on) + 1] = {{SLICE_LIT("grpc-timeout"), timeout}};
    size_t n = timeout.n > 0;

    for (size_t i = 0; i < ARRAY_LEN(passed_on) && credentials.n; i++) {
        const uint8_t *end = memchr(credentials.p, '\n', credentials.n);
        struct slice value = slice_of(credentials.p, (size_t)(end - credentials.p));
        if (value.n)
            fields[n++] = (struct http_header){slice_str(passed_on[i]), value};
        credentials = slice_skip(credentials, value.n + 1);
    }
    return client ? grpc_client_open(client, path, 0, 0, fields, n, handler, user) : NULL;
}

int proxy_enter(struct proxy *p, const ProtobufCMessageDescriptor *type, struct slice raw,
                ProtobufCMessage **ret)
{
    arena_reset(&p->scratch);
    *ret = pb_unpack(type, &p->scratch, raw);
    if (!*ret)
        return ERR_MALFORMED;
    return p->conf.prefix.n ? namespace_enter(p->conf.prefix, *ret, &p->scratch) : 0;
}

ProtobufCMessage *proxy_leave(struct proxy *p, const ProtobufCMessageDescriptor *type,
                              struct slice raw)
{
    arena_reset(&p->scratch);
    ProtobufCMessage *m = pb_unpack(type, &p->scratch, raw);

    if (m && p->conf.prefix.n)
        namespace_leave(p->conf.prefix, m);
    return m;
}

bool proxy_lost(int status, struct slice text)
{
    return status == GRPC_UNAVAILABLE && (!slice_starts(text, SLICE_LIT("etcdserver: ")) ||
                                          slice_eq_str(text, err_text(ERR_STOPPED)));
}

/* --- which member --- */

static void scout_message(struct grpc_client_call *c, struct slice raw)
{
}

static void scout_status(struct grpc_client_call *c, int status, struct slice text,
                         const struct http_header *trailers, size_t n)
{
    struct proxy *p = grpc_client_call_user(c);

    p->scout = NULL;
    p->leaderless = slice_eq_str(text, err_text(ERR_NO_LEADER)) ? p->leaderless + 1 : 0;
    if (p->leaderless >= LEADERLESS_MAX)
        grpc_link_move(p->link, "the member has no leader");
}

/* A member that is cut off from the others still answers pings, but serves nobody. */
static void on_scout_timer(uv_timer_t *t)
{
    static const struct grpc_client_handler handler = {.on_message = scout_message,
                                                       .on_status = scout_status};
    const struct http_header insist = {SLICE_LIT("hasleader"), SLICE_LIT("true")};
    struct proxy *p = t->data;
    struct grpc_client *client = grpc_link_client(p->link);

    if (p->scout)
        p->leaderless = 0;
    else if (client)
        p->scout = grpc_client_open(client, PROXY_WATCH_PATH, 0, 0, &insist, 1, &handler, p);
}

static void on_change(void *ctx, const struct grpc_endpoint *at, const char *why)
{
    struct proxy *p = ctx;
    cleanup_free char *address =
        at->path[0] ? xstrdup(at->path) : xasprintf("%s:%u", at->host, at->port);
    bool *complained = &p->complained[at - p->conf.link.endpoints];

    if (why && !*complained)
        log_warn("grpcproxy", "a member is lost or cannot be reached", LOG_STR("endpoint", address),
                 LOG_STR("error", why));
    *complained = why != NULL;
    if (why) {
        snprintf(p->why, sizeof p->why, PROXY_NAME "no member can be reached; %s: %s", address,
                 why);
        return;
    }
    log_info("grpcproxy", "connected to a member", LOG_STR("endpoint", address));
    p->connections++;
    p->leaderless = 0;
    run_errands(p);
}

/* --- life --- */

struct proxy *proxy_new(const struct proxy_conf *conf)
{
    struct proxy *p = xcalloc(1, sizeof *p);

    p->conf = *conf;
    p->conf.link.on_change = on_change;
    p->conf.link.ctx = p;
    proxy_sync_add(p);
    p->link = grpc_link_new(&p->conf.link);
    p->complained = xcalloc(p->conf.link.nendpoints, sizeof *p->complained);
    snprintf(p->why, sizeof p->why, PROXY_NAME "no member has been reached yet");
    gethostname(p->host_name, sizeof p->host_name - 1);
    arena_init(&p->scratch, SCRATCH_BYTES);
    list_init(&p->errands);
    uv_timer_init(conf->link.loop, &p->retry);
    uv_timer_init(conf->link.loop, &p->scout_timer);
    p->retry.data = p->scout_timer.data = p;
    if (p->conf.link.nendpoints > 1)
        uv_timer_start(&p->scout_timer, on_scout_timer, SCOUT_MS, SCOUT_MS);
    p->methods = grpc_methods_new(p);
    proxy_relay_add(p);
    proxy_watch_add(p);
    proxy_roster_add(p);
    return p;
}

void proxy_stop(struct proxy *p)
{
    assert(list_empty(&p->errands));
    if (p->scout)
        grpc_client_cancel(take_ptr(&p->scout));
    proxy_roster_stop(p);
    proxy_sync_stop(p);
    grpc_link_close(take_ptr(&p->link));
    uv_close((uv_handle_t *)&p->retry, NULL);
    uv_close((uv_handle_t *)&p->scout_timer, NULL);
}

void proxy_free(struct proxy *p)
{
    if (!p)
        return;
    grpc_methods_free(p->methods);
    fanout_free(p->fanout);
    arena_deinit(&p->scratch);
    proxy_sync_free(p);
    free(p->complained);
    free(p->rows);
    free(p);
}
