/*
 * kube_client: makes the requests of kube_sync.h to Kubernetes' API server, on the event loop.
 *
 * It never gives up. After a failure it waits for a growing time, and goes to the next server. The
 * token and the certificates are read again for each request, because both are renewed in place.
 */
#ifndef SKYDNS_KUBE_CLIENT_H
#define SKYDNS_KUBE_CLIENT_H

#include <uv.h>

#include "skydns/kube/kube_table.h"
#include "skydns/zone/settings.h"

struct kube_client;

struct kube_client_conf {
    uv_loop_t *loop;
    const struct flags *flags;
    struct kube_table *tables; /* one of each kind, which the client fills */
    /* Says that both kinds are being watched, with NULL, or else why not. Only changes are told. */
    void (*on_state)(void *ctx, const char *problem);
    void *ctx;
};

/* Gives NULL if the flags name no API server. Returns 0, or what is wrong with the flags or their
 * files. What conf points to is borrowed. */
int kube_client_new(const struct kube_client_conf *conf, struct kube_client **ret, struct err *e);
/* The client frees itself while the loop runs on. */
void kube_client_close(struct kube_client *c);

#endif
