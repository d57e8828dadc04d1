#include "rkt/fetch/discover.h"

/* One page. The count of what it names; a page that is not there names nothing. */
static int ask_page(struct http_session *h, struct arena *a, const char *url, const char *kind,
                    const char *name, struct discovered *ret, struct err *e)
{
    struct http_download t = {.url = url, .accept = "text/html", .arena = a, .tries = 2};
    cleanup_buf struct buf page;

    buf_init(&page, DISCOVERY_PAGE_MAX);
    int r = download_get(h, &t, &page, e);
    if (r < 0)
        return r;
    /* What is found are copies, so the page may go. */
    r = discovery_scan(a, buf_slice(&page), kind, name, ret);
    return r < 0 ? err_set(e, r, "read the page %s", url)
           : r   ? r
                 : err_set(e, ERR_NOT_FOUND, "%s says nothing of %s", url, name);
}

static int ask_schemes(const struct rkt *r, struct http_session *h, struct arena *a,
                       const char *kind, const char *name, int length, struct discovered *ret,
                       struct err *e)
{
    static const char *const schemes[] = {"https", "http"};
    int n = 0;

    for (size_t i = 0; i < (r->insecure & INSECURE_HTTP ? 2 : 1); i++) {
        cleanup_free char *url = xasprintf("%s://%.*s?ac-discovery=1", schemes[i], length, name);
        n = ask_page(h, a, url, kind, name, ret, e);
        if (n > 0)
            return n;
        if (r->debug)
            fprintf(stderr, "discovery: %s\n", e->msg);
    }
    return n;
}

int discover(const struct rkt *r, struct http_session *h, struct arena *a, const char *kind,
             const char *name, struct discovered ret[static DISCOVERY_TAGS_MAX], size_t *ret_n,
             struct err *e)
{
    struct err first = {0}, last = {0};

    for (int length = (int)strlen(name); length > 0;) {
        int n = ask_schemes(r, h, a, kind, name, length, ret, &last);
        if (n > 0) {
            *ret_n = (size_t)n;
            return 0;
        }
        if (!first.code)
            first = last;
        while (length > 0 && name[--length] != '/')
            ;
    }
    return err_set(e, ERR_NOT_FOUND, "no \"%s\" for %s: %s", kind, name, first.msg);
}
