/*
 * kube_sync: keeps a table equal to the API server's objects of one kind, by the protocol of
 * "Kubernetes API Concepts". The module is pure: its owner makes one request after the other.
 *
 *     a page of the list -> ... -> the last page -> a watch -> the next watch -> ...
 *
 * After any failure it lists again. A watch that merely went on could miss that the API server's
 * store has been restored from a backup. The table keeps its objects until a list is complete.
 */
#ifndef SKYDNS_KUBE_SYNC_H
#define SKYDNS_KUBE_SYNC_H

#include "skydns/kube/kube_table.h"

/* The server is asked to end each watch after this time, so a longer silence means it is gone. */
#define KUBE_WATCH_S 60

/* Zero it, and set the first group of members. */
struct kube_sync {
    enum kube_kind kind;
    struct kube_table *table;
    void (*on_invalid)(void *ctx, const char *why); /* An object is ignored. */
    void *ctx;

    bool watching;
    char *version;   /* of the table, while watching */
    char *next_page; /* the token of a list that goes on, or NULL */
    struct kube_table listing;
    int status;      /* of the response */
    struct buf text; /* what has arrived of a page, an event or an error */
};
void kube_sync_deinit(struct kube_sync *s);

/* Begins a request, and returns its path and query, which the caller frees. */
char *kube_sync_request(struct kube_sync *s);
void kube_sync_head(struct kube_sync *s, int status);
/* These take a piece of the response's body, and its end. They return 0, or -ESTALE if the server
 * no longer has the version that was asked for, which is routine, or another negative code. After
 * a failure the request is over, and the owner calls kube_sync_restart. */
int kube_sync_body(struct kube_sync *s, struct slice piece, struct err *e);
int kube_sync_end(struct kube_sync *s, struct err *e);
/* Makes the next request the first page of a list. */
void kube_sync_restart(struct kube_sync *s);

#endif
