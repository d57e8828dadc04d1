/*
 * unpack: a tar archive into a folder, without ever leaving it.
 *
 * Archives come from strangers. Nothing is resolved by the name they say: each name is made clean
 * first (name.h), then its folder is opened beneath the descriptor with openat2, for which
 * links, absolute ones too, end inside the folder, as if it were the root. Entries are bounded in
 * number, size and depth. What an archive may not bring:
 *   - devices other than the harmless seven (null, zero, full, random, urandom, tty, ptmx): left
 * out
 *   - extended attributes other than user.*, security.capability and a layer's ACLs: left out
 *   - an owner or group that does not fit in 32 bits: refused if owners are kept
 *   - whiteouts of what lies outside, or of no name: refused
 * A later entry replaces an earlier one of its name, but a folder over a folder keeps its content.
 *
 * Every form but UNPACK_ACI is a layer, and is read as containerd reads it. An entry for the root
 * is ignored, a hard link's attributes become the file's, and the device 0:0 is a whiteout.
 *
 * libarchive only reads. Its own extraction checks each part of a path with lstat, which is slow
 * and races with other writers.
 */
#ifndef RKT_PACK_UNPACK_H
#define RKT_PACK_UNPACK_H

#include "base/err.h"
#include "rkt/pack/source.h"

#define UNPACK_ENTRIES_MAX 2000000       /* files of one image: large ones have 200,000 */
#define UNPACK_BYTES_MAX   (64ULL << 30) /* uncompressed: what a decompression bomb may fill */
#define UNPACK_DEPTH_MAX   256           /* folders in folders; removing them opens each */

enum unpack_form {
    UNPACK_ACI,     /* only rootfs/..., its first part dropped; `manifest` is skipped */
    UNPACK_OVERLAY, /* a layer by itself: whiteouts become overlayfs' (needs root) */
    UNPACK_LOWEST,  /* a layer with nothing below it: whiteouts delete nothing */
    UNPACK_PLAIN,   /* a layer for merge_layer: whiteouts stay names */
};

struct unpack {
    enum unpack_form form;
    bool keep_owner; /* chown, devices, setuid: root only. Otherwise all belongs to who unpacks */
    /* Absolute paths to keep, NULL-terminated; NULL: all. */
    const char *const *whitelist;       /* folders come in any case */
    const char *const *upper_whitelist; /* of an image that depends on this one: folders count */
    const char *diff_id; /* what the digest of the uncompressed tar has to be; NULL: anything */
    /* If it is set, nothing is unpacked. It gets each entry's clean path, and returns 0 or a
     * negated errno. */
    int (*list)(void *ctx, const char *path, bool is_directory);
    void *ctx;
};

/* Reads the archive to its end: tar, plain or compressed by gzip, bzip2, xz or zstd. Returns 0;
 * -EBADMSG for what is no archive or breaks the rules, with the entry's name; a negated errno of
 * the disk. The folder may hold a part then. */
int unpack(int dirfd, struct source from, const struct unpack *how, struct err *e);
int unpack_fd(int dirfd, int archive_fd, const struct unpack *how, struct err *e);

#endif
