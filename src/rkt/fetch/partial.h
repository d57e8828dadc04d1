/*
 * partial: the file into which an ACI is downloaded, found again by the next try, even of another
 * process, as long as the server says that it is still the same image.
 */
#ifndef RKT_FETCH_PARTIAL_H
#define RKT_FETCH_PARTIAL_H

#include "rkt/fetch/fetcher.h"

struct partial {
    struct fetcher *f;
    char *path;
    char *note;      /* under which the validator is remembered */
    int fd;          /* locked */
    uint64_t have;   /* bytes that may be gone on with */
    char *validator; /* an ETag or a date, or NULL: then it cannot be */
};

/* Waits while another process downloads the same. */
int partial_open(struct fetcher *f, const char *url, struct partial *ret, struct err *e);
/* keep: for another try. */
void partial_close(struct partial *p, bool keep);

/* For struct http_download, whose ctx is the partial. */
int partial_write(struct http_download *t, uint64_t offset, const void *p, size_t n, struct err *e);

/* A private file without a name, in the store's folder. A descriptor or a negated errno. */
int partial_anonymous(const struct rkt *r);

#endif
