#include "kube/pod.h"

#include "http-client/http.h"

int kube_pod_server(struct arena *a, struct slice *ret, struct err *e)
{
    const char *host = getenv("KUBERNETES_SERVICE_HOST"), *port = getenv("KUBERNETES_SERVICE_PORT");

    if (!host || !*host || !port || !*port)
        return err_say(e, ERR_CONFIG,
                       "this is not a pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is "
                       "not set");
    *ret = arena_fmt(a, strchr(host, ':') ? "https://[%s]:%s" : "https://%s:%s", host, port);
    return ret->p ? 0 : err_set(e, -ENOMEM, "make a URL");
}

bool kube_is_name(struct slice text)
{
    return text.n && text.p[0] != '.' &&
           !slice_trim(text, "abcdefghijklmnopqrstuvwxyz0123456789-.").n;
}

static int read_response(struct arena *a, unsigned status, struct slice body, struct json **ret,
                         struct err *e)
{
    const struct slice text = slice_of(arena_dup(a, body.p, body.n), body.n);
    const int r = text.p ? json_parse_object(a, text, ret, NULL) : -ENOMEM;

    if (status != 200)
        return kube_status_error(e, ERR_UNAVAILABLE, status, r < 0 ? NULL : *ret);
    return r < 0 ? err_set(e, r, "read the response as JSON") : 0;
}

int kube_pod_send(struct arena *a, const struct kube_pod_request *rq, struct json **ret,
                  struct err *e)
{
    const struct http_session_conf conf = {.user_agent = "stead",
                                           .ca_file = KUBE_POD_CA_FILE,
                                           .cancelled = rq->cancelled,
                                           .ctx = rq->ctx};
    cleanup_http_session struct http_session *session = NULL;
    cleanup_buf struct buf body = {.max = KUBE_POD_RESPONSE_MAX};
    struct slice server = SLICE_EMPTY, token = SLICE_EMPTY;
    int r = kube_pod_server(a, &server, e) ?: kube_read_token(a, KUBE_POD_TOKEN_FILE, &token, e);

    if (r < 0)
        return r;
    const char *const headers[] = {
        (const char *)arena_fmt(a, "Authorization: %.*s", SLICE_ARG(token)).p,
        "Accept: application/json", rq->patch ? "Content-Type: application/merge-patch+json" : NULL,
        NULL};
    const struct http_transfer_conf transfer = {
        .method = rq->patch ? "PATCH" : NULL,
        .url = kube_url(a, server, rq->path),
        .headers = headers,
        .body = rq->patch ? json_text(a, rq->patch) : SLICE_EMPTY,
        .timeout_ms = rq->timeout_ms,
        .on_body = http_body_to_buf,
        .user = &body,
    };
    r = arena_failed(a) ? err_set(e, -ENOMEM, "make a request")
                        : http_session_new(&conf, &session, e);
    if (r < 0)
        return r;
    struct http_transfer *t = http_transfer_new(session, &transfer);
    r = http_transfer_run(t, e);
    if (r == 0)
        r = read_response(a, http_transfer_result(t)->status, buf_slice(&body), ret, e);
    http_transfer_free(t);
    return r;
}
