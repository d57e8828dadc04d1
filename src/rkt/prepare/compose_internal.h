/* What the files of compose share: an app, and the pod it is in. */
#ifndef RKT_PREPARE_COMPOSE_INTERNAL_H
#define RKT_PREPARE_COMPOSE_INTERNAL_H

#include "rkt/prepare/compose.h"

/* Says that the arena is used up: ERR_LIMIT. */
static inline int compose_full(const struct compose *c)
{
    return err_say(c->e, ERR_LIMIT, "the pod's manifest is too large");
}
/* Zeroed memory for so many, or NULL. */
static inline void *compose_room(const struct compose *c, size_t count, size_t size)
{
    void *p = arena_alloc(c->a, count * size);

    if (p)
        memset(p, 0, count * size);
    return p;
}
static inline size_t words_count(words list)
{
    size_t n = 0;

    while (list && list[n])
        n++;
    return n;
}

/* Adds the "NAME=VALUE" of a flag to the pairs. */
int compose_pairs(const struct compose *c, const char *flag, words list, struct ac_pairs *to);
/* Sets the pod's volumes and ports. */
int compose_pod_flags(const struct compose *c, struct pod_manifest *m);
/* What holds for every pod, whoever wrote its manifest. */
int compose_finish(const struct compose *c, const struct image *images, struct composed *ret);

/* App i of ret, zeroed: what its image says, with what the user wishes. */
int compose_app(const struct compose *c, const struct app_wish *wish, const struct image *image,
                struct composed *ret, size_t i);
/* App i of ret, which the user described himself: with what the image says where he did not. */
int compose_complete_app(const struct compose *c, const struct image *image, struct composed *ret,
                         size_t i);

#endif
