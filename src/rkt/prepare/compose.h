/*
 * compose: a pod's complete manifest, out of images and wishes. Pure.
 *
 * The environment of an app, the later wins: the image's, --environment, --set-env-file, --set-env;
 * then --inherit-env and the defaults (PATH and its kin) fill gaps.
 */
#ifndef RKT_PREPARE_COMPOSE_H
#define RKT_PREPARE_COMPOSE_H

#include "rkt/prepare/mounts.h"
#include "rkt/prepare/rights.h"
#include "rkt/prepare/wish.h"
#include "rkt/store/store.h"

/* What all apps of the pod share. */
struct compose {
    struct arena *a;
    const struct pod_flags *flags;
    struct ac_pairs env;        /* of --set-env-file and --set-env */
    const char *const *inherit; /* of --inherit-env; or NULL */
    /* Volumes beside those of the flags, and mounts of them for every app. */
    const struct ac_volume *volumes;
    const struct ac_mount *mounts;
    size_t nvolumes, nmounts;
    struct err *e;
};

struct composed {
    struct pod_manifest manifest;
    struct implicit_volumes implicit;
    struct asked_rights rights; /* what images give their apps */
    bool *keep_filter;          /* of each app: see rights_keep_filter */
};

/* images[i]: of apps[i], resolved. ret borrows from all arguments. 0; ERR_CONFIG, ERR_MALFORMED for
 * what does not go together; ERR_LIMIT; -EOPNOTSUPP for an isolator that cannot be enforced; -EPERM
 * for rights that only root may give. */
int compose_wishes(const struct compose *c, const struct app_wish *apps, const struct image *images,
                   size_t n, struct composed *ret);
/* The same of a manifest that the user wrote (--pod-manifest); images[i] is of its app i. */
int compose_manifest(const struct compose *c, const struct pod_manifest *m,
                     const struct image *images, struct composed *ret);
/* The manifest of a mutable pod without apps, with the volumes and ports of c->flags. */
int compose_sandbox(const struct compose *c, const struct sandbox_flags *f, struct composed *ret);
/* Changes the limits of an app of such a pod by memory, cpu, cpu_shares and cgroup_conf. */
int compose_limits(const struct compose *c, const struct app_flags *f, struct pod_app *app);
/* ERR_CONFIG if the files of two apps would have the same name. */
int compose_check_names(const struct pod_manifest *m, struct err *e);

#endif
