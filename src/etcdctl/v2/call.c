#include "etcdctl/v2/call.h"

#include <signal.h>
#include <stdarg.h>

#include "base/clock.h"
#include "base/goquote.h"
#include "base/percent.h"
#include "etcdctl/advice.h"
#include "etcdctl/ctl.h"
#include "etcdctl/v2/print.h"

#define HINT_TLS "If the server has TLS, give an endpoint with https:// and its --ca-file."
#define HINT_NO_V2                                                                                 \
    "This server has no v2 API: start it with --enable-v2, or use put, get and del of v3."

/*
 * Failures.
 */

static void forget_failure(struct ctl2 *c)
{
    buf_clear(&c->why);
    buf_clear(&c->tries);
    c->unreachable = false;
    c->hint = NULL;
}

int ctl2_fail(struct ctl2 *c, const char *fmt, ...)
{
    cleanup_free char *text = NULL;
    va_list args;

    va_start(args, fmt);
    if (vasprintf(&text, fmt, args) < 0)
        text = NULL;
    va_end(args);
    buf_clear(&c->why);
    buf_clear(&c->tries);
    buf_append_str(&c->why, text ?: fmt);
    return ERR_UNAVAILABLE;
}

static void hint_if_no_api(struct ctl2 *c, const struct v2_reply *reply)
{
    if (reply->status == 404 && !json_get(reply->json, "message"))
        c->hint = HINT_NO_V2;
    if (reply->status == 400 && !reply->json && strncmp(c->urls[c->at], "http:", 5) == 0)
        c->hint = HINT_TLS;
}

int ctl2_fail_status(struct ctl2 *c, const struct v2_reply *reply)
{
    hint_if_no_api(c, reply);
    return ctl2_fail(c, "unexpected status code %d", reply->status);
}

int ctl2_fail_message(struct ctl2 *c, const struct v2_reply *reply)
{
    const struct slice text = json_get_str(reply->json, "message");

    return text.n ? ctl2_fail(c, "%.*s", PRINT2_TEXT(text)) : ctl2_fail_status(c, reply);
}

int ctl2_fail_foreign(struct ctl2 *c, const struct v2_reply *reply)
{
    hint_if_no_api(c, reply);
    return ctl2_fail(c, "client: response is invalid json. The endpoint is probably not valid "
                        "etcd cluster endpoint");
}

int ctl2_complain(const char *fmt, ...)
{
    va_list args;

    fflush(stdout);
    va_start(args, fmt);
    vfprintf(stderr, fmt, args);
    va_end(args);
    fputc('\n', stderr);
    return CTL2_ERROR;
}

int ctl2_error(const struct ctl2 *c, int code)
{
    ctl2_complain("Error:  %.*s", PRINT2_TEXT(buf_slice(&c->why)));
    if (c->tries.n)
        ctl2_complain("%.*s", PRINT2_TEXT(buf_slice(&c->tries)));
    if (c->hint)
        ctl2_complain("%s", c->hint);
    return code;
}

int ctl2_error_plain(const struct ctl2 *c, const char *before)
{
    ctl2_complain("%s%.*s", before, PRINT2_TEXT(buf_slice(&c->why)));
    return c->hint ? ctl2_complain("%s", c->hint) : CTL2_ERROR;
}

static void end_well(int number)
{
    _exit(CTL2_OK);
}

void ctl2_end_well_on_interrupt(void)
{
    signal(SIGINT, end_well);
}

/*
 * Requests.
 */

/* The scheme alone says whether there is TLS. */
static int client_for(const struct ctl2_flags *f, const char *url, struct v2 **ret, struct err *e)
{
    const bool tls = strncmp(url, "https://", 8) == 0 || strncmp(url, "unixs://", 8) == 0;
    const char *const endpoints[] = {url, NULL};
    const struct client_conf conf = {
        .endpoints = endpoints,
        .dial_timeout_ns = f->timeout_ns,
        .command_timeout_ns = f->timeout_ns,
        .user = f->username,
        .password = f->password,
        .cacert = tls ? f->ca_file : NULL,
        .cert = tls ? f->cert_file : NULL,
        .key = tls ? f->key_file : NULL,
        .server_name = f->insecure_discovery ? NULL : f->discovery_srv,
    };

    return v2_new(&conf, ret, e);
}

