/*
 * http_download: downloads over the blocking client, several at once, with retries.
 *
 * Every response has a size limit. A download that fails on its way, or meets a busy server, is
 * tried again after a pause, from the byte that it had reached (RFC 9110, section 14).
 */
#ifndef HTTP_CLIENT_HTTP_DOWNLOAD_H
#define HTTP_CLIENT_HTTP_DOWNLOAD_H

#include "base/arena.h"
#include "base/buf.h"
#include "http-client/http_session.h"

#define HTTP_DOWNLOADS_PARALLEL   4    /* Registries slow down a client that asks for many more. */
#define HTTP_DOWNLOAD_TRIES       5    /* Counted while a download brings nothing new. */
#define HTTP_DOWNLOAD_PAUSE_MAX_S 60   /* A server that asks for a longer pause is given up. */
#define HTTP_DOWNLOAD_PROBLEM_MAX 4096 /* Bytes that are kept of a response that is an error. */

struct http_download {
    /* The request; everything is borrowed. */
    const char *url;
    const char *accept;        /* media types, or NULL */
    const char *authorization; /* the header's value, "Bearer ...", or NULL */
    struct http_aws_key aws;
    const char *if_none_match; /* an ETag: 304 instead of what is known already; or NULL */
    const char *if_range;      /* an ETag or date: resumes at `done` only if it still holds */
    bool may_change;           /* without if_range it begins again instead of resuming */
    const char *label;         /* names it to the observer; NULL: that does not hear of it */
    uint64_t size;             /* bytes it has to have, 0 when not known */
    uint64_t max;              /* without a size, a longer body is an error */
    uint64_t done;             /* bytes that are here already; it is kept current */
    unsigned tries;            /* 0: HTTP_DOWNLOAD_TRIES */
    bool any_status;           /* a status other than 200, 206 and 304 is no error */
    struct arena *arena;       /* for the response's strings; NULL: none are kept */
    void *ctx;
    /* Called when its turn comes, if not NULL. It may set done, and returns 0, 1 if the download
     * is not needed any more, -EBUSY to be called again later, or an error. */
    int (*begin)(struct http_download *d, struct err *e);
    /* Takes bytes at an offset. A server may begin again at 0: then earlier offsets come again. */
    int (*write)(struct http_download *d, uint64_t offset, const void *p, size_t n, struct err *e);
    /* Called when all of it is here, if not NULL. */
    int (*end)(struct http_download *d, struct err *e);

    /* The response. Strings are NULL when absent. */
    long status; /* 0: none came */
    const char *etag, *modified, *type;
    const char *link;      /* Link (RFC 8288) */
    const char *challenge; /* WWW-Authenticate, but never that of a server behind a redirect */
    uint64_t max_age_s;    /* how long it may be used without asking */
    char *problem;         /* the beginning of the body, if the status is not 200 or 206 */

    /* Set in the one download that has made the run fail. */
    enum http_failure failure;
    bool bad_status;
};

/* Hears of the downloads that have a label, to show their progress. */
struct http_download_observer {
    void (*begun)(void *ctx, const struct http_download *d);
    /* Called several times a second, also if no bytes have come. */
    void (*advanced)(void *ctx, uint64_t bytes);
    void (*ended)(void *ctx);
    void *ctx;
};

/* Runs the downloads in their order, HTTP_DOWNLOADS_PARALLEL at a time. The first that fails for
 * good ends the others, which keep what they have. observer may be NULL. Returns 0, what a callback
 * returned, ERR_LIMIT, ERR_MALFORMED (other bytes than were asked for) or ERR_UNAVAILABLE (no
 * response, or a bad status). Messages name the host, never the path or query. */
int http_download_run(struct http_session *s, struct http_download *downloads, size_t n,
                      const struct http_download_observer *observer, struct err *e);

/* Makes out the destination of d, and its maximum the limit. */
void http_download_to_buf(struct http_download *d, struct buf *out);
/* The host and port of d's URL, for messages. */
struct slice http_download_host(const struct http_download *d);

#endif
