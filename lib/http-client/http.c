#include "http-client/http.h"

#include <strings.h>

#include "http-client/libcurl.h"

/* Go's client waits one to one and a half seconds between attempts. */
#define RETRY_WAIT_US 1000000

struct http {
    struct http_conf conf;
    CURL *curl;
    char *base;
    char *connect_to; /* "name:port:host:port", when the certificate bears another name */
    char error[CURL_ERROR_SIZE];
    struct buf *body;
    FILE *to;
    char *location;
};

static size_t take_body(char *p, size_t size, size_t n, void *ctx)
{
    struct http *h = ctx;
    long status = 0;

    if (h->to)
        libcurl.easy_getinfo(h->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status >= 200 && status < 300)
        return fwrite(p, size, n, h->to) == n && fflush(h->to) == 0 ? size * n : 0;
    return buf_append(h->body, p, size * n) < 0 ? 0 : size * n;
}

static size_t take_header(char *p, size_t size, size_t n, void *ctx)
{
    static const char name[] = "location:";
    struct http *h = ctx;
    size_t len = size * n, at = sizeof name - 1;

    if (len > at && strncasecmp(p, name, at) == 0) {
        while (at < len && p[at] == ' ')
            at++;
        while (len > at && (p[len - 1] == '\r' || p[len - 1] == '\n'))
            len--;
        free(h->location);
        h->location = xasprintf("%.*s", (int)(len - at), p + at);
    }
    return size * n;
}

static bool gives_up(const struct http *h)
{
    return h->conf.gives_up && h->conf.gives_up(h->conf.ctx);
}

static int on_progress(void *ctx, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent)
{
    return gives_up(ctx);
}

static bool is_https(const char *url)
{
    return strncasecmp(url, "https://", 8) == 0;
}

/* "https://real:8200" asked for as "https://name:8200" and sent to real: the only way to give
 * libcurl another name for both SNI and the check. */
static void use_server_name(struct http *h)
{
    const char *host = h->base + strlen("https://");
    const char *port = strrchr(host, ':');
    int host_len = (int)(port ? (size_t)(port - host) : strlen(host));

    if (port && strchr(port, ']')) {
        port = NULL; /* the colon is inside [::1] */
        host_len = (int)strlen(host);
    }
    const char *digits = port ? port + 1 : "443";
    h->connect_to =
        xasprintf("%s:%s:%.*s:%s", h->conf.tls_server_name, digits, host_len, host, digits);
    char *base = xasprintf("https://%s:%s", h->conf.tls_server_name, digits);
    free(h->base);
    h->base = base;
}

/* Whoever names an authority trusts no other: the system's are left out, which libcurl would add.
 */
static void set_authorities(struct http *h)
{
    const struct http_conf *c = &h->conf;

    if (!c->ca_bytes && !c->ca_cert && !c->ca_path)
        return;
    libcurl.easy_setopt(h->curl, CURLOPT_CAINFO, NULL);
    libcurl.easy_setopt(h->curl, CURLOPT_CAPATH, c->ca_path);
    if (c->ca_bytes) {
        struct curl_blob blob = {(void *)(uintptr_t)c->ca_bytes, strlen(c->ca_bytes),
                                 CURL_BLOB_COPY};
        libcurl.easy_setopt(h->curl, CURLOPT_CAINFO_BLOB, &blob);
    } else if (c->ca_cert) {
        libcurl.easy_setopt(h->curl, CURLOPT_CAINFO, c->ca_cert);
    }
}

