#include "etcd-client/client_http.h"

#include <poll.h>
#include <sys/socket.h>

#define READ_BYTES 16384u

static int send_some(struct page *p)
{
    return client_send(p->fd, p->tls ? tls_conn_output(p->tls) : &p->request);
}

/* 1 when the answer has ended. */
static int receive_some(struct page *p, struct err *e)
{
    uint8_t bytes[READ_BYTES];
    ssize_t n = recv(p->fd, bytes, sizeof bytes, 0);

    if (n < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : err_set(e, -errno, "read");
    if (n == 0)
        return 1;
    if (p->tls)
        return tls_conn_feed(p->tls, slice_of(bytes, (size_t)n), p->answer, e);
    return buf_append(p->answer, bytes, (size_t)n) < 0 ? err_set(e, ERR_LIMIT, "too long") : 0;
}

int page_wait(struct page *p, uint64_t deadline_ns, int wake_fd, struct err *e)
{
    for (;;) {
        int blocked = send_some(p);
        if (blocked < 0)
            return err_set(e, blocked, "write");
        struct pollfd f[] = {{.fd = p->fd, .events = (short)(POLLIN | (blocked ? POLLOUT : 0))},
                             {.fd = wake_fd, .events = POLLIN}};
        poll(f, ARRAY_LEN(f), client_wait_ms(deadline_ns));
        if (f[1].revents)
            return -EINTR;
        int r = f[0].revents ? receive_some(p, e) : 0;
        if (r != 0)
            return MIN(r, 0);
        if (client_now_ns() >= deadline_ns)
            return err_set(e, ERR_DEADLINE, "no answer in time");
    }
}

/* Leaves what stands behind the headers of a 200. */
static int take_body(struct buf *answer, struct err *e)
{
    static const char head[] = "HTTP/1.", end[] = "\r\n\r\n";
    const uint8_t *body = answer->n ? memmem(answer->p, answer->n, end, 4) : NULL;

    if (!body || answer->n < 12 || memcmp(answer->p, head, 7) != 0)
        return err_set(e, ERR_MALFORMED, "no answer in HTTP");
    if (memcmp(answer->p + 9, "200", 3) != 0)
        return err_set(e, ERR_UNAVAILABLE, "status %.3s", (const char *)answer->p + 9);
    buf_consume(answer, (size_t)(body - answer->p) + 4);
    return 0;
}

int page_tls(const struct client_conf *conf, struct tls_context **ret, struct err *e)
{
    const struct tls_files files = {.cert = conf->cert,
                                    .key = conf->key,
                                    .trusted_ca = conf->cacert,
                                    .skip_verify = conf->insecure_skip_tls_verify,
                                    .http1_only = true};

    return tls_client_context(&files, ret, e);
}

int page_open(struct page *p, const struct endpoint *ep, struct tls_context *tls,
              struct slice request, uint64_t deadline_ns, struct err *e)
{
    int r = client_dial(ep, deadline_ns, &p->fd, e);

    if (r < 0)
        return r;
    if (!ep->tls) {
        buf_init(&p->request, request.n);
        return buf_append_slice(&p->request, request);
    }
    p->tls = tls_conn_new(tls, ep->server_name ? ep->server_name : ep->host);
    return tls_conn_write(p->tls, request);
}

void page_close(struct page *p)
{
    if (p->tls)
        tls_conn_free(p->tls);
    if (p->fd >= 0)
        close(p->fd);
    buf_deinit(&p->request);
    *p = (struct page){.fd = -1, .answer = p->answer};
}

static int get(const struct client_conf *conf, const struct endpoint *ep, const char *path,
               struct buf *ret_body, struct err *e)
{
    const uint64_t deadline_ns =
        client_now_ns() + (conf->dial_timeout_ns ?: CLIENT_DIAL_TIMEOUT_NS);
    cleanup_free char *request =
        xasprintf("GET %s HTTP/1.0\r\nHost: %s\r\n\r\n", path, ep->authority);
    struct page p = {.fd = -1, .answer = ret_body};
    struct tls_context *context = NULL;
    int r = ep->tls ? page_tls(conf, &context, e) : 0;

    if (r == 0)
        r = page_open(&p, ep, context, slice_str(request), deadline_ns, e);
    if (r == 0)
        r = page_wait(&p, deadline_ns, -1, e);
    page_close(&p);
    tls_context_free(context);
    return r < 0 ? r : take_body(ret_body, e);
}

int client_http_get(const struct client_conf *conf, const char *path, struct buf *ret_body,
                    struct err *e)
{
    struct endpoint ep = {0};
    struct err why = {0};
    int r = endpoint_parse(&ep, conf->endpoints[0], conf->cacert || conf->cert || conf->key, &why);

    ep.server_name = conf->server_name ? xstrdup(conf->server_name) : NULL;
    if (r == 0)
        r = get(conf, &ep, path, ret_body, &why);
    if (r < 0)
        r = err_set(e, r, "get %s from %s: %s", path, conf->endpoints[0], why.msg);
    endpoint_deinit(&ep);
    return r;
}
