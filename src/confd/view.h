/*
 * view: the keys that one template sees, with its prefix taken off. Pure.
 */
#ifndef CONFD_VIEW_H
#define CONFD_VIEW_H

#include "etcd-client/keys.h"
#include "template/template.h"

struct view_pair {
    struct slice key, value;
};
/* What functions of a template are given as ctx. */
struct view {
    struct view_pair *pairs; /* by key */
    size_t n;
};

/* How wishes select keys: an etcd or Vault key stands for itself and what lies below it; file and
 * environment take all that begin so. */
bool view_selects(struct slice wish, struct slice key, bool by_prefix);

/* The keys that the wishes select, without prefix. The pairs lie in the arena, and look into it and
 * into all. 0 or -ENOBUFS. */
int view_make(struct arena *a, const struct keys *all, const struct slice *wishes, size_t n,
              struct slice prefix, bool by_prefix, struct view *ret);

const struct view_pair *view_get(const struct view *v, struct slice key);
/* The first pair whose key is not before this one. */
size_t view_seek(const struct view *v, struct slice key);

/* exists, get, gets, getv, getvs, ls, lsdir; ctx is a struct view. */
extern const struct template_func view_funcs[];

#endif
