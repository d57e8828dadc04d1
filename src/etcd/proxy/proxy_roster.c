/* What MemberList tells, so that clients that follow it stay with proxies: this one, or all that
 * have registered below --resolver-prefix. Keys and values there are upstream's. */
#include "base/clock.h"
#include "base/log.h"
#include "etcd/proxy/proxy.h"
#include "wire/json/json.h"
#include "wire/pb/pb.h"

#define TICK_MS     300             /* a third of the shortest lease */
#define PATIENCE_NS (10 * NS_PER_S) /* with one step */
#define PROXIES_MAX 1000            /* in one list */
#define VALUE_BYTES (1u << 16)

struct roster {
    struct proxy *proxy;
    char *first, *end, *key; /* the range of all registrations, and ours; within the namespace */
    struct arena arena;      /* holds value */
    struct slice value;
    uv_timer_t timer;
    enum { GRANT, PUT, RENEW } step;
    struct grpc_client_call *call; /* of that step */
    int64_t lease;
    uint64_t due_ms; /* of the next step */
    bool complained;
};

struct listing {
    struct proxy *proxy;
    struct grpc_client_call *upstream;
};

/* --- the list --- */

/* {"Addr": ..., "Metadata": "{\"name\": ...}"}; false: it is something else. */
static bool read_member(struct arena *a, struct slice value, Etcdserverpb__Member *ret)
{
    struct json *entry = NULL, *meta = NULL;

    if (value.n > VALUE_BYTES || json_parse(a, value, &entry, NULL) < 0)
        return false;
    struct slice address = json_get_str(entry, "Addr"), text = json_get_str(entry, "Metadata");
    struct slice name =
        text.n && json_parse(a, text, &meta, NULL) == 0 ? json_get_str(meta, "name") : SLICE_EMPTY;
    etcdserverpb__member__init(ret);
    ret->name = arena_dup(a, name.p, name.n);
    ret->clienturls = arena_alloc(a, sizeof *ret->clienturls);
    ret->n_clienturls = 1;
    return address.n && ret->name && ret->clienturls &&
           (*ret->clienturls = arena_dup(a, address.p, address.n));
}

/* found: NULL where there are no registrations. Without any, the proxy names itself. */
static void tell(struct proxy *p, struct grpc_call *c, const Etcdserverpb__RangeResponse *found)
{
    Etcdserverpb__MemberListResponse out = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    size_t n = found ? MIN(found->n_kvs, (size_t)PROXIES_MAX) : 0;
    cleanup_free Etcdserverpb__Member *members = xcalloc(n + 1, sizeof *members);
    cleanup_free Etcdserverpb__Member **list = xcalloc(n + 1, sizeof *list);
    char *url = (char *)(uintptr_t)p->conf.advertised;

    for (size_t i = 0; i < n; i++)
        if (read_member(&p->scratch, pb_slice(found->kvs[i]->value), &members[i]))
            list[out.n_members++] = &members[i];
    if (!out.n_members) {
        etcdserverpb__member__init(list[out.n_members++] = members);
        members->name = p->host_name;
        members->n_clienturls = 1;
        members->clienturls = &url;
    }
    out.header = &header;
    out.members = list;
    grpc_call_reply(c, &out.base);
}

static void on_list_cancel(struct grpc_call *c)
{
    struct listing *l = grpc_call_state(c);

    if (!l->upstream)
        return;
    grpc_client_cancel(take_ptr(&l->upstream));
    l->proxy->calls--;
}

static void on_found(struct grpc_client_call *upstream, struct slice raw)
{
    struct grpc_call *c = grpc_client_call_user(upstream);
    struct proxy *p = grpc_call_app(c);
    const void *found = proxy_leave(p, &etcdserverpb__range_response__descriptor, raw);

    on_list_cancel(c);
    tell(p, c, found);
}

static void on_not_found(struct grpc_client_call *upstream, int status, struct slice text,
                         const struct http_header *trailers, size_t n)
{
    struct grpc_call *c = grpc_client_call_user(upstream);

    on_list_cancel(c);
    tell(grpc_call_app(c), c, NULL);
}

static void on_list(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    static const struct grpc_client_handler handler = {.on_message = on_found,
                                                       .on_status = on_not_found};
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct listing *l = grpc_call_state(c);
    struct proxy *p = l->proxy = grpc_call_app(c);
    struct grpc_client *client = grpc_link_client(p->link);

    if (p->roster && client && p->calls < PROXY_CALLS_MAX) {
        q.key = PB_BYTES(slice_str(p->roster->first));
        q.range_end = PB_BYTES(slice_str(p->roster->end));
        q.limit = PROXIES_MAX;
        q.serializable = true;
        l->upstream = grpc_client_unary(client, "/etcdserverpb.KV/Range", 0, 0, NULL, 0, &q.base,
                                        &handler, c);
    }
    if (l->upstream)
        p->calls++;
    else
        tell(p, c, NULL);
}

/* --- our own registration --- */

