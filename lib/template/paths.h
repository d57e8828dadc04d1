/*
 * paths: names with slashes, as Go's package path treats them. Keys of the store are such names.
 */
#ifndef TEMPLATE_PATHS_H
#define TEMPLATE_PATHS_H

#include "base/arena.h"
#include "base/slice.h"

/* All return views into their argument, or memory of the arena; p NULL when that is used up. */

/* The shortest name that means the same: "/a//b/../c/" is "/a/c", "" is ".". */
struct slice path_clean(struct arena *a, struct slice p);
/* Both with a slash between, cleaned; an empty one is left out. */
struct slice path_join(struct arena *a, struct slice p, struct slice q);
/* Its last part: "/" of "/", "." of "". */
struct slice path_base(struct slice p);
/* All but that, cleaned. */
struct slice path_dir(struct arena *a, struct slice p);

/* Whether the whole name fits a pattern: * (any characters but /), ? (one), [a-z], [^a-z], \x. 1,
 * 0, or -EINVAL: no pattern. */
int path_match(struct slice pattern, struct slice name);
/* How many bytes of the pattern stand for themselves. */
size_t path_literal(struct slice pattern);

#endif
