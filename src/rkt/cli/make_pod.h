/*
 * make_pod: what `run` and `prepare` do alike: images are fetched, and become a prepared pod.
 */
#ifndef RKT_CLI_MAKE_POD_H
#define RKT_CLI_MAKE_POD_H

#include "rkt/cli/run_flags.h"
#include "rkt/pod/pod.h"
#include "rkt/store/store.h"

/* One call of either command. */
struct making {
    const struct rkt *r;
    const struct run_flags *f;
    struct app_wishes apps;
    struct arena a; /* manifests of all apps, and what is made of them */
    struct store *store;
    struct image *images; /* of each app */
    char *engine;         /* for the pod's file `engine`, or NULL */
    bool lasting;         /* the pod outlasts a crash of the machine */
    struct err *e;
};

/* Opens m->store, which the caller closes. 0 and the pod's UUID, or a negative code with m->e set.
 */
int make_pod(struct making *m, char ret_uuid[static UUID_TEXT]);
/* The same for the one app of m, which is added to a mutable pod. */
int make_app(struct making *m, const struct pod *pod);

#endif
