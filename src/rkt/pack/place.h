/*
 * place: where an entry goes: its folder as a descriptor, and its name in there.
 *
 * Archives list a folder's files one after the other, so the last folder is kept open.
 */
#ifndef RKT_PACK_PLACE_H
#define RKT_PACK_PLACE_H

#include <limits.h>
#include <stdbool.h>

#include "base/err.h"

struct place {
    int root;
    int fd;             /* the folder last asked for, or -1 */
    bool makes_targets; /* A parent may be a link to a directory that is missing. */
    char path[PATH_MAX];
};

void place_init(struct place *p, int root, bool makes_targets); /* root is borrowed */
void place_deinit(struct place *p);
/* The folder in which a clean path lies (place.h keeps it) and the path's last part. Folders that
 * are missing are made, 0755. A negated errno. */
int place_of(struct place *p, const char *path, const char **ret_name);
/* The same of something that has to be there already; the caller closes it. */
int place_open(const struct place *p, const char *path, const char **ret_name);
/* Something that was a folder or a link is no more: what is kept may be wrong. */
void place_forget(struct place *p);

/* Whether an extended attribute is an access or default ACL. */
bool xattr_is_acl(const char *name);

/* Opens what lies beneath root, which links cannot leave. flags as open(2). */
int open_beneath(int root, const char *path, int flags);

#endif
