/*
 * oci: the JSON documents that make an image of layers: indexes and manifests, Docker's and OCI's
 * (image-spec 1.0 and 1.1, distribution's schema 2). Pure.
 *
 * They come from strangers. A document is what its media type says it is, and one that could be
 * read both as an index and as a manifest is refused (CVE-2021-41190).
 */
#ifndef RKT_FETCH_OCI_H
#define RKT_FETCH_OCI_H

#include "rkt/store/store.h"

#define OCI_DOCUMENT_MAX                                                                           \
    (4 << 20)                       /* bytes of a manifest or configuration, as registries have it \
                                     */
#define OCI_LAYER_MAX (64ULL << 30) /* bytes of a layer */
#define OCI_INDEX_MAX 1000          /* images in an index */

struct oci_descriptor { /* strings lie in the arena; NULL when not said */
    const char *media_type, *digest;
    uint64_t size;
    const char *os, *arch, *variant; /* in Go's words */
    const char *tag;                 /* org.opencontainers.image.ref.name */
    const char *full_name;           /* io.containerd.image.name */
};

struct oci_document {
    bool is_index;
    struct oci_descriptor config;
    struct oci_descriptor *items; /* the index's images, or the layers, lowest first */
    size_t nitems;
};

/* media_type: what the server or the descriptor called it; NULL when nobody did. 0; ERR_MALFORMED
 * with what is wrong, also for documents of other things than images; -ENOMEM. */
int oci_parse(struct arena *a, struct slice text, const char *media_type, struct oci_document *ret,
              struct err *e);

/* The image for a machine in Go's words ("linux", "arm64"); variant may be NULL. ERR_NOT_FOUND
 * names what there is. */
int oci_choose(const struct oci_document *index, const char *os, const char *arch,
               const char *variant, const struct oci_descriptor **ret, struct err *e);

/* The layers' diff_ids of an image's configuration, a digest each; as many as there are layers.
 * ERR_MALFORMED when they are not. */
int oci_diff_ids(const struct json *config, struct layer *layers, size_t n, struct err *e);

/* The header Accept for manifests. */
extern const char oci_accept[];

#endif
