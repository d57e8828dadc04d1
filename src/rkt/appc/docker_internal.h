/* What the files of docker share. */
#ifndef RKT_APPC_DOCKER_INTERNAL_H
#define RKT_APPC_DOCKER_INTERNAL_H

#include "rkt/appc/docker.h"
#include "rkt/appc/shape.h"

/* What a conversion works on. */
struct docker_convert {
    struct reader rd;
    const struct json *config; /* the inner one: Env, Cmd... */
    struct image_manifest *to;
    struct ac_app *app;
};

/* Says that the arena is used up: ERR_LIMIT. */
int docker_full(const struct docker_convert *c);
/* The string at key, "" when absent. */
int docker_text(const struct docker_convert *c, const struct json *obj, const char *key,
                const char **ret);
/* The words of both lists, one after the other; either may be NULL. NULL: the arena is used up. */
const char **words_join(struct arena *a, const char *const *one, const char *const *two);

/* Makes c->app, which becomes the manifest's. */
int docker_convert_app(struct docker_convert *c);
/* NULL also for [""], by which an image takes back that of its base. */
const struct json *docker_entrypoint(const struct docker_convert *c);

#endif
