/*
 * source_internal: what a backend is to source.c: a row of functions.
 */
#ifndef CONFD_SOURCE_INTERNAL_H
#define CONFD_SOURCE_INTERNAL_H

#include "confd/source.h"

struct source_ops {
    const char *name;
    bool by_prefix;
    /* What it keeps, in *ret. */
    int (*open)(struct source *s, void **ret, struct err *e);
    void (*close)(void *state);
    /* All keys as they are now, into fresh. NULL: it keeps a copy of its own. */
    int (*read)(struct source *s, void *state, struct keys *fresh, struct err *e);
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
    bool is_read, is_tried;
};

extern const struct source_ops source_etcd, source_etcd_v2, source_vault, source_file, source_env;

#endif
