/*
 * service: the store at which members meet, by either API. All calls block.
 *
 * They return 0, ERR_UNAVAILABLE when it is worth trying again, or another code with what to do.
 */
#ifndef ETCD_DISCOVERY_SERVICE_H
#define ETCD_DISCOVERY_SERVICE_H

#include "base/clock.h"
#include "etcd-client/client.h"
#include "etcd/discovery/roll.h"

#define SERVICE_ANSWER_MAX (4u << 20) /* a thousand times what the largest cluster registers */
/* A wait ends after this with nothing new: a connection may have died without a word. */
#define SERVICE_SILENCE_NS (30 * NS_PER_S)

struct service {
    /* Fills the zeroed *ret, which is valid until the next call. */
    int (*read)(struct service *s, struct roll *ret, struct err *e);
    /* Creates the member's key. That it is there already is no failure. */
    int (*enrol)(struct service *s, const struct roll_entry *self, struct err *e);
    /* Until something may have changed since the last read. */
    int (*wait)(struct service *s, struct err *e);
    void (*free)(struct service *s);
};

/* These send nothing yet, and set *ret also when they fail. */

/* The folder at url. Of conf all but the endpoints counts. */
int service_v2_new(const char *url, const struct client_conf *conf, struct service **ret,
                   struct err *e);
/* The keys below /_etcd/registry/TOKEN. conf's strings are borrowed. */
int service_v3_new(const char *token, const struct client_conf *conf, struct service **ret,
                   struct err *e);

#endif
