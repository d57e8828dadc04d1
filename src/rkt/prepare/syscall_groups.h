/*
 * syscall_groups: the sets of system calls that isolators name as "@scope/name", and our own list
 * of what an app may do when nobody says otherwise. Pure.
 */
#ifndef RKT_PREPARE_SYSCALL_GROUPS_H
#define RKT_PREPARE_SYSCALL_GROUPS_H

#include "base/slice.h"

/* Retaining this group allows syscalls_allowed, and gives the other forbidden calls EPERM. */
#define SYSCALLS_DEFAULT_FILTER "@rkt/default-filter"

/* Names with one blank between two. */
extern const char syscalls_allowed[];   /* "default-whitelist" */
extern const char syscalls_forbidden[]; /* "default-blacklist", and what kernels got since */
extern const char syscalls_needed[];    /* without these no program starts or ends */
extern const char syscalls_late[];      /* newer than many a list: libc does without them */

/* The names in "@scope/name". NULL when there is no such group; *ret_known: whether the scope is
 * one of ours, so that the name is a mistake. */
const char *syscall_group(const char *name, bool *ret_known);

/* Takes the next word off *words into *ret; false at the end. */
bool syscall_next(const char **words, struct slice *ret);

#endif