static void on_step_answer(struct grpc_client_call *call, struct slice raw)
{
    struct roster *r = grpc_client_call_user(call);

    if (r->step == GRANT) {
        const Etcdserverpb__LeaseGrantResponse *m =
            (void *)proxy_leave(r->proxy, &etcdserverpb__lease_grant_response__descriptor, raw);
        r->lease = m ? m->id : 0;
    } else if (r->step == RENEW) {
        const Etcdserverpb__LeaseKeepAliveResponse *m = (void *)proxy_leave(
            r->proxy, &etcdserverpb__lease_keep_alive_response__descriptor, raw);
        r->lease = m && m->ttl > 0 ? r->lease : 0;
    }
}

static void on_step_status(struct grpc_client_call *call, int status, struct slice text,
                           const struct http_header *trailers, size_t n)
{
    struct roster *r = grpc_client_call_user(call);
    bool failed = status != GRPC_OK;

    r->call = NULL;
    r->due_ms = uv_now(r->timer.loop);
    if (failed && !r->complained) {
        cleanup_free char *why = xasprintf("%.*s", (int)text.n, text.n ? (const char *)text.p : "");
        log_warn("grpcproxy", "this proxy cannot register itself, and tries again",
                 LOG_STR("key", r->key), LOG_STR("error", why));
    }
    if (!failed && r->step == PUT)
        log_info("grpcproxy", "registered session with lease", LOG_STR("key", r->key));
    r->complained = failed || (r->complained && r->step == GRANT);
    if (!r->lease || status == GRPC_NOT_FOUND)
        r->step = GRANT;
    else if (!failed)
        r->step = r->step == GRANT ? PUT : RENEW;
    if (!failed && r->step == RENEW)
        r->due_ms += r->proxy->conf.roster_ttl_s * 1000 / 3;
}

static void on_tick(uv_timer_t *t)
{
    static const struct grpc_client_handler handler = {.on_message = on_step_answer,
                                                       .on_status = on_step_status};
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__LeaseKeepAliveRequest renew = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    const struct {
        const char *path;
        const ProtobufCMessage *request;
    } steps[] = {[GRANT] = {"/etcdserverpb.Lease/LeaseGrant", &grant.base},
                 [PUT] = {"/etcdserverpb.KV/Put", &put.base},
                 [RENEW] = {"/etcdserverpb.Lease/LeaseKeepAlive", &renew.base}};
    struct roster *r = t->data;
    struct grpc_client *client = grpc_link_client(r->proxy->link);

    if (!client || r->call || uv_now(t->loop) < r->due_ms)
        return;
    grant.ttl = (int64_t)r->proxy->conf.roster_ttl_s;
    put.key = PB_BYTES(slice_str(r->key));
    put.value = PB_BYTES(r->value);
    put.lease = renew.id = r->lease;
    r->call =
        grpc_client_unary(client, steps[r->step].path, PATIENCE_NS, uv_now(t->loop) * NS_PER_MS,
                          NULL, 0, steps[r->step].request, &handler, r);
}

static struct roster *roster_new(struct proxy *p)
{
    struct roster *r = xcalloc(1, sizeof *r);
    const struct proxy_conf *c = &p->conf;
    cleanup_free char *top = xasprintf("%.*s%s", (int)c->prefix.n,
                                       c->prefix.n ? (const char *)c->prefix.p : "", c->roster);

    r->proxy = p;
    r->first = xasprintf("%s/", top);
    r->end = xasprintf("%s0", top);
    r->key = xasprintf("%s/%s", top, c->advertised);
    arena_init(&r->arena, VALUE_BYTES);
    struct json *entry = json_obj(&r->arena), *meta = json_obj(&r->arena);
    json_set_cstr(meta, "name", json_cstr(&r->arena, p->host_name));
    json_set_cstr(entry, "Op", json_i64(&r->arena, 0));
    json_set_cstr(entry, "Addr", json_cstr(&r->arena, c->advertised));
    json_set_cstr(entry, "Metadata", json_str(&r->arena, json_text(&r->arena, meta)));
    r->value = json_text(&r->arena, entry);
    uv_timer_init(c->link.loop, &r->timer);
    r->timer.data = r;
    uv_timer_start(&r->timer, on_tick, 0, TICK_MS);
    return r;
}

void proxy_roster_add(struct proxy *p)
{
    static const struct grpc_method rows[] = {
        {.path = PROXY_LIST_PATH,
         .request = &etcdserverpb__member_list_request__descriptor,
         .state_size = sizeof(struct listing),
         .on_message = on_list,
         .on_cancel = on_list_cancel},
        {.path = NULL}};

    if (!p->conf.advertised)
        return;
    grpc_methods_add(p->methods, rows);
    p->roster = p->conf.roster ? roster_new(p) : NULL;
}

static void on_closed(uv_handle_t *h)
{
    struct roster *r = h->data;

    arena_deinit(&r->arena);
    free(r->first);
    free(r->end);
    free(r->key);
    free(r);
}

/* The key goes with its lease. */
void proxy_roster_stop(struct proxy *p)
{
    struct roster *r = take_ptr(&p->roster);

    if (!r)
        return;
    if (r->call)
        grpc_client_cancel(r->call);
    uv_close((uv_handle_t *)&r->timer, on_closed);
}
