/*
 * walk: resolves a path one name at a time, so that a user's symbolic link cannot lead root to a
 * place that this user could not change.
 *
 * Root follows its own links, and those in a place that only root can write to. It follows any
 * other link only if the link's owner owns what it leads to, or the directory around that. What
 * does not exist belongs to the owner of the nearest directory that does. Other users follow every
 * link.
 *
 * Each directory is held open from its check on, so a link that appears later has no effect.
 */
#ifndef RUNNER_WALK_H
#define RUNNER_WALK_H

#include <limits.h>

#include "base/file.h"

/* An entry of a directory, which need not exist. It is meant for the calls that end in "at", and
 * these must not follow a link at the name. */
struct walk {
    int dir;                 /* opened with O_PATH */
    char name[NAME_MAX + 1]; /* "." for the directory itself */
    bool is_protected;       /* Only root can write to the directory and to those above it. */
};
#define WALK_INIT ((struct walk){.dir = -1})

void walk_deinit(struct walk *w);
#define cleanup_walk __attribute__((cleanup(walk_deinit)))

/* Finds the entry that the path names. A link at its end is followed only with `follow`. Returns 0,
 * -ELOOP for a link that is refused or for too many links, or another negated errno. The caller
 * passes WALK_INIT, and calls walk_deinit in any case. */
int walk_path(const char *path, bool follow, struct walk *ret, struct err *e);

/* These work like root_open and root_open_file on a live target, and set the message. */
int walk_open(const char *path, int flags, struct err *e);
int walk_open_file(const char *path, struct err *e);

#endif
