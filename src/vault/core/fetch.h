/*
 * fetch: one HTTP request to somebody outside, for methods that ask GitHub or Kubernetes, or read
 * an issuer's keys.
 *
 * Bounded in bytes and time. TLS is always verified. Redirects follow http_redirects_strict. The
 * worker that waits is given up for others meanwhile (vault_conf.on_wait). Any thread.
 */
#ifndef VAULT_CORE_FETCH_H
#define VAULT_CORE_FETCH_H

#include "base/arena.h"
#include "base/err.h"
#include "vault/core/request.h"

#define FETCH_BODY_MAX   (1u << 20) /* a page of 100 teams is 150 KiB, a key set a few KiB */
#define FETCH_CONNECT_MS 5000
#define FETCH_TOTAL_MS   15000 /* below the 30 s after which clients give up on us */

struct fetch {
    const char *url;
    const char *bearer;  /* a secret, sent as Authorization; NULL: none */
    const char *accept;  /* NULL: application/json */
    struct slice ca_pem; /* the only authorities trusted; empty: the system's */
    struct slice json;   /* the body of a POST; empty: the request is a GET */
    struct slice form;   /* the same as a form */
    const char *basic;   /* a secret in base64, sent in the place of a bearer; NULL: none */
    struct slice *link;  /* gets the answer's Link header, in the arena; NULL: nobody wants it */
    const char *method;  /* NULL: as the body says */
    const char *header;  /* One more line, or NULL. */
    bool is_own_service; /* Its silence says nothing about the other URLs of its host. */
};

/* The body of any answer to ret_body (in the arena), its status to ret_status. 0; ERR_CONFIG (no
 * http or https address), ERR_LIMIT (body), ERR_UNAVAILABLE, -ENOMEM, REQ_ELSEWHERE
 * (core/outside.h). e never holds the token. */
int fetch_run(struct request *rq, const struct fetch *f, long *ret_status, struct slice *ret_body,
              struct err *e);

#endif
