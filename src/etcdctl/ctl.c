#include "etcdctl/ctl.h"

#include <stdarg.h>

#include "etcdctl/advice.h"

static void tell(const char *kind, const char *text)
{
    const char *advice = advice_for_tls(text, false);

    fflush(stdout);
    fprintf(stderr, "%s: %s%s%s\n", kind, text, advice ? ". " : "", advice ?: "");
}

int ctl_error(int code, const char *fmt, ...)
{
    cleanup_free char *text = NULL;
    va_list args;

    va_start(args, fmt);
    if (vasprintf(&text, fmt, args) < 0)
        text = NULL;
    va_end(args);
    tell("Error", text ?: fmt);
    return code;
}

int ctl_bad_args(const struct err *e)
{
    return ctl_error(e->code == ERR_UNIMPLEMENTED ? CTL_BAD_FEATURE : CTL_BAD_ARGS, "%s", e->msg);
}

struct client_conf ctl_client_conf(const struct ctl_flags *f, const char *const *endpoints)
{
    const char *token = f->token && *f->token ? f->token : NULL;

    return (struct client_conf){
        .endpoints = endpoints,
        .dial_timeout_ns = f->dial_timeout_ns,
        .command_timeout_ns = f->command_timeout_ns,
        .keepalive_time_ns = f->keepalive_time_ns,
        .keepalive_timeout_ns = f->keepalive_timeout_ns,
        .user = token ? NULL : f->user,
        .password = f->password,
        .token = token,
        .tls = !f->insecure_transport || f->insecure_skip_tls_verify,
        .cacert = f->cacert && *f->cacert ? f->cacert : NULL,
        .cert = f->cert && *f->cert ? f->cert : NULL,
        .key = f->key && *f->key ? f->key : NULL,
        .insecure_skip_tls_verify = f->insecure_skip_tls_verify,
        .server_name = f->insecure_discovery || !f->discovery_srv || !*f->discovery_srv
                           ? NULL
                           : f->discovery_srv,
        .send_max = f->send_max,
        .receive_max = f->recv_max,
        .require_leader = true,
        .waits_for_handshake = !f->dial_timeout_given,
    };
}

static struct client *make_client(const struct ctl_flags *f, const char *const *endpoints,
                                  int *ret_exit)
{
    const struct client_conf conf = ctl_client_conf(f, endpoints);
    struct client *c;
    struct err e;

    if (client_new(&conf, &c, &e) < 0) {
        *ret_exit = ctl_error(CTL_BAD_ARGS, "%s", e.msg);
        return NULL;
    }
    return c;
}

struct ctl_flags ctl_patient_flags(const struct ctl *ctl)
{
    struct ctl_flags patient = *ctl->flags;

    if (opt_given(ctl->set, "command-timeout"))
        return patient;
    /* A slow handshake keeps the time that the command's timeout would have given it. */
    if (!patient.dial_timeout_given)
        patient.dial_timeout_ns = MAX(patient.dial_timeout_ns, patient.command_timeout_ns);
    patient.command_timeout_ns = 0;
    return patient;
}

struct client *ctl_client_for(const struct ctl *ctl, const char *endpoint, int *ret_exit)
{
    const char *const endpoints[] = {endpoint, NULL};

    return make_client(ctl->flags, endpoints, ret_exit);
}

int ctl_http_get(const struct ctl *ctl, const char *path, struct buf *ret_body, struct err *e)
{
    char **given = ctl->flags->endpoints;

    if (!given || !*given)
        return err_set(e, ERR_USAGE, "no endpoint given");
    const char *const endpoints[] = {*given, NULL};
    const struct client_conf conf = ctl_client_conf(ctl->flags, endpoints);
    return client_http_get(&conf, path, ret_body, e);
}

struct client *ctl_client(struct ctl *ctl, int *ret_exit)
{
    if (!ctl->client)
        ctl->client = make_client(ctl->flags, (const char *const *)ctl->flags->endpoints, ret_exit);
    return ctl->client;
}

static const char *status_name(int status)
{
    static const char *const names[] = {
        "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
        "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
        "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
        "DataLoss", "Unauthenticated"};

    return status >= 0 && (size_t)status < ARRAY_LEN(names) ? names[status] : "Unknown";
}