static void set_tls(struct http *h)
{
    const struct http_conf *c = &h->conf;

    libcurl.easy_setopt(h->curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    set_authorities(h);
    if (c->client_cert)
        libcurl.easy_setopt(h->curl, CURLOPT_SSLCERT, c->client_cert);
    if (c->client_key)
        libcurl.easy_setopt(h->curl, CURLOPT_SSLKEY, c->client_key);
    if (c->skip_verify) {
        libcurl.easy_setopt(h->curl, CURLOPT_SSL_VERIFYPEER, 0L);
        libcurl.easy_setopt(h->curl, CURLOPT_SSL_VERIFYHOST, 0L);
    }
}

static void set_up(struct http *h)
{
    libcurl.easy_setopt(h->curl, CURLOPT_ERRORBUFFER, h->error);
    libcurl.easy_setopt(h->curl, CURLOPT_NOSIGNAL, 1L);
    libcurl.easy_setopt(h->curl, CURLOPT_PROTOCOLS_STR, "http,https");
    libcurl.easy_setopt(h->curl, CURLOPT_FOLLOWLOCATION, 0L);
    libcurl.easy_setopt(h->curl, CURLOPT_PATH_AS_IS, 1L); /* the server refuses "..", not we */
    libcurl.easy_setopt(h->curl, CURLOPT_TIMEOUT_MS, (long)h->conf.timeout_ms);
    libcurl.easy_setopt(h->curl, CURLOPT_WRITEFUNCTION, take_body);
    libcurl.easy_setopt(h->curl, CURLOPT_WRITEDATA, h);
    libcurl.easy_setopt(h->curl, CURLOPT_HEADERFUNCTION, take_header);
    libcurl.easy_setopt(h->curl, CURLOPT_HEADERDATA, h);
    if (h->conf.proxy)
        libcurl.easy_setopt(h->curl, CURLOPT_PROXY, h->conf.proxy);
    if (h->conf.gives_up) {
        libcurl.easy_setopt(h->curl, CURLOPT_XFERINFOFUNCTION, on_progress);
        libcurl.easy_setopt(h->curl, CURLOPT_XFERINFODATA, h);
        libcurl.easy_setopt(h->curl, CURLOPT_NOPROGRESS, 0L);
    }
    set_tls(h);
}

static int set_address(struct http *h, struct err *e)
{
    const char *a = h->conf.address;

    if (strncmp(a, "unix://", 7) == 0) {
        libcurl.easy_setopt(h->curl, CURLOPT_UNIX_SOCKET_PATH, a + 7);
        h->base = xstrdup("http://localhost");
        return 0;
    }
    if (strncasecmp(a, "http://", 7) != 0 && !is_https(a))
        return err_set(e, ERR_USAGE,
                       "address '%s': expected http://HOST:PORT, https://HOST:PORT or "
                       "unix:///PATH",
                       a);
    h->base = xstrdup(a);
    for (size_t n = strlen(h->base); n && h->base[n - 1] == '/'; n--)
        h->base[n - 1] = 0;
    if (h->conf.tls_server_name && is_https(h->base))
        use_server_name(h);
    return 0;
}

int http_new(const struct http_conf *conf, struct http **ret, struct err *e)
{
    if (libcurl_load(e) < 0)
        return ERR_CONFIG;
    struct http *h = xcalloc(1, sizeof *h);

    h->conf = *conf;
    h->curl = libcurl.easy_init();
    if (!h->curl) {
        free(h);
        return err_set(e, -ENOMEM, "libcurl");
    }
    int r = set_address(h, e);
    if (r < 0) {
        http_free(h);
        return r;
    }
    set_up(h);
    *ret = h;
    return 0;
}

void http_free(struct http *h)
{
    if (!h)
        return;
    libcurl.easy_cleanup(h->curl);
    free(h->base);
    free(h->connect_to);
    free(h->location);
    free(h);
}

const char *http_base(const struct http *h)
{
    return h->base;
}

/* PUT and POST without a body still say Content-Length: 0. */
static void set_body(struct http *h, const struct http_request *rq)
{
    if (rq->body.p || rq->method[0] == 'P') {
        libcurl.easy_setopt(h->curl, CURLOPT_POSTFIELDS,
                            rq->body.p ? (const char *)rq->body.p : "");
        libcurl.easy_setopt(h->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)rq->body.n);
    } else {
        libcurl.easy_setopt(h->curl, CURLOPT_HTTPGET, 1L);
    }
    libcurl.easy_setopt(h->curl, CURLOPT_CUSTOMREQUEST, rq->method);
}

