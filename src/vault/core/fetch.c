#include "vault/core/fetch.h"

#include <curl/curl.h>
#include <pthread.h>

#include "base/buf.h"
#include "vault/core/outside.h"
#include "vault/core/place.h"
#include "vault/core/vault.h"

static void cleanup_curl_p(CURL **c)
{
    curl_easy_cleanup(*c);
}
static void cleanup_list_p(struct curl_slist **l)
{
    curl_slist_free_all(*l);
}

static pthread_once_t once = PTHREAD_ONCE_INIT;

static void init(void)
{
    curl_global_init(CURL_GLOBAL_DEFAULT);
}

static size_t take_bytes(char *p, size_t size, size_t n, void *ctx)
{
    /* A short count ends the transfer with CURLE_WRITE_ERROR. */
    return buf_append(ctx, p, size * n) == 0 ? size * n : 0;
}

static const char *scheme_of(const char *url)
{
    return !strncasecmp(url, "https://", 8)  ? "https"
           : !strncasecmp(url, "http://", 7) ? "http"
                                             : NULL;
}

static void set_trust(CURL *c, struct slice ca_pem)
{
    struct curl_blob blob = {(void *)(uintptr_t)ca_pem.p, ca_pem.n, CURL_BLOB_COPY};

    if (!ca_pem.n)
        return;
    curl_easy_setopt(c, CURLOPT_CAINFO_BLOB, &blob);
    curl_easy_setopt(c, CURLOPT_CAPATH, NULL); /* else the system's authorities count too */
}

static void set_bounds(CURL *c, const char *scheme, bool redirects)
{
    curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, scheme);
    curl_easy_setopt(c, CURLOPT_REDIR_PROTOCOLS_STR, scheme);
    curl_easy_setopt(c, CURLOPT_FOLLOWLOCATION, redirects ? 1L : 0L);
    curl_easy_setopt(c, CURLOPT_MAXREDIRS, FETCH_REDIRECTS_MAX);
    curl_easy_setopt(c, CURLOPT_CONNECTTIMEOUT_MS, FETCH_CONNECT_MS);
    curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, FETCH_TOTAL_MS);
    /* A name server that says nothing does not make the limit longer. */
    curl_easy_setopt(c, CURLOPT_QUICK_EXIT, 1L);
    curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(c, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
}

static struct curl_slist *headers_of(const struct fetch *f)
{
    cleanup_free char *accept = xasprintf("Accept: %s", f->accept ? f->accept : "application/json");
    struct curl_slist *l = NULL;

    l = curl_slist_append(l, accept);
    if (f->bearer) {
        char *bearer = xasprintf("Authorization: Bearer %s", f->bearer);
        l = curl_slist_append(l, bearer);
        explicit_bzero(bearer, strlen(bearer));
        free(bearer);
    }
    return l;
}

static void forget_headers(struct curl_slist *l)
{
    for (; l; l = l->next)
        explicit_bzero(l->data, strlen(l->data));
}

/* Called each second at least. Not 0: give up. */
static int on_progress(void *ctx, curl_off_t total, curl_off_t now, curl_off_t up, curl_off_t upped)
{
    const struct vault *v = ctx;

    return outside_ending(v->outside);
}

static CURLcode perform(struct vault *v, CURL *c)
{
    curl_easy_setopt(c, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(c, CURLOPT_XFERINFODATA, v);
    curl_easy_setopt(c, CURLOPT_NOPROGRESS, 0L);
    place_wait(v, true);
    CURLcode code = curl_easy_perform(c);
    place_wait(v, false);
    return code;
}

/* "https://host:port" of an address: what answers or does not. */
static char *origin_of(const char *url)
{
    const char *host = strstr(url, "://") + 3;

    return xasprintf("%.*s", (int)(host + strcspn(host, "/?#") - url), url);
}

static int explain(CURLcode code, const char *detail, struct err *e)
{
    if (code == CURLE_WRITE_ERROR)
        return err_set(e, ERR_LIMIT, "the answer is longer than %u bytes", FETCH_BODY_MAX);
    return err_set(e, ERR_UNAVAILABLE, "%s", *detail ? detail : curl_easy_strerror(code));
}

/* Of the last answer, after redirects; empty when it has none. */
static struct slice header_of(struct request *rq, CURL *c, const char *name)
{
    struct curl_header *h;

    if (curl_easy_header(c, name, 0, CURLH_HEADER, -1, &h) != CURLHE_OK)
        return SLICE_EMPTY;
    return slice_str(arena_dup(rq->arena, h->value, strlen(h->value)) ?: "");
}

int fetch_get(struct request *rq, const struct fetch *f, long *ret_status, struct slice *ret_body,
              struct err *e)
{
    __attribute__((cleanup(cleanup_list_p))) struct curl_slist *headers = NULL;
    __attribute__((cleanup(cleanup_curl_p))) CURL *c = NULL;
    char detail[CURL_ERROR_SIZE] = "";
    const char *scheme = scheme_of(f->url);
    cleanup_buf struct buf body;

    buf_init(&body, FETCH_BODY_MAX);
    pthread_once(&once, init);
    if (!scheme)
        return err_set(e, ERR_CONFIG, "expected an address that begins with https:// or http://");
    /* A line end in the token would become a header of its own. */
    if (f->bearer && strpbrk(f->bearer, "\r\n"))
        return err_set(e, ERR_CONFIG, "the token holds a line end");
    cleanup_free char *origin = origin_of(f->url);
    int r = outside_begin(rq, origin, e);
    if (r < 0)
        return r;
    c = curl_easy_init();
    headers = c ? headers_of(f) : NULL;
    if (!headers)
        return -ENOMEM;
    set_bounds(c, scheme, !f->bearer);
    set_trust(c, f->ca_pem);
    curl_easy_setopt(c, CURLOPT_URL, f->url);
    curl_easy_setopt(c, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(c, CURLOPT_USERAGENT, "vault/" VAULT_VERSION); /* GitHub refuses without */
    curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, take_bytes);
    curl_easy_setopt(c, CURLOPT_WRITEDATA, &body);
    curl_easy_setopt(c, CURLOPT_ERRORBUFFER, detail);
    CURLcode code = perform(rq->vault, c);
    if (code == CURLE_OPERATION_TIMEDOUT)
        outside_silent(rq, origin);
    forget_headers(headers);
    if (code != CURLE_OK)
        return explain(code, detail, e);
    curl_easy_getinfo(c, CURLINFO_RESPONSE_CODE, ret_status);
    if (f->link)
        *f->link = header_of(rq, c, "Link");
    *ret_body = slice_of(arena_dup(rq->arena, body.p, body.n), body.n);
    return ret_body->p ? 0 : -ENOMEM;
}
