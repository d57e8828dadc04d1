#include "etcd-client/client_internal.h"

#include "base/clock.h"
#include "etcd-client/status.h"
#include "rpc.pb-c.h"

#define LOGIN_NS                                                                                   \
    (5 * NS_PER_S) /* the least a login gets: passwords are slow to check, by design               \
                    */

/* For one call. A signed token is refused after each change of users or roles, and these come in
 * rows. */
#define LOGINS_MAX 5

/* The same for a user who is known by a certificate. Such a try costs no password check. */
#define REPEATS_MAX 100

/* An answer that has not been asked for yet. */
struct message {
    struct list node;
    ProtobufCMessage *m;
};

struct client_stream {
    struct client *c;
    struct grpc_client_call *call; /* NULL once it has ended */
    const ProtobufCMessageDescriptor *type;
    struct list messages;
    bool malformed; /* a message that was none of its type came */
    bool ended;
    bool token_refused; /* for a watch, on a stream that goes on */
    int status;
    char text[ERR_MSG_MAX];
    struct list node;  /* in client.streams */
    struct list ready; /* in client.ready, or in itself */
    void *user;
};

static void client_forget_token(struct client *c)
{
    if (c->token)
        explicit_bzero(c->token, strlen(c->token));
    free(take_ptr(&c->token));
}

/*
 * The client.
 */

static int add_endpoints(struct client *c, struct err *e)
{
    size_t n = 0;

    while (c->conf.endpoints && c->conf.endpoints[n])
        n++;
    if (n == 0)
        return err_set(e, ERR_USAGE, "no endpoint given");
    c->endpoints = xcalloc(n, sizeof *c->endpoints);
    for (size_t i = 0; i < n; i++) {
        c->nendpoints = i + 1;
        int r = endpoint_parse(&c->endpoints[i], c->conf.endpoints[i],
                               client_conf_wants_tls(&c->conf), e);
        if (r < 0)
            return r;
        if (c->conf.server_name)
            c->endpoints[i].server_name = xstrdup(c->conf.server_name);
    }
    return 0;
}

static int make_tls(struct client *c, struct err *e)
{
    const struct tls_files files = {
        .cert = c->conf.cert,
        .key = c->conf.key,
        .trusted_ca = c->conf.cacert,
        .skip_verify = c->conf.insecure_skip_tls_verify,
    };

    for (size_t i = 0; i < c->nendpoints; i++)
        if (c->endpoints[i].tls)
            return tls_client_context(&files, &c->tls_context, e);
    return 0;
}

int client_new(const struct client_conf *conf, struct client **ret, struct err *e)
{
    struct client *c = xcalloc(1, sizeof *c);

    c->conf = *conf;
    if (c->conf.dial_timeout_ns == 0)
        c->conf.dial_timeout_ns = CLIENT_DIAL_TIMEOUT_NS;
    c->fd = -1;
    c->token = conf->token ? xstrdup(conf->token) : NULL;
    list_init(&c->streams);
    list_init(&c->ready);
    buf_init(&c->plain, SIZE_MAX);
    int r = add_endpoints(c, e);
    if (r == 0)
        r = make_tls(c, e);
    if (r < 0) {
        client_free(c);
        return r;
    }
    *ret = c;
    return 0;
}

void client_free(struct client *c)
{
    if (!c)
        return;
    client_conn_close(c, NULL);
    while (!list_empty(&c->streams))
        client_stream_close(list_first(&c->streams, struct client_stream, node));
    if (c->tls_context)
        tls_context_free(c->tls_context);
    for (size_t i = 0; i < c->nendpoints; i++)
        endpoint_deinit(&c->endpoints[i]);
    free(c->endpoints);
    free(c->received);
    buf_deinit(&c->plain);
    client_forget_token(c);
    free(c);
}

const char *client_endpoint(const struct client *c)
{
    return c->endpoints[c->at].text;
}

void client_leave_endpoint(struct client *c)
{
    client_conn_close(c, NULL);
    c->at = (c->at + 1) % c->nendpoints;
}

static int log_in(struct client *c, uint64_t deadline_ns, struct err *e);

void client_set_check(struct client *c, client_check *check, void *ctx)
{
    c->check = check;
    c->check_ctx = ctx;
}

static int open_checked(struct client *c, uint64_t deadline_ns, uint64_t command_deadline_ns,
                        struct err *e)
{
    const bool waits = c->conf.waits_for_handshake && c->conf.command_timeout_ns;

