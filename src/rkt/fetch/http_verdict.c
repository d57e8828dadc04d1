/* What to make of a try that has ended: done, once more, or an error that helps. */
#include "base/backoff.h"
#include "base/clock.h"
#include "rkt/fetch/http_internal.h"

#define PROGRESS   (1 << 20) /* bytes that make up for a failed try */
#define TRIES_DOWN 2u        /* where nobody answers at all */

static bool is_passing(CURLcode code)
{
    switch (code) {
    case CURLE_COULDNT_CONNECT:
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_PARTIAL_FILE:
    case CURLE_GOT_NOTHING:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_HTTP2:
    case CURLE_HTTP2_STREAM:
        return true;
    default:
        return false;
    }
}

static bool is_busy(long status)
{
    return status == 408 || status == 429 || (status >= 500 && status != 501 && status != 505);
}

/* Whether another try is left, and when. */
static bool may_again(struct flight *f, CURLcode code, uint64_t *ret_wait_ns)
{
    static const struct backoff retry = {.first = NS_PER_S / 2, .max = 32 * NS_PER_S, .factor = 2};
    unsigned max = f->t->tries ? f->t->tries : HTTP_TRIES;
    curl_off_t asked_s = 0;

    if (code == CURLE_COULDNT_CONNECT)
        max = MIN(max, TRIES_DOWN);
    if (f->t->done >= f->mark + PROGRESS) {
        f->mark = f->t->done;
        f->tries = 0;
    }
    *ret_wait_ns = backoff_delay(&retry, f->tries);
    if (code == CURLE_OK)
        curl_easy_getinfo(f->c, CURLINFO_RETRY_AFTER, &asked_s);
    if (asked_s > 0)
        *ret_wait_ns = (uint64_t)asked_s * NS_PER_S;
    return ++f->tries < max && asked_s <= HTTP_WAIT_MAX_S;
}

/* The host of a URL: enough to know whom to ask, and no secret of a query. */
static int host_of(const char *url, const char **ret)
{
    const char *p = strstr(url, "://");

    *ret = p ? p + 3 : url;
    return (int)strcspn(*ret, "/?#");
}

/* What helps, beside the reason. */
static const char *advice_for(CURLcode code)
{
    switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
        return " (SSL_CERT_FILE names other authorities; --insecure-options=tls goes without)";
    case CURLE_SSL_CONNECT_ERROR:
        return " (if it speaks no TLS at all: --insecure-options=http)";
    case CURLE_UNSUPPORTED_PROTOCOL:
        return " (it leads to an address without TLS: --insecure-options=http allows that)";
    case CURLE_SSL_CACERT_BADFILE:
        return " (this machine has no list of authorities: install the package ca-certificates)";
    default:
        return "";
    }
}

static int explain_code(struct flight *f, CURLcode code, struct err *e)
{
    const char *host;
    int n = host_of(f->t->url, &host);

    f->t->refused = code == CURLE_COULDNT_CONNECT || code == CURLE_SSL_CONNECT_ERROR ||
                    code == CURLE_SSL_CACERT_BADFILE;
    if (f->failure.code)
        return err_say(e, f->failure.code, "%.*s: %s", n, host, f->failure.msg);
    return err_set(e, ERR_UNAVAILABLE, "%.*s: %s%s", n, host,
                   f->detail[0] ? f->detail : curl_easy_strerror(code), advice_for(code));
}

int http_status(const struct transfer *t, struct err *e)
{
    static const struct {
        long status;
        int code;
        const char *text;
    } known[] = {
        {401, ERR_NOT_TRUSTED, "wants other credentials than it got (see auth.d)"},
        {403, ERR_NOT_TRUSTED, "does not let us have it"},
        {404, ERR_NOT_FOUND, "does not have it"},
        {429, ERR_UNAVAILABLE, "has been asked too often: try again later, or with credentials"},
    };
    long status = t->status;
    const char *host;
    int n = host_of(t->url, &host);

    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (known[i].status == status)
            return err_set(e, known[i].code, "%.*s %s (HTTP status %ld)", n, host, known[i].text,
                           status);
    return err_set(e, ERR_UNAVAILABLE, "%.*s answered with HTTP status %ld", n, host, status);
}

static void keep_answer(struct flight *f)
{
    struct transfer *t = f->t;
    long redirects = 0;

    curl_easy_getinfo(f->c, CURLINFO_RESPONSE_CODE, &t->status);
    curl_easy_getinfo(f->c, CURLINFO_REDIRECT_COUNT, &redirects);
    if (redirects) /* who keeps the blobs for a registry may not ask for the registry's passwords */
        t->challenge = NULL;
    t->problem = t->arena ? arena_dup(t->arena, f->problem.p, f->problem.n) : NULL;
}

static bool is_short(const struct transfer *t)
{
    return t->size && (t->status == 200 || t->status == 206) && t->done < t->size;
}

enum verdict flight_judge(struct flight *f, CURLcode code, uint64_t *ret_wait_ns, int *ret,
                          struct err *e)
{
    struct transfer *t = f->t;

    keep_answer(f);
    if (code != CURLE_OK) {
        if (!f->failure.code && is_passing(code) && may_again(f, code, ret_wait_ns))
            return VERDICT_AGAIN;
        *ret = explain_code(f, code, e);
        return VERDICT_FAILED;
    }
    if (t->status == 200 && f->at == UINT64_MAX)
        t->done = 0; /* an empty answer instead of the part that was asked for */
    if (t->status == 416 && f->from) {
        t->done = 0; /* what is here is longer than what there is: from the beginning */
        if (may_again(f, code, ret_wait_ns))
            return VERDICT_AGAIN;
    }
    if (is_busy(t->status) && may_again(f, code, ret_wait_ns))
        return VERDICT_AGAIN;
    if (is_short(t)) {
        *ret = err_set(e, ERR_MALFORMED, "the server sent %llu bytes instead of %llu",
                       (unsigned long long)t->done, (unsigned long long)t->size);
        return VERDICT_FAILED;
    }
    if (t->any_status || t->status == 200 || t->status == 206 || t->status == 304)
        return VERDICT_DONE;
    *ret = http_status(t, e);
    return VERDICT_FAILED;
}
