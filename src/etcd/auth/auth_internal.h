/* Shared by auth*.c. */
#ifndef ETCD_AUTH_INTERNAL_H
#define ETCD_AUTH_INTERNAL_H

#include "base/map.h"
#include "etcd/auth/auth.h"

/* By which span a user could last read; it points into the records. */
struct last_read {
    struct slice user;
    const struct span *span; /* NULL: nothing is remembered */
};

struct auth {
    bool enabled;
    uint64_t revision;
    struct map records[AUTH_STATE]; /* users and roles, by name */
    struct map holders;             /* of each role that a user has, by its name */
    size_t bytes;
    struct last_read *last_read;
    struct lease_prefixes *leases;
};

/* A user or role that is there. */
void auth_forget(struct auth *a, enum auth_kind kind, struct slice name);

/* Whether any user has the role. The name of one is valid until that user is changed. */
bool auth_some_holder(const struct auth *a, struct slice role, struct slice *ret_user);

#endif