    for (size_t left = c->nendpoints; left; left--) {
        int r = client_conn_open(c, deadline_ns, waits ? command_deadline_ns : 0, e);
        if (r < 0 || !c->check)
            return r;
        c->checking = true;
        r = c->check(c, c->check_ctx, e);
        c->checking = false;
        if (r == 0)
            return 0;
        client_leave_endpoint(c);
        if (clock_mono_ns(&clock_system) >= deadline_ns)
            break;
    }
    return ERR_UNAVAILABLE;
}

/* Tries until then; a deadline in the past still means one round through the endpoints. */
static int connect_before(struct client *c, uint64_t deadline_ns, uint64_t command_deadline_ns,
                          struct err *e)
{
    int r = 0;

    if (!client_conn_usable(c)) {
        if (c->checking)
            return err_say(e, ERR_UNAVAILABLE, "%s has closed the connection", client_endpoint(c));
        /* The cluster may have been restored from a snapshot. Upstream's members then hold a
         * request with an old token until their log has reached the index that the token names. */
        if (c->conf.user)
            client_forget_token(c);
        r = open_checked(c, deadline_ns, command_deadline_ns, e);
    }
    return r == 0 && c->conf.user && !c->token ? log_in(c, deadline_ns, e) : r;
}

int client_connect(struct client *c, struct err *e)
{
    const uint64_t now_ns = clock_mono_ns(&clock_system);

    return connect_before(c, now_ns + c->conf.dial_timeout_ns, now_ns + c->conf.command_timeout_ns,
                          e);
}

void client_response_free(ProtobufCMessage *m)
{
    if (m)
        protobuf_c_message_free_unpacked(m, NULL);
}

/*
 * What arrives.
 */

static void set_ready(struct client_stream *s)
{
    if (list_empty(&s->ready))
        list_add_tail(&s->c->ready, &s->ready);
}

/* Whether the refusal can be overcome by logging in, or by just trying again: a certificate's user
 * is refused when users or roles change between the request's arrival and its execution. */
static bool asks_for_login(const struct client *c, const char *text)
{
    if (c->conf.token)
        return false;
    return c->conf.user ? status_needs_login(text)
                        : strstr(text, err_text(ERR_AUTH_OLD_REVISION)) != NULL;
}

static void on_message(struct grpc_client_call *call, struct slice raw)
{
    struct client_stream *s = grpc_client_call_user(call);
    ProtobufCMessage *m = protobuf_c_message_unpack(s->type, NULL, raw.n, raw.p);

    set_ready(s);
    if (!m) {
        s->malformed = true;
        return;
    }
    if (s->type == &etcdserverpb__watch_response__descriptor &&
        asks_for_login(s->c, ((Etcdserverpb__WatchResponse *)m)->cancel_reason)) {
        s->token_refused = true;
        client_forget_token(s->c);
        client_response_free(m);
        return;
    }
    struct message *held = xcalloc(1, sizeof *held);
    held->m = m;
    list_add_tail(&s->messages, &held->node);
}

static void on_status(struct grpc_client_call *call, int status, struct slice text,
                      const struct http_header *trailers, size_t n)
{
    struct client_stream *s = grpc_client_call_user(call);

    s->call = NULL;
    s->ended = true;
    s->status = status;
    snprintf(s->text, sizeof s->text, "%.*s", (int)MIN(text.n, sizeof s->text - 1),
             text.n ? (const char *)text.p : "");
    if (asks_for_login(s->c, s->text))
        client_forget_token(s->c);
    set_ready(s);
}

static const struct grpc_client_handler handler = {.on_message = on_message,
                                                   .on_status = on_status};

static int failure(const struct client_stream *s, struct err *e)
{
    if (s->malformed)
        return err_set(e, ERR_MALFORMED, "the server's answer cannot be decoded");
    return err_set(e, status_to_err(s->status, s->text), "%s", s->text);
}

/*
 * Streams.
 */

static int open_stream(struct client *c, const char *path, uint64_t timeout_ns,
                       const ProtobufCMessageDescriptor *type, struct client_stream **ret,
                       struct err *e)
{
    struct client_stream *s = xcalloc(1, sizeof *s);
    struct http_header metadata[2];
    size_t n = 0;

