/*
 * registry: images from a registry that speaks Docker's protocol, version 2 (OCI distribution).
 */
#ifndef RKT_FETCH_REGISTRY_H
#define RKT_FETCH_REGISTRY_H

#include "rkt/fetch/config.h"
#include "rkt/fetch/download.h"
#include "rkt/fetch/layered.h"
#include "rkt/fetch/reference.h"
#include "rkt/store/store.h"

/* Brings the image into the store; layers that are there are not asked for. ref: of kind
 * REF_DOCKER. documents: those that an earlier fetch has left, or none: when the first is still the
 * registry's, nothing else is fetched. Then those of the image, in the arena. */
int registry_fetch(const struct rkt *r, struct http_session *h, const struct config *c,
                   struct store *s, const struct ref *ref, struct arena *a,
                   struct documents *documents, char ret_key[static IMAGE_KEY_MAX], struct err *e);
/* The image of ref->digest, when all of it is here, by the documents that a fetch has left:
 * layered_find.
 */
int registry_find(struct store *s, const struct ref *ref, const struct documents *documents,
                  char ret_key[static IMAGE_KEY_MAX]);

#endif