static struct curl_slist *header_list(const struct http_request *rq)
{
    struct curl_slist *list = NULL;

    for (const char *const *line = rq->headers; line && *line; line++)
        list = libcurl.slist_append(list, *line);
    /* libcurl would wait for a 100 before a larger body, and call every body a form. */
    list = libcurl.slist_append(list, "Expect:");
    return rq->body.p ? list : libcurl.slist_append(list, "Content-Type:");
}

/* Upstream's words for a failed exchange begin with the verb as Go writes it: Get "URL": why. */
static int no_answer(const struct http_request *rq, const char *url, const char *why, struct err *e)
{
    char verb[16];

    snprintf(verb, sizeof verb, "%s", rq->method);
    for (char *p = verb + 1; verb[0] && *p; p++)
        *p = (char)(*p | 0x20);
    return err_set(e, ERR_UNAVAILABLE, "%s \"%s\": %s", verb, url, why);
}

static int perform(struct http *h, const struct http_request *rq, struct http_reply *ret,
                   struct err *e)
{
    struct curl_slist *headers = header_list(rq);
    struct curl_slist *connect = h->connect_to ? libcurl.slist_append(NULL, h->connect_to) : NULL;
    long status = 0;

    libcurl.easy_setopt(h->curl, CURLOPT_CONNECT_TO, connect);
    libcurl.easy_setopt(h->curl, CURLOPT_URL, ret->url);
    libcurl.easy_setopt(h->curl, CURLOPT_HTTPHEADER, headers);
    set_body(h, rq);
    h->body = &ret->body;
    h->to = rq->to;
    libcurl.easy_setopt(h->curl, CURLOPT_TIMEOUT_MS, rq->patient ? 0L : (long)h->conf.timeout_ms);
    h->error[0] = 0;
    CURLcode code = libcurl.easy_perform(h->curl);
    libcurl.easy_getinfo(h->curl, CURLINFO_RESPONSE_CODE, &status);
    libcurl.easy_setopt(h->curl, CURLOPT_HTTPHEADER, NULL);
    libcurl.slist_free_all(headers);
    libcurl.slist_free_all(connect);
    ret->status = (unsigned)status;
    if (code == CURLE_OK)
        return 0;
    return no_answer(rq, ret->url, h->error[0] ? h->error : libcurl.easy_strerror(code), e);
}

static bool worth_retrying(int r, unsigned status)
{
    return r < 0 || status == 412 || (status >= 500 && status != 501);
}

/* The same request until it is answered or the retries are used up. */
static int attempt(struct http *h, const struct http_request *rq, struct http_reply *ret,
                   struct err *e)
{
    for (unsigned tries = 0;; tries++) {
        buf_clear(&ret->body);
        free(take_ptr(&h->location));
        int r = perform(h, rq, ret, e);
        if (tries >= h->conf.retries || !worth_retrying(r, ret->status) || gives_up(h))
            return r;
        usleep(RETRY_WAIT_US);
    }
}

static bool is_redirect(const struct http *h, unsigned status)
{
    return h->conf.follow && h->location && (status == 301 || status == 302 || status == 307);
}

static int follow(struct http *h, const struct http_request *rq, struct http_reply *ret,
                  struct err *e)
{
    char *to = take_ptr(&h->location);

    if (to[0] == '/') {
        char *full = xasprintf("%s%s", h->base, to);
        free(to);
        to = full;
    }
    if (is_https(ret->url) && !is_https(to)) {
        int r = err_set(e, ERR_USAGE, "redirect would cause protocol downgrade (%s)", to);
        free(to);
        return r;
    }
    free(ret->url);
    ret->url = to;
    return attempt(h, rq, ret, e);
}

int http_send(struct http *h, const struct http_request *rq, struct http_reply *ret, struct err *e)
{
    *ret = (struct http_reply){.url = xasprintf("%s%s", h->base, rq->target)};
    buf_init(&ret->body, HTTP_BODY_MAX);
    int r = attempt(h, rq, ret, e);
    if (r == 0 && is_redirect(h, ret->status))
        r = follow(h, rq, ret, e);
    return r;
}
