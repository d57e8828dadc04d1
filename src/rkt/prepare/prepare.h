/*
 * prepare: from a composed manifest and images to a pod's folder that only has to be started
 * (docs/formats/rkt-pod.md). All that takes time is done here.
 */
#ifndef RKT_PREPARE_PREPARE_H
#define RKT_PREPARE_PREPARE_H

#include "rkt/pod/pod.h"
#include "rkt/prepare/compose.h"

struct prepare {
    const struct rkt *r;
    struct store *store;
    struct arena *a;
    const struct composed *pod;
    const struct image *images; /* of each app */
    const char *engine;         /* for the file `engine`; NULL: ours */
    bool copy_roots;            /* --no-overlay: each app gets a copy of its image */
    bool private_users;
    const struct sandbox_flags *sandbox; /* of a mutable pod, or NULL */
    void (*note)(const char *fmt, ...);  /* tells the user something that is no error; or NULL */
    /* It takes the place of user_complete, or is NULL. */
    int (*set_user)(void *ctx, int root, struct ac_app *app, struct err *e);
    void *ctx;
    bool lasting; /* has to outlast a crash of the machine: `prepare`, but not `run` */
};

/* Fills the folder of a pod that is being prepared (pod_new), and moves it to prepared/. Whoever
 * fails leaves it to gc. Needs root. */
int prepare_pod(const struct prepare *wanted, struct pod *pod, struct err *e);
/* The part of that which makes the files of the apps and the volumes, with copy_roots as it is. */
int prepare_apps(const struct prepare *p, int podfd, struct err *e);

#endif
