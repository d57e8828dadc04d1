/*
 * build: image files out of a folder or an archive, the same bytes for the same content.
 */
#ifndef RKT_PACK_BUILD_H
#define RKT_PACK_BUILD_H

#include "rkt/appc/manifest.h"
#include "rkt/pack/tar_out.h"

struct build {
    const struct image_manifest *manifest;
    int from;              /* the root's folder, or an archive of it */
    bool from_archive;     /* plain or compressed */
    int64_t mtime;         /* of all files, seconds since 1970; or TAR_KEEP_TIMES */
    bool owned_by_root;    /* all files; else their owners stay */
    struct id_shift shift; /* of a folder's owners */
    /* OCI images only: what stays and what words after the image replace. NULL: all of exec stays.
     */
    const char *const *entrypoint, *const *cmd;
};

/* An App Container Image, compressed by gzip. */
int build_aci(const struct build *b, int out, struct err *e);
/* An OCI layout with this one image, into an empty folder. Its tag is the label version, or
 * "latest".
 */
int build_oci(const struct build *b, int dirfd, struct err *e);

/* The image's configuration as OCI has it. diff_id: of its only layer. Pure. ERR_USAGE: an
 * architecture OCI has no word for. */
int build_oci_config(struct arena *a, const struct build *b, const char *diff_id, struct slice *ret,
                     struct err *e);

#endif