void ctl_call_text(struct err *e, int code, int grpc_status)
{
    static const char *const own[] = {"etcdserver: ", "auth: ", "election: ", "mutex: "};

    if (grpc_status == CLIENT_NOT_CONNECTED && code == ERR_UNAVAILABLE) {
        /* The reason on a line of its own; the last line is the one scripts know. */
        tell("warning: no connection", e->msg);
        err_set(e, code, "%s", err_text(ERR_DEADLINE));
        return;
    }
    if (code == ERR_DEADLINE) {
        err_set(e, code, "%s", err_text(ERR_DEADLINE));
        return;
    }
    if (grpc_status <= 0)
        return;
    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        if (strncmp(e->msg, own[i], strlen(own[i])) == 0)
            return;
    char text[ERR_MSG_MAX];
    snprintf(text, sizeof text, "%s", e->msg);
    err_set(e, code, "rpc error: code = %s desc = %s", status_name(grpc_status), text);
}

int ctl_call(struct ctl *ctl, const struct ctl_call *call, ProtobufCMessage **ret_response)
{
    int exit_code, status;
    struct client *c = ctl_client(ctl, &exit_code);
    struct err e = {0};

    if (!c)
        return exit_code;
    int r = client_call(c, call->path, call->request, call->response, call->idempotent,
                        ret_response, &status, &e);
    if (r == 0)
        return CTL_OK;
    ctl_call_text(&e, r, status);
    if (r == ERR_AUTH_FAILED && status == CLIENT_NOT_CONNECTED)
        return ctl_error(CTL_BAD_CONNECTION, "%s", e.msg);
    if (call->failed)
        return ctl_error(CTL_ERROR, "%s (%s)", call->failed, e.msg);
    return ctl_error(CTL_ERROR, "%s", e.msg);
}

int ctl_print(struct ctl *ctl, enum out_kind kind, const ProtobufCMessage *m,
              const struct out_arg *arg)
{
    struct err e;
    int r = out_message(&ctl->out, kind, m, arg, &e);

    if (r == ERR_UNIMPLEMENTED)
        return ctl_error(CTL_BAD_FEATURE, "%s", e.msg);
    return r < 0 ? ctl_error(CTL_IO, "%s", e.msg) : CTL_OK;
}

int ctl_call_print(struct ctl *ctl, const struct ctl_call *call, enum out_kind kind,
                   const struct out_arg *arg)
{
    cleanup_response ProtobufCMessage *response = NULL;
    int code = ctl_call(ctl, call, &response);

    return code == CTL_OK ? ctl_print(ctl, kind, response, arg) : code;
}

void ctl_endpoints_free(char **endpoints)
{
    for (char **at = endpoints; at && *at; at++)
        free(*at);
    free(endpoints);
}

static char **copy_endpoints(char **given)
{
    size_t n = 0;

    while (given && given[n])
        n++;
    char **copy = xcalloc(n + 1, sizeof *copy);
    for (size_t i = 0; i < n; i++)
        copy[i] = xstrdup(given[i]);
    return copy;
}

static char **member_endpoints(const Etcdserverpb__MemberListResponse *list)
{
    char **all = xcalloc(1, sizeof *all);
    size_t n = 0;

    for (size_t i = 0; i < list->n_members; i++)
        for (size_t k = 0; k < list->members[i]->n_clienturls; k++) {
            all = xrealloc(all, (n + 2) * sizeof *all);
            all[n++] = xstrdup(list->members[i]->clienturls[k]);
            all[n] = NULL;
        }
    return all;
}

char **ctl_endpoints(struct ctl *ctl, bool cluster, int *ret_exit)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const struct ctl_call call = {
        .path = "/etcdserverpb.Cluster/MemberList",
        .request = &request.base,
        .response = &etcdserverpb__member_list_response__descriptor,
        .idempotent = true,
        .failed = "failed to fetch endpoints from etcd cluster member list",
    };
    cleanup_response ProtobufCMessage *response = NULL;

    if (!cluster)
        return copy_endpoints(ctl->flags->endpoints);
    request.linearizable = true;
    *ret_exit = ctl_call(ctl, &call, &response);
    if (*ret_exit != CTL_OK)
        return NULL;
    char **endpoints = member_endpoints((const void *)response);
    if (endpoints[0])
        return endpoints;
    /* Otherwise a check of no endpoints would pass for a healthy cluster. */
    ctl_endpoints_free(endpoints);
    *ret_exit = ctl_error(CTL_ERROR, "no member has published a client URL yet; try again");
    return NULL;
}
