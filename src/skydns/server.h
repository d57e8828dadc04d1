/*
 * server: connects the copies of etcd's keys and Kubernetes' services, the settings and the
 * sockets.
 */
#ifndef SKYDNS_SERVER_H
#define SKYDNS_SERVER_H

#include "etcd-client/cache/prefix_cache.h"
#include "io/daemon.h"
#include "io/server.h"
#include "kube/reflector.h"
#include "skydns/kube/kube_table.h"
#include "skydns/leases.h"
#include "skydns/sockets.h"

enum backend { BACKEND_ETCD, BACKEND_KUBERNETES, BACKENDS };

struct server {
    const struct flags *flags;
    struct io_daemon daemon;
    char *directory;             /* "/skydns/" */
    char *config_key;            /* "/skydns/config" */
    struct buf config;           /* the value of the configuration key that is in use */
    struct prefix_cache *cache;  /* the copy of etcd's keys; NULL without etcd */
    struct kube_reflector *kube; /* follows Kubernetes' objects; NULL without Kubernetes */
    struct kube_table kube_tables[KUBE_KINDS];
    struct kube_feed kube_feeds[KUBE_KINDS];
    /* What each backend of records has last reported: a problem, "" for none, or NULL. */
    char *states[BACKENDS];
    char *config_warning; /* why the newest settings are not in use, or NULL */
    bool told_ready, stopping;
    /* set if the current batch of changes touches the configuration or the stub zones */
    bool config_changed, stubs_changed;
    uv_timer_t resolv_conf_timer;
    struct leases *leases;
    struct sockets sockets;
    struct io_server *http;
    char *metrics_prefix;
    struct counters counters;
    struct handler handler;
};

static inline bool server_knows_kubernetes(const struct server *s)
{
    return s->kube_tables[KUBE_SERVICES].listed && s->kube_tables[KUBE_SLICES].listed;
}

/* Serves until SIGTERM or SIGINT. Returns 0, or why it could not start. */
int server_run(const struct flags *flags, struct err *e);

/* configure.c: Applies the flags with config, the value of the configuration key, and reads
 * /etc/resolv.conf and the DNSSEC key. Returns 0, or a negative code if the old settings stay. */
int server_configure(struct server *s, struct slice config, struct err *e);
/* monitor.c: Serves metrics and /health, if the flags or the environment ask for it. */
int server_start_monitor(struct server *s, struct err *e);

#endif
