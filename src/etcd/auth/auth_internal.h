/* Shared by auth*.c. */
#ifndef ETCD_AUTH_INTERNAL_H
#define ETCD_AUTH_INTERNAL_H

#include "base/map.h"
#include "etcd/auth/auth.h"

struct auth {
    bool enabled;
    uint64_t revision;
    struct map records[AUTH_STATE]; /* users and roles, by name */
    size_t bytes;
};

/* A user or role that is there. */
void auth_forget(struct auth *a, enum auth_kind kind, struct slice name);

#endif
