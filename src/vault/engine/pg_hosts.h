/*
 * pg_hosts: the addresses a connection text leads to, found out before libpq would: it asks name
 * servers for as long as they like.
 */
#ifndef VAULT_ENGINE_PG_HOSTS_H
#define VAULT_ENGINE_PG_HOSTS_H

#include <libpq-fe.h>
#include <stdint.h>

#include "base/buf.h"

#define PG_HOSTS_BYTES 8192

/* libpq's options of these names: lists with commas, an entry for each address, so that each is
 * tried in turn. An empty address is for libpq to find: a directory's socket, an unknown name. */
struct pg_hosts {
    struct buf host, hostaddr, port;
    size_t n;       /* 0: the text names no host, and libpq knows better */
    bool has_ports; /* else libpq's own */
};

/* all: as PQconninfoParse gives it. 0, -ETIMEDOUT, -EAGAIN, -ENOBUFS. ret: pg_hosts_free in any
 * case. */
int pg_hosts_find(const PQconninfoOption *all, uint64_t deadline_ns, struct pg_hosts *ret);
void pg_hosts_free(struct pg_hosts *h);

#endif
