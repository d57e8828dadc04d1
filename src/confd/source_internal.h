/*
 * source_internal: what a backend is to source.c: a row of functions.
 */
#ifndef CONFD_SOURCE_INTERNAL_H
#define CONFD_SOURCE_INTERNAL_H

#include "confd/source.h"

#define WISH_FAILED 1

struct source_ops {
    const char *name;
    bool by_prefix;
    /* What it keeps, in *ret. */
    int (*open)(struct source *s, void **ret, struct err *e);
    void (*close)(void *state);
    /* Prepares what it keeps for another round. NULL: it is closed and opened instead. */
    void (*reset)(void *state);
    /* All keys as they are now, into fresh. Without this and read_wish it keeps its own copy. */
    int (*read)(struct source *s, void *state, struct keys *fresh, struct err *e);
    /* The same of one wish. 0; WISH_FAILED, e set: others may work; negative: none would. */
    int (*read_wish)(void *state, struct slice wish, struct keys *fresh, struct err *e);
    /* As source_wait; 0 when something may have changed. NULL: it cannot tell. */
    int (*wait)(struct source *s, void *state, uint64_t timeout_ns, int wake_fd, struct err *e);
    const struct keys *(*keys)(const void *state);
};
struct source {
    const struct source_ops *ops;
    void *state;
    const struct conf *conf;
    const struct slice *wishes;
    size_t n;
    void (*changed)(void *ctx, struct slice key);
    void *ctx;
    struct keys keys;
    struct keys failures; /* wishes that could not be read, each with the reason as its value */
    uint64_t read_ns;     /* when all wishes were last read, or their rights checked */
    bool is_read, is_tried;
};

extern const struct source_ops source_etcd, source_etcd_v2, source_vault, source_file, source_env;

#endif
