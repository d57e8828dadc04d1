/*
 * images: CRI's image service on rkt's image store.
 */
#ifndef RKT_CRI_IMAGES_H
#define RKT_CRI_IMAGES_H

#include "rkt/cri/cri.h"
#include "rkt/fetch/image_policy.h"
#include "rkt/store/store.h"

extern const struct grpc_method image_methods[];

int images_new(struct cri *cri, struct images **ret, struct err *e);
/* Everything is freed as the loop runs on. NULL is good. */
void images_close(struct images *images);

/* Whose keys have to have signed the images, or NULL. */
static inline const struct rkt *images_trust(const struct cri *cri)
{
    return cri->conf->require_trust || image_policy_is_enforced(cri->rkt) ? cri->rkt : NULL;
}

struct container_image {
    struct image image; /* resolved */
    const char *id;     /* "sha256:HEX", as the image service reports it */
    const char *name;   /* its first tag, or else as ref */
    const char *ref;    /* "REPOSITORY@sha256:HEX", or else as id */
};
/* Finds the image for a container by anything that ImageStatus takes, and never pulls. It reads the
 * store, so only a job may call it. The result lies in the arena. CRI_NOT_FOUND if there is none,
 * and ERR_NOT_TRUSTED if it may not run. */
int images_resolve(const struct cri *cri, struct store *store, struct arena *a,
                   const Cri__ImageSpec *spec, struct container_image *ret, struct err *e);

#endif
