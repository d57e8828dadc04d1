/*
 * review: taking keys into the store of the trusted, after the user has looked at them.
 */
#ifndef RKT_FETCH_REVIEW_H
#define RKT_FETCH_REVIEW_H

#include "rkt/fetch/download.h"

struct review {
    const char *prefix; /* of names; NULL: for all images */
    bool skip;          /* trust without asking */
    bool terminal_only; /* stdin is somebody else's unless it is a terminal */
    bool takes_cosign;  /* Keys that are discovered for an ACI have no say over registries. */
    FILE *out;          /* where it is talked about */
};

/* How keys are fetched: --insecure-options of images are not for them, only "pubkey" is. */
struct rkt review_rkt(const struct rkt *r);

/* Shows each key (a file, or an https:// URL) and, unless that is skipped, asks on stdin. A key
 * that is declined is no error. ERR_UNAVAILABLE: there is no terminal to ask on. */
int review_add(const struct rkt *r, struct http_session *h, const char *const *locations, size_t n,
               const struct review *how, struct err *e);

/* Where the keys of a prefix are, as its web page says; NULL-terminated, in the arena.
 * ERR_NOT_FOUND when none are named. */
int review_discover(const struct rkt *r, struct http_session *h, struct arena *a,
                    const char *prefix, const char ***ret, struct err *e);

#endif