/* How much of url is scheme and host; what follows is the path below which a proxy has the API. */
static size_t host_end(const char *url)
{
    const char *scheme_end = strstr(url, "://"), *host = scheme_end ? scheme_end + 3 : url;

    if (strncmp(url, "unix", 4) == 0) /* The whole rest is the path of the socket. */
        return strlen(url);
    return (size_t)(host - url) + strcspn(host, "/");
}

static char *target_at(const char *url, const char *target)
{
    cleanup_buf struct buf text = {.max = SIZE_MAX};
    const struct slice base = slice_trim(slice_str(url + host_end(url)), "/");

    buf_append_str(&text, base.n ? "/" : "");
    percent_encode(&text, base, "/");
    buf_append_str(&text, target);
    return xstrdup(buf_cstr(&text));
}

static int exchange(struct ctl2 *c, const char *url, struct v2_request rq, uint64_t deadline_ns,
                    struct v2_reply *ret, struct err *e)
{
    cleanup_free char *target = target_at(url, rq.target);
    struct v2 *client;

    if (client_for(&c->flags, url, &client, e) < 0)
        return -ENOTCONN;
    rq.target = target;
    int r = v2_exchange(client, &rq, deadline_ns, &c->arena, ret, e);
    v2_free(client);
    if (r == ERR_DEADLINE)
        return err_say(e, r, "client: endpoint %s exceeded header timeout", url);
    if ((r == ERR_UNAVAILABLE || r == -ECONNRESET) && strncmp(url, "http:", 5) == 0 && !rq.waits)
        c->hint = HINT_TLS;
    else if (r < 0)
        c->hint = advice_for_tls(e->msg, true) ?: c->hint;
    return r;
}

int ctl2_call_at(struct ctl2 *c, const char *url, const struct v2_request *rq, struct v2_reply *ret,
                 struct err *e)
{
    return exchange(c, url, *rq, clock_mono_ns(&clock_system) + c->flags.total_timeout_ns, ret, e);
}

static void print_curl(const char *url, const struct ctl2_request *rq)
{
    cleanup_free char *target = target_at(url, rq->http.target);
    cleanup_buf struct buf data = {.max = SIZE_MAX};

    if (rq->http.type) {
        buf_append_str(&data, " -d ");
        go_quote(&data, rq->secret ? slice_str("(holds a password)") : rq->http.body);
    }
    ctl2_complain("cURL Command: curl -X %s %.*s%s%s", rq->http.method, (int)host_end(url), url,
                  target, buf_cstr(&data));
}

static int try_member(struct ctl2 *c, const struct ctl2_request *rq, uint64_t deadline_ns,
                      struct v2_reply *ret, struct err *e)
{
    const char *url = c->urls[c->at];

    if (c->flags.debug)
        print_curl(url, rq);
    int r = exchange(c, url, rq->http, deadline_ns, ret, e);
    if (r < 0 || ret->status < 500)
        return r;
    if (ret->status == 500 || ret->status == 503)
        return err_say(e, ERR_UNAVAILABLE, "client: etcd member %s has no leader", url);
    return err_say(e, ERR_UNAVAILABLE, "client: etcd member %s returns server error [%d]", url,
                   ret->status);
}

int ctl2_call(struct ctl2 *c, const struct ctl2_request *rq, struct v2_reply *ret)
{
    const uint64_t deadline_ns =
        rq->http.waits ? UINT64_MAX : clock_mono_ns(&clock_system) + c->flags.total_timeout_ns;
    bool unreachable = true;
    struct err e = {0};

    forget_failure(c);
    buf_append_str(&c->why, "client: etcd cluster is unavailable or misconfigured");
    for (size_t i = 0; c->urls[i]; i++) {
        const int r = try_member(c, rq, deadline_ns, ret, &e);
        if (r == 0) {
            forget_failure(c);
            return 0;
        }
        c->unreachable = clock_mono_ns(&clock_system) >= deadline_ns;
        if (c->unreachable)
            return ctl2_fail(c, "context deadline exceeded");
        if (r == ERR_LIMIT || (rq->once && r != -ENOTCONN))
            return ctl2_fail(c, "%s", e.msg);
        unreachable &= r == -ENOTCONN;
        buf_printf(&c->why, "; error #%zu: %s\n", i, e.msg);
        buf_printf(&c->tries, "error #%zu: %s\n", i, e.msg);
        c->at = c->urls[c->at + 1] ? c->at + 1 : 0;
    }
    c->unreachable = unreachable;
    return rq->once ? ctl2_fail(c, "%s", e.msg) : ERR_UNAVAILABLE;
}

