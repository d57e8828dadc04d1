/*
 * fetcher: what the kinds of fetching share.
 */
#ifndef RKT_FETCH_FETCHER_H
#define RKT_FETCH_FETCHER_H

#include "rkt/fetch/fetch.h"
#include "rkt/fetch/download.h"
#include "rkt/fetch/layered.h"
#include "rkt/fetch/reference.h"

#define FETCH_MEMORY_MAX ((size_t)64 << 20)

struct fetcher {
    const struct rkt *rkt;
    struct store *store;
    const struct fetch_want *want;
    struct http_session *http; /* opened when something is asked for */
    struct config config;      /* credentials, read then too */
    struct arena arena;
    const struct tpm_policy *policy; /* It is loaded for an image in a registry, and may be NULL. */
    struct { /* passed over, since only a member of the group has fetched it */
        const char *name;
        char key[IMAGE_KEY_MAX];
    } foreign;
};

static inline bool wants_signature(const struct fetcher *f)
{
    return !(f->rkt->insecure & INSECURE_IMAGE);
}

/* Opens f->http and reads the credentials if need be, and warns of checks that are off. */
int fetcher_connect(struct fetcher *f, struct err *e);
/* A line on stderr: "image: ...". debug: only with --debug. */
void fetcher_note(const struct fetcher *f, bool debug, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Notes that root has not taken the image that a member has fetched by this name. */
void fetcher_pass_over(struct fetcher *f, const char *name, const char *key);

/* What is remembered of a URL or reference. */
struct memory {
    char key[IMAGE_KEY_MAX];    /* of an image that is in the store, or "" */
    const char *version;        /* an ETag; or NULL */
    uint64_t fresh_until_s;     /* since 1970: no need to ask before */
    struct documents documents; /* of an image of layers, by which a digest can be checked */
};
/* All empty when nothing is remembered, or the image is gone. Strings lie in f->arena. Of what
 * members of the group may have written root gets the documents alone, which are good for nothing
 * but to follow a digest. */
void fetcher_recall(struct fetcher *f, const char *what, struct memory *ret);
int fetcher_remember(struct fetcher *f, const char *what, const struct memory *m, struct err *e);
/* Whether what is remembered will do, by the pull policy. -ENOENT... ERR_NOT_FOUND when only what
 * is here would do, and nothing is. */
int fetcher_may_use(struct fetcher *f, const char *what, const struct memory *m, bool *ret,
                    struct err *e);

/* ---- ACIs ---- */
struct aci_want {
    const char *name; /* the manifest's has to be that, with these labels; NULL: any */
    const struct ac_pairs *labels;
    bool latest; /* no version was asked for */
};
int aci_fetch_file(struct fetcher *f, const char *path, char ret_key[static IMAGE_KEY_MAX],
                   struct err *e);
/* signature: its URL, or NULL: the image's with .asc. */
int aci_fetch_url(struct fetcher *f, const char *url, const char *signature,
                  const struct aci_want *w, char ret_key[static IMAGE_KEY_MAX], struct err *e);
/* Makes an ACI that a member of the group has fetched root's own, if the signature is good for the
 * kept file by root's keys and the image is what w asks for. An empty signature stands for the kept
 * one. Returns whether it did, with the image in ret_key. If not, the caller downloads it. */
bool aci_adopt(struct fetcher *f, const char *key, struct slice signature, const struct aci_want *w,
               char ret_key[static IMAGE_KEY_MAX]);
/* By discovery, with its publisher's keys if none are trusted for it yet. */
int aci_fetch_name(struct fetcher *f, const char *name, const struct ac_pairs *labels,
                   char ret_key[static IMAGE_KEY_MAX], struct err *e);
/* What an image in the store is built on, and what that is built on. */
int aci_fetch_dependencies(struct fetcher *f, const char *key, struct err *e);

/* ---- layers ---- */
int layout_fetch(struct fetcher *f, const struct ref *ref, char ret_key[static IMAGE_KEY_MAX],
                 struct err *e);

#endif
