/*
 * release_source: reads the files of a release from its directory, which is a path or a URL of
 * http or https.
 *
 * Nothing that comes from there is trusted. The manifest has a signature, and names the checksums
 * of the images.
 */
#ifndef FLEET_RELEASE_SOURCE_H
#define FLEET_RELEASE_SOURCE_H

#include "fleet/fleet.h"
#include "fleet/update/release.h"
#include "fleet/update/release_keys.h"
#include "http-client/http.h"

/* Runs one download, and gives up on a server that stalls. It fails as http_download_run does. */
int release_source_download(struct http_download *d, const struct http_redirect_rules *redirects,
                            struct err *e);
bool release_source_is_url(const char *source);
/* Reads the manifest, and verifies it unless there are no keys. Returns 0, a negated errno,
 * ERR_MALFORMED, ERR_NOT_TRUSTED, or what http_download_run does. */
int release_source_manifest(struct fleet *f, const char *source, const struct release_keys *keys,
                            struct release *ret, struct err *e);

/* A server could respond with any release that was ever signed. So the release has to have the
 * expected name, or if that is NULL the last part of a URL. Returns 0 or ERR_NOT_TRUSTED. */
int release_source_check_name(const char *source, const char *expected,
                              const struct release *release, struct err *e);

struct release_source {
    const char *place;
    /* If set, this is called every few seconds during a long transfer, and its failure aborts the
     * transfer. */
    int (*check_wanted)(const void *ctx, struct err *e);
    const void *ctx;
};
/* Takes bytes at an offset within the image's size. The same offsets may come again. */
typedef int release_sink(void *ctx, uint64_t offset, struct slice bytes, struct err *e);
/* Passes an image to the sink, and shows on standard error how far it is if that takes long. It
 * checks the size, but not the checksum. Returns 0, the sink's failure, or one as above. */
int release_source_image(struct fleet *f, const struct release_source *source,
                         const struct release *release, enum release_image image,
                         release_sink *sink, void *ctx, struct err *e);

#endif