int ctl2_call_json(struct ctl2 *c, const char *method, const char *path, const char *name,
                   const struct json *body, struct v2_reply *ret)
{
    cleanup_buf struct buf target = {.max = SIZE_MAX};

    buf_printf(&target, "%s%s", path, name ? "/" : "");
    percent_encode(&target, slice_str(name), "/");
    const struct ctl2_request rq = {
        .http = {method, buf_cstr(&target), body ? "application/json" : NULL,
                 body ? json_text(&c->arena, body) : SLICE_EMPTY},
        .secret = json_get(body, "password"),
    };
    return ctl2_call(c, &rq, ret);
}

int ctl2_get(struct ctl2 *c, const char *path, const struct json **ret)
{
    struct v2_reply reply;
    int r = ctl2_call_json(c, "GET", path, NULL, NULL, &reply);

    if (r < 0)
        return r;
    if (reply.status != 200)
        return ctl2_fail_status(c, &reply);
    *ret = reply.json;
    return reply.json ? 0 : ctl2_fail_foreign(c, &reply);
}

/*
 * The members.
 */

static void print_urls(const struct ctl2 *c, const char *before, const char *between,
                       const char *behind)
{
    fputs(before, stderr);
    for (char **url = c->urls; *url; url++)
        fprintf(stderr, "%s%s", url == c->urls ? "" : between, *url);
    fprintf(stderr, "%s\n", behind);
}

/* The member that has just answered stays the first. False: none has a URL. */
static bool take_members(struct ctl2 *c, const struct json *members)
{
    char **urls = NULL;
    size_t n = 0, at = 0;

    json_each (member, members)
        json_each (url, json_get(member, "clientURLs")) {
            if (slice_eq_str(url->text, c->urls[c->at]))
                at = n;
            urls = xrealloc(urls, (n + 2) * sizeof *urls);
            urls[n++] = xasprintf("%.*s", PRINT2_TEXT(url->text));
            urls[n] = NULL;
        }
    if (!n)
        return false;
    ctl_endpoints_free(c->urls);
    c->urls = urls;
    c->at = at;
    return true;
}

/* Whoever is there but does not list the members is left for the command to fail at. */
static int sync_members(struct ctl2 *c)
{
    const struct json *list = NULL;

    if (c->flags.debug)
        print_urls(c, "start to sync cluster using endpoints(", ",", ")");
    const int r = ctl2_get(c, "/v2/members", &list);
    if (r < 0 && c->unreachable)
        return ctl2_error(c, CTL2_BAD_CONNECTION);
    if (r == 0 && !take_members(c, json_get(list, "members"))) {
        ctl2_complain("etcd cluster has no published client endpoints.");
        print_urls(c, "Try '--no-sync' if you want to access non-published client endpoints(", ",",
                   ").");
        ctl2_fail(c, "client: no endpoints available");
        return ctl2_error(c, CTL2_SERVER_ERROR);
    }
    if (c->flags.debug)
        print_urls(c, "got endpoints(", ",", ") after sync");
    return CTL2_OK;
}

int ctl2_connect(struct ctl2 *c, bool sync)
{
    for (char **url = c->urls; *url; url++) {
        struct v2 *client;
        struct err e;
        if (client_for(&c->flags, *url, &client, &e) < 0)
            return ctl2_complain("%s", e.msg);
        v2_free(client);
    }
    const int code = sync ? sync_members(c) : CTL2_OK;
    if (code == CTL2_OK && c->flags.debug)
        print_urls(c, "Cluster-Endpoints: ", ", ", "");
    return code;
}
