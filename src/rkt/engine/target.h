/*
 * target: places to mount on, inside a root that somebody else has filled.
 */
#ifndef RKT_ENGINE_TARGET_H
#define RKT_ENGINE_TARGET_H

#include <sys/types.h>

#include "base/util.h"

/* Opens path below rootfd as O_PATH, with links followed as a process in that root would see them,
 * and never out of it. What is missing is made: folders, and at the end a folder or an empty file.
 * The descriptor or a negated errno. */
int target_open(int rootfd, const char *path, bool folder);
/* The same for what is there already: -ENOENT otherwise. */
int target_find(int rootfd, const char *path);
/* Where the path leads in that root, with links followed as far as they lead to something. 0 or a
 * negated errno. Needs /proc. */
int target_place(int rootfd, const char *path, char **ret);
/* Opens what is there at an absolute path of this process' own root, without following what /proc
 * has for links. flags: of openat(2). The descriptor or a negated errno. */
int target_look(const char *path, int flags);
/* A folder right below the root that must be one, and no link: where /proc and the like go. */
int target_open_top(int rootfd, const char *name, mode_t mode);

#endif
