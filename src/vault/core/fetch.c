#include "vault/core/fetch.h"

#include "base/buf.h"
#include "http-client/http.h"
#include "vault/core/outside.h"
#include "vault/core/place.h"
#include "vault/core/vault.h"

static bool is_ending(void *ctx)
{
    const struct vault *v = ctx;

    return outside_ending(v->outside);
}

/* "https://host:port" of an address: what answers or does not. */
static char *origin_of(const char *url)
{
    const char *host = strstr(url, "://") + 3;

    return xasprintf("%.*s", (int)(host + strcspn(host, "/?#") - url), url);
}

static int open_session(struct vault *v, const struct fetch *f, struct http_session **ret,
                        struct err *e)
{
    const struct http_session_conf conf = {
        .redirects = &http_redirects_strict,
        .user_agent = "vault/" VAULT_VERSION, /* GitHub refuses without */
        .ca_pem = f->ca_pem.n ? f->ca_pem : SLICE_EMPTY,
        .connect_ms = FETCH_CONNECT_MS,
        .cancelled = is_ending,
        .ctx = v,
    };

    return http_session_new(&conf, ret, e);
}

static struct http_transfer *new_transfer(struct http_session *s, const struct fetch *f,
                                          struct buf *body)
{
    cleanup_free char *accept = xasprintf("Accept: %s", f->accept ?: "application/json");
    cleanup_free char *bearer = f->bearer  ? xasprintf("Authorization: Bearer %s", f->bearer)
                                : f->basic ? xasprintf("Authorization: Basic %s", f->basic)
                                           : NULL;
    const struct slice sent = f->json.n ? f->json : f->form;
    const char *const headers[] = {f->json.n ? "Content-Type: application/json"
                                             : "Content-Type: application/x-www-form-urlencoded",
                                   accept, bearer ?: f->header, bearer ? f->header : NULL, NULL};
    const struct http_transfer_conf conf = {
        .method = f->method
                      ?: sent.n ? "POST"
                                : NULL,
        .url = f->url,
        .headers = sent.n ? headers : headers + 1,
        .body = sent.n ? sent : SLICE_EMPTY,
        .timeout_ms = FETCH_TOTAL_MS,
        .on_body = http_body_to_buf,
        .user = body,
    };
    struct http_transfer *t = http_transfer_new(s, &conf);

    if (bearer)
        explicit_bzero(bearer, strlen(bearer));
    return t;
}

int fetch_run(struct request *rq, const struct fetch *f, long *ret_status, struct slice *ret_body,
              struct err *e)
{
    cleanup_http_session struct http_session *session = NULL;
    cleanup_buf struct buf body = {.max = FETCH_BODY_MAX};

    if (strncasecmp(f->url, "https://", 8) != 0 && strncasecmp(f->url, "http://", 7) != 0)
        return err_set(e, ERR_CONFIG, "expected an address that begins with https:// or http://");
    /* A line end in the token would become a header of its own. */
    if (f->bearer && strpbrk(f->bearer, "\r\n"))
        return err_set(e, ERR_CONFIG, "the token holds a line end");
    cleanup_free char *origin = f->is_own_service ? xstrdup(f->url) : origin_of(f->url);
    int r = outside_begin(rq, origin, e);
    if (r < 0)
        return r;
    r = open_session(rq->vault, f, &session, e);
    if (r < 0)
        return r;

    struct http_transfer *t = new_transfer(session, f, &body);
    place_wait(rq->vault, true);
    r = http_transfer_run(t, e);
    place_wait(rq->vault, false);
    if (http_transfer_result(t)->failure == HTTP_FAILURE_TIMEOUT)
        outside_silent(rq, origin);
    *ret_status = http_transfer_result(t)->status;
    /* Kubernetes ends an HTTP/2 connection with a 401, whose body libcurl may then lose. */
    if (*ret_status == 401 && http_transfer_result(t)->failure == HTTP_FAILURE_INTERRUPTED)
        r = 0;
    if (r == 0 && f->link) {
        const struct slice link = http_transfer_header(t, "Link", 0);
        *f->link = link.p ? slice_str(arena_dup(rq->arena, link.p, link.n) ?: "") : SLICE_EMPTY;
    }
    http_transfer_free(t);
    if (r < 0)
        return r;
    *ret_body = slice_of(arena_dup(rq->arena, body.p, body.n), body.n);
    return ret_body->p ? 0 : -ENOMEM;
}
