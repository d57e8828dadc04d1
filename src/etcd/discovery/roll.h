/*
 * roll: who has registered at a discovery service, and what follows from it for one member. Pure.
 *
 * The first `size` to register found the cluster. All of them must come to the same list, so the
 * order is the service's, and a registration that makes no sense stops them instead of being left
 * out.
 */
#ifndef ETCD_DISCOVERY_ROLL_H
#define ETCD_DISCOVERY_ROLL_H

#include "base/buf.h"
#include "base/err.h"
#include "raft/config.h"

struct roll_entry {
    struct slice id;    /* the last part of its key: a member's id in hexadecimal */
    struct slice value; /* "NAME=URL,NAME=URL" */
    int64_t index;      /* at which the service created it */
};

/* Begins zeroed. Its slices are the caller's. */
struct roll {
    size_t size;
    struct roll_entry first[RAFT_MEMBERS_MAX]; /* the earliest, by index */
    size_t n;
};

/* From the text of the key _config/size. 0 or ERR_CONFIG. */
int roll_set_size(struct roll *r, struct slice text, struct err *e);
/* In any order, once the size is set. */
void roll_add(struct roll *r, struct slice key, struct slice value, int64_t index);

enum roll_verdict {
    ROLL_ABSENT,   /* there is room for this member, and it has not registered */
    ROLL_WAITING,  /* it has; others are missing */
    ROLL_COMPLETE, /* ret_list has all founders, as --initial-cluster lists them */
};
/* A verdict, or ERR_CONFIG with what to do: the cluster is full, or registrations clash. */
int roll_judge(const struct roll *r, const struct roll_entry *self, struct buf *ret_list,
               struct err *e);

#endif
