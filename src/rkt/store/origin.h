/*
 * origin: what is known about where an image has come from, for a trust policy to judge. A pod
 * keeps it, because the store may have changed by the time an app starts. The module is pure.
 */
#ifndef RKT_STORE_ORIGIN_H
#define RKT_STORE_ORIGIN_H

#include "rkt/store/store.h"
#include "wire/json/json.h"

/* A member is empty if it is unknown. Only the name and the ID are known of an ACI, and of an image
 * that somebody else than root has fetched. */
struct origin {
    struct slice name, id;
    struct slice registry, repository;
    struct slice pulled, manifest; /* The digests of the first document and of the manifest. */
    struct slice signer;           /* The fingerprint of a key of cosign. */
};

/* The result points into the image. */
struct origin origin_of(const struct image *image);
/* Returns a JSON array with the origins of a resolved image and of all that it is built on. It is
 * empty if the arena is full. */
struct slice origin_write_all(struct arena *a, const struct image *image);
/* Reads one item of that array, into which the result points. */
struct origin origin_read(const struct json *item);

#endif