    if (c->conf.require_leader && timeout_ns == 0)
        metadata[n++] = (struct http_header){SLICE_LIT("hasleader"), SLICE_LIT("true")};
    if (c->token && *c->token)
        metadata[n++] = (struct http_header){SLICE_LIT("token"), slice_str(c->token)};

    s->c = c;
    s->type = type;
    list_init(&s->messages);
    list_init(&s->node);
    list_init(&s->ready);
    s->call = grpc_client_open(c->grpc, path, timeout_ns, clock_mono_ns(&clock_system), metadata, n,
                               &handler, s);
    if (!s->call) {
        free(s);
        return err_set(e, ERR_UNAVAILABLE, "transport is closing");
    }
    list_add_tail(&c->streams, &s->node);
    *ret = s;
    return 0;
}

int client_stream_open(struct client *c, const char *path,
                       const ProtobufCMessageDescriptor *response_type, struct client_stream **ret,
                       struct err *e)
{
    int r = client_connect(c, e);

    return r < 0 ? r : open_stream(c, path, 0, response_type, ret, e);
}

int client_stream_send(struct client_stream *s, const ProtobufCMessage *m, struct err *e)
{
    const size_t max = s->c->conf.send_max, size = max ? protobuf_c_message_get_packed_size(m) : 0;

    if (size > max)
        return err_say(e, ERR_LIMIT, "trying to send message larger than max (%zu vs. %zu)", size,
                       max);
    /* What is queued has to leave before more is put behind it. */
    while (s->call && grpc_client_queued(s->call) > HTTP2_LOW_WATER) {
        int r = client_conn_turn(s->c, UINT64_MAX, -1, e);
        if (r < 0)
            return r;
    }
    if (!s->call)
        return failure(s, e);
    int r = grpc_client_send(s->call, m);
    return r < 0 ? err_set(e, ERR_INTERNAL, "send: %s", err_text(r)) : 0;
}

int client_stream_half_close(struct client_stream *s, struct err *e)
{
    if (!s->call)
        return s->status ? failure(s, e) : 0;
    grpc_client_half_close(s->call);
    return 0;
}

/* The oldest message of the stream, or NULL. */
static ProtobufCMessage *take_message(struct client_stream *s)
{
    if (list_empty(&s->messages))
        return NULL;
    struct message *held = list_first(&s->messages, struct message, node);
    ProtobufCMessage *m = held->m;
    list_del(&held->node);
    free(held);
    return m;
}

static uint64_t deadline_after(uint64_t timeout_ns)
{
    uint64_t now = clock_mono_ns(&clock_system);

    return timeout_ns > UINT64_MAX - now ? UINT64_MAX : now + timeout_ns;
}

int client_stream_recv(struct client_stream *s, uint64_t timeout_ns, int wake_fd,
                       ProtobufCMessage **ret, struct err *e)
{
    uint64_t deadline_ns = deadline_after(timeout_ns);

    for (;;) {
        *ret = take_message(s);
        if (*ret)
            return 0;
        list_del(&s->ready);
        if (s->token_refused)
            return err_set(e, ERR_UNAVAILABLE, "the watch needs a new login");
        if (s->malformed || (s->ended && s->status != 0))
            return failure(s, e);
        if (s->ended)
            return 1;
        int r = client_conn_turn(s->c, deadline_ns, wake_fd, e);
        if ((r == ERR_DEADLINE || r == -EINTR) && list_empty(&s->messages) && !s->ended)
            return err_set(e, r, "no answer yet");
    }
}

void client_stream_close(struct client_stream *s)
{
    ProtobufCMessage *m;

    if (!s)
        return;
    if (s->call)
        grpc_client_cancel(s->call);
    while ((m = take_message(s)))
        client_response_free(m);
    list_del(&s->node);
    list_del(&s->ready);
    free(s);
}

int client_stream_status(const struct client_stream *s)
{
    return s->status;
}

void client_stream_set_user(struct client_stream *s, void *user)
{
    s->user = user;
}

void *client_stream_user(const struct client_stream *s)
{
    return s->user;
}

struct client_stream *client_ready_stream(struct client *c)
{
    if (list_empty(&c->ready))
        return NULL;
    struct client_stream *s = list_first(&c->ready, struct client_stream, ready);
    list_del(&s->ready);
    return s;
}

int client_wait(struct client *c, uint64_t timeout_ns, int wake_fd, struct err *e)
{
    uint64_t deadline_ns = deadline_after(timeout_ns);
    int r = 0;

    while (list_empty(&c->ready) && r == 0)
        r = client_conn_turn(c, deadline_ns, wake_fd, e);
    return r;
}

