#include "etcd-client/client_http.h"

#include "base/base64.h"
#include "base/clock.h"

int client_http_tls(const struct client_conf *conf, struct tls_context **ret, struct err *e)
{
    const struct tls_files files = {.cert = conf->cert,
                                    .key = conf->key,
                                    .trusted_ca = conf->cacert,
                                    .skip_verify = conf->insecure_skip_tls_verify,
                                    .http1_only = true};

    return tls_client_context(&files, ret, e);
}

char *client_http_authorization(const struct client_conf *conf)
{
    if (!conf->user)
        return NULL;
    cleanup_free char *pair = xasprintf("%s:%s", conf->user, conf->password ?: "");
    cleanup_free char *text = xcalloc(base64_encoded_len(strlen(pair)) + 1, 1);

    base64_encode(pair, strlen(pair), text);
    return xasprintf("Basic %s", text);
}

static int start(const struct endpoint *ep, struct tls_context *tls,
                 const struct client_http_request *rq, uint64_t deadline_ns, bool keep,
                 struct http_pending **ret, struct err *e)
{
    struct http_header headers[4] = {{SLICE_LIT("Connection"), SLICE_LIT("close")}};
    struct http_pending_conf conf = {
        .tls = ep->tls ? tls : NULL,
        .server_name = ep->server_name ?: ep->host,
        .authority = rq->host ?: ep->authority,
        .method = rq->method,
        .target = rq->target,
        .headers = headers,
        .nheaders = keep ? 0 : 1,
        .body = rq->body,
        .response_max = rq->response_max,
    };

    assert(tls || !ep->tls);
    if (rq->authorization)
        headers[conf.nheaders++] =
            (struct http_header){SLICE_LIT("Authorization"), slice_str(rq->authorization)};
    if (rq->type)
        headers[conf.nheaders++] =
            (struct http_header){SLICE_LIT("Content-Type"), slice_str(rq->type)};
    if (rq->extra.value.p)
        headers[conf.nheaders++] = rq->extra;
    if (keep && *ret) {
        if (http_pending_next(*ret, &conf, NULL) == 0)
            return 0;
        http_pending_free(take_ptr(ret));
    }
    int r = client_dial(ep, deadline_ns, &conf.fd, e);
    return r < 0 ? r : http_pending_start(&conf, ret, e);
}

int client_http_start(const struct endpoint *ep, struct tls_context *tls,
                      const struct client_http_request *rq, uint64_t deadline_ns,
                      struct http_pending **ret, struct err *e)
{
    return start(ep, tls, rq, deadline_ns, false, ret, e);
}

int client_http_start_kept(const struct endpoint *ep, struct tls_context *tls,
                           const struct client_http_request *rq, uint64_t deadline_ns,
                           struct http_pending **kept, struct err *e)
{
    return start(ep, tls, rq, deadline_ns, true, kept, e);
}

int client_http_wait(struct http_pending *p, uint64_t deadline_ns, int wake_fd,
                     struct v2_response *ret, struct err *e)
{
    int r = http_pending_wait(p, deadline_ns, wake_fd, e);

    *ret = (struct v2_response){http_pending_status(p), http_pending_header(p, "x-etcd-index"),
                                http_pending_body(p)};
    return r == ERR_MALFORMED ? err_say(e, ERR_UNAVAILABLE, "no whole answer in HTTP") : r;
}

static int get(const struct client_conf *conf, const struct endpoint *ep, struct tls_context *tls,
               const char *path, struct buf *ret_body, struct err *e)
{
    const uint64_t deadline_ns =
        clock_mono_ns(&clock_system) + (conf->dial_timeout_ns ?: CLIENT_DIAL_TIMEOUT_NS);
    const struct client_http_request rq = {"GET", path, .response_max = ret_body->max};
    cleanup_http_pending struct http_pending *p = NULL;
    int r = client_http_start(ep, tls, &rq, deadline_ns, &p, e);

    if (r == 0)
        r = http_pending_wait(p, deadline_ns, -1, e);
    if (r < 0)
        return r;
    if (http_pending_status(p) != 200)
        return err_set(e, ERR_UNAVAILABLE, "status %d", http_pending_status(p));
    return buf_append_slice(ret_body, http_pending_body(p)) < 0 ? err_set(e, ERR_LIMIT, "too long")
                                                                : 0;
}

int client_http_get(const struct client_conf *conf, const char *path, struct buf *ret_body,
                    struct err *e)
{
    struct endpoint ep = {0};
    struct tls_context *tls = NULL;
    struct err why = {0};
    int r = endpoint_parse(&ep, conf->endpoints[0], client_conf_wants_tls(conf), &why);

    ep.server_name = conf->server_name ? xstrdup(conf->server_name) : NULL;
    if (r == 0 && ep.tls)
        r = client_http_tls(conf, &tls, &why);
    if (r == 0)
        r = get(conf, &ep, tls, path, ret_body, &why);
    if (r < 0)
        r = err_set(e, r, "get %s from %s: %s", path, conf->endpoints[0], why.msg);
    tls_context_free(tls);
    endpoint_deinit(&ep);
    return r;
}
