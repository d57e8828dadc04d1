/*
 * ports: before a member's first start makes any data, finds out whether it can listen on all its
 * URLs, and keeps the ports until it does.
 */
#ifndef ETCD_PORTS_H
#define ETCD_PORTS_H

#include <uv.h>

#include "etcd/server/conf.h"

struct reserved_ports {
    int *fds;
    size_t n;
};

/* io begins zeroed, and needs ports_release also after a failure. 0, or negative with the URL or
 * address that cannot be listened on. */
int ports_reserve(uv_loop_t *loop, const struct etcd_conf *c, struct reserved_ports *io,
                  struct err *e);
void ports_release(struct reserved_ports *p);

#endif