/*
 * Unary calls.
 */

struct unary {
    const char *path;
    const ProtobufCMessage *request;
    const ProtobufCMessageDescriptor *type;
    uint64_t deadline_ns;
};

/* Waits for the one message and the status behind it. */
static int unary_answer(struct client_stream *s, const struct unary *u, ProtobufCMessage **ret,
                        struct err *e)
{
    ProtobufCMessage *first = NULL, *more = NULL;
    int r = client_stream_recv(s, UINT64_MAX, -1, &first, e);

    if (r == 1)
        return err_set(e, ERR_INTERNAL, "%s ended without an answer", u->path);
    if (r < 0)
        return r;
    r = client_stream_recv(s, UINT64_MAX, -1, &more, e);
    client_response_free(more);
    if (r == 1) {
        *ret = first;
        return 0;
    }
    client_response_free(first);
    return r < 0 ? r : err_set(e, ERR_INTERNAL, "%s has more than one answer", u->path);
}

static int unary_once(struct client *c, const struct unary *u, ProtobufCMessage **ret,
                      int *ret_status, struct err *e)
{
    uint64_t now = clock_mono_ns(&clock_system);
    struct client_stream *s;

    if (u->deadline_ns <= now)
        return err_set(e, ERR_DEADLINE, "%s", err_text(ERR_DEADLINE));
    uint64_t timeout_ns = u->deadline_ns == UINT64_MAX ? 0 : u->deadline_ns - now;
    int r = open_stream(c, u->path, timeout_ns, u->type, &s, e);
    if (r < 0)
        return r;
    r = client_stream_send(s, u->request, e);
    if (r == 0)
        r = client_stream_half_close(s, e);
    if (r == 0)
        r = unary_answer(s, u, ret, e);
    *ret_status = s->status;
    client_stream_close(s);
    return r;
}

/* Trades name and password for a token. A server without users needs none. */
static int log_in(struct client *c, uint64_t deadline_ns, struct err *e)
{
    Etcdserverpb__AuthenticateRequest q = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    const struct unary u = {"/etcdserverpb.Auth/Authenticate", &q.base,
                            &etcdserverpb__authenticate_response__descriptor,
                            MAX(deadline_ns, clock_mono_ns(&clock_system) + LOGIN_NS)};
    ProtobufCMessage *m = NULL;
    int status;

    q.name = (char *)(uintptr_t)c->conf.user;
    q.password = (char *)(uintptr_t)(c->conf.password ? c->conf.password : "");
    int r = unary_once(c, &u, &m, &status, e);
    if (r == 0)
        c->token = xstrdup(((const Etcdserverpb__AuthenticateResponse *)(const void *)m)->token);
    else if (r == ERR_AUTH_NOT_ENABLED || status == GRPC_UNIMPLEMENTED)
        c->token = xstrdup("");
    else
        return r;
    client_response_free(m);
    return 0;
}

int client_call(struct client *c, const char *path, const ProtobufCMessage *request,
                const ProtobufCMessageDescriptor *response_type, bool idempotent,
                ProtobufCMessage **ret_response, int *ret_status, struct err *e)
{
    const struct unary u = {path, request, response_type,
                            c->conf.command_timeout_ns ? deadline_after(c->conf.command_timeout_ns)
                                                       : UINT64_MAX};
    uint64_t dial_ns = clock_mono_ns(&clock_system) + c->conf.dial_timeout_ns;
    unsigned logins = 1;
    int status = 0;
    int r;

    *ret_response = NULL;
    for (size_t attempt = 0;; attempt++) {
        r = connect_before(c, MIN(dial_ns, u.deadline_ns), u.deadline_ns, e);
        if (r == 0)
            r = unary_once(c, &u, ret_response, &status, e);
        else
            status = CLIENT_NOT_CONNECTED;
        if (r < 0 && status > 0 && asks_for_login(c, err_text(r)) &&
            logins++ < (c->conf.user ? LOGINS_MAX : REPEATS_MAX))
            continue;
        if (r != ERR_UNAVAILABLE || status == CLIENT_NOT_CONNECTED || !idempotent ||
            attempt >= c->nendpoints)
            break;
        client_leave_endpoint(c);
    }
    if (ret_status)
        *ret_status = status;
    return r;
}
