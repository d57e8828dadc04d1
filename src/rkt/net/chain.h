/*
 * chain: the plugins of one network, one after another on the same interface.
 */
#ifndef RKT_NET_CHAIN_H
#define RKT_NET_CHAIN_H

#include "rkt/net/conf.h"
#include "rkt/net/exec.h"

struct chain {
    const struct net_conf *conf;
    struct cni_call call;       /* command is set here */
    const struct json *runtime; /* "runtimeConfig", of which each plugin gets its part; or NULL */
    bool debug;                 /* says on stderr what is executed */
};

/* First to last; each gets what the one before answered. ret: the last one's answer, or NULL. What
 * was made stays there on failure: chain_del takes it away. ret_unmade: the number of plugins from
 * the one that has failed to the last, or 0. */
int chain_add(struct arena *a, const struct chain *c, struct json **ret, size_t *ret_unmade,
              struct err *e);
/* Last to first, all of them, also after one has failed; the first failure is returned. result:
 * what chain_add gave, or NULL. The last `unmade` plugins may fail: one that is missing, or that
 * refuses its configuration, would do so for ever. */
int chain_del(struct arena *a, const struct chain *c, const struct json *result, size_t unmade,
              struct err *e);

#endif
