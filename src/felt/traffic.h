/*
 * traffic: follows a tab's events of the DevTools domains Network and Page, and tells whether the
 * page is still loading and what has failed. The module is pure.
 */
#ifndef FELT_TRAFFIC_H
#define FELT_TRAFFIC_H

#include "felt/hosts.h"
#include "wire/json/json.h"

#define ID_CHARS      48   /* Chromium's ids have up to 32 characters. */
#define MESSAGE_CHARS 300  /* A page chooses its URLs, so messages are cut. */
#define PENDING_MAX   4096 /* Chromium itself refuses a page's requests before this. */
#define BODIES_MAX    64u  /* A page seldom receives more at once. */

struct request {
    char id[ID_CHARS], loader[ID_CHARS], url[MESSAGE_CHARS / 2];
    bool is_page; /* It loads the main frame's document. */
};

struct traffic {
    /* The caller sets these three. */
    const struct hosts *hosts;
    char *const *ignored; /* Requests whose URLs contain one of these do not count. May be NULL. */
    char frame[ID_CHARS]; /* The main frame. */

    struct request *pending;
    size_t n_pending;
    struct request bodies[BODIES_MAX]; /* A ring of the last fetches whose headers have arrived. */
    size_t n_bodies;
    bool loading;
    uint64_t requests, navigations;
    uint64_t changed_ns;         /* When a request or a load has last begun or ended. */
    char failure[MESSAGE_CHARS]; /* The first reason why the iteration has failed, or "". */
    char warning[MESSAGE_CHARS]; /* What the last event has shown that is no failure, or "". */
};

/* Takes any message of the tab's session, which has arrived at that time. */
void traffic_observe(struct traffic *t, const struct json *event, uint64_t at_ns);
void traffic_deinit(struct traffic *t);
/* Copies an id that the browser has sent. */
void id_copy(char to[static ID_CHARS], struct slice from);

#endif
