/*
 * release_testing: a manifest for the tests of updates.
 */
#ifndef FLEET_RELEASE_TESTING_H
#define FLEET_RELEASE_TESTING_H

#include "fleet/update/release.h"

/* The measurements are the digests of "image NAME", "kernel NAME", ".linux" and "section NAME". */
static inline struct release release_for_test(struct arena *a, const char *name, const char *root,
                                              const char *boot)
{
    const char *text = text_fmt(
        a,
        "{\"format\": \"stead-release-1\", \"name\": \"%s\", \"architecture\": \"amd64\","
        "\"root\": {\"size\": %zu, \"sha256\": \"%s\"}, \"boot\": {\"size\": %zu, \"sha256\": "
        "\"%s\"},"
        "\"image_sha256\": \"%s\", \"kernel_sha256\": \"%s\","
        "\"events\": [{\"sha256\": \"%s\", \"description\": \".linux\"}, {\"sha256\": \"%s\"}]}\n",
        name, root ? strlen(root) : RELEASE_BLOCK_BYTES, text_sha256(a, root ?: ""),
        boot ? strlen(boot) : RELEASE_BLOCK_BYTES, text_sha256(a, boot ?: ""),
        text_sha256(a, text_fmt(a, "image %s", name)),
        text_sha256(a, text_fmt(a, "kernel %s", name)), text_sha256(a, ".linux"),
        text_sha256(a, text_fmt(a, "section %s", name)));
    struct release release = {0};
    const int r = release_read(a, slice_str(text), &release, &(struct err){0});

    assert(r == 0);
    return release;
}

#endif
