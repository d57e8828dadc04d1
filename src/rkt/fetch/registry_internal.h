/*
 * registry_internal: a conversation with one registry about one repository.
 */
#ifndef RKT_FETCH_REGISTRY_INTERNAL_H
#define RKT_FETCH_REGISTRY_INTERNAL_H

#include "rkt/fetch/registry.h"

struct session {
    const struct rkt *rkt;
    struct http_session *http;
    const struct registry_endpoint *at;
    const char *server; /* the mirror or the registry, for messages */
    const struct ref *ref;
    struct arena arena;
    const char *scheme;
    char *authorization;             /* the header's value, or NULL */
    const struct cosign_key *signer; /* among at->keys, once a signature is found */
};

/* ---- registry_auth.c ---- */
/* Does what a 401 asks for (its header, or NULL), so that the next request may succeed. */
int session_authorize(struct session *s, const char *challenge, struct err *e);
void session_forget(struct session *s); /* who we are */

/* ---- registry.c ---- */
/* A new string; kind: "manifests" or "blobs". */
char *session_url(const struct session *s, const char *kind, const char *reference);

/* Gets a document, and logs in if the registry asks for that. accept may be NULL. Returns 0,
 * ERR_NOT_FOUND for the status 404, ERR_NOT_TRUSTED for other refusals, or another negative code.
 */
int session_ask(struct session *s, const char *kind, const char *reference, const char *accept,
                struct buf *out, struct http_download *t, struct err *e);

/* ---- registry_signature.c ---- */
/* Returns 0 if one of the endpoint's keys has signed that SHA-256 digest, REGISTRY_NOT_SIGNED if
 * none has, or another negative code. */
int session_check_signature(struct session *s, const char *digest, struct err *e);

/* ---- registry_layers.c ---- */
/* For struct pieces, with the session as ctx. */
int session_get_layers(void *ctx, struct store *store, const struct layer *layers, size_t n,
                       struct err *e);

#endif
