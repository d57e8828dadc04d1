/*
 * confine: rights, given up in the order that works, and the program that runs with what is left.
 *
 * Every seccomp filter allows read, close and capset, which are called after it is loaded.
 */
#ifndef RKT_ENGINE_CONFINE_H
#define RKT_ENGINE_CONFINE_H

#include <stdnoreturn.h>
#include <sys/types.h>

#include "base/err.h"
#include "base/slice.h"

#define CAP_BIT_KILL      (1ULL << 5)
#define CAP_BIT_SYS_ADMIN (1ULL << 21)

struct confine {
    uid_t uid;
    gid_t gid;
    const uint32_t *gids; /* supplementary */
    size_t ngids;
    uint64_t caps;    /* the bounding set: what root and setuid programs may have. A part of this
                         process' own */
    uint64_t ambient; /* Those of caps that the programs of any user have. */
    bool no_new_privs;
    bool may_gain;  /* a user other than root too, by what he executes; never with the former */
    bool file_caps; /* The first program gets the capabilities of its file despite no_new_privs. */
    struct slice seccomp; /* struct sock_filter[]; empty: none */
    bool may_clone;       /* confine_clone will be called, whatever the filter says */
    bool leads_session;   /* The same for setsid and TIOCSCTTY, in the process that it makes. */
    pid_t parent;         /* whose end kills this process; 0 where a PID namespace does that */
};

/* Has this process killed when its parent, of that PID, ends or has ended. A change of the user
 * undoes that, and children do not inherit it. Does nothing for 0. */
void confine_end_with(pid_t parent);

/* Reduces the bounding set to bounding, and this process' sets to permitted. */
int confine_caps(uint64_t bounding, uint64_t permitted);
/* The bounding set of this process. */
uint64_t confine_bounding(void);
/* Gives up everything but what c grants: this process then is no more than the programs it will
 * execute. ready: both ends of a pipe, or NULL: returns when all who have its writing end have
 * closed it, as this does when it is confined. */
int confine_self(const struct confine *c, const int ready[2], struct err *e);
/* After confine_self: as fork, but the child is a child of our parent. *ret has its number before
 * it does anything. */
pid_t confine_clone(pid_t *ret);

/* Leaves the caller only sendmsg and sigsuspend. Returns 0 or a negated errno. */
int confine_idle(void);

#endif
