/*
 * release: the manifest of a release of the operating system (docs/formats/release.md).
 *
 * The module is pure. All that it gives lies in the caller's arena.
 */
#ifndef FLEET_RELEASE_H
#define FLEET_RELEASE_H

#include "fleet/core/text.h"
#include "tpm/policy.h"

#define RELEASE_MANIFEST  "release.json"
#define RELEASE_SIGNATURE RELEASE_MANIFEST ".sig"
/* The room for a manifest in a slot. A manifest with all its events has under 8 KiB. */
#define RELEASE_MANIFEST_MAX ((size_t)16 * 1024)
#define RELEASE_NAME_MAX     64
/* The limit on a release's events. systemd-stub measures a name and a content for each of some
 * fifteen kinds of sections. */
#define RELEASE_EVENTS_MAX 64
/* The first block of an image is written last, so an image has at least one. */
#define RELEASE_BLOCK_BYTES 4096

#define PCR_FIRMWARE      0
#define PCR_BOOT_PROGRAMS 4 /* The firmware extends this PCR by each program that it starts. */
/* systemd-stub extends this PCR by the parts of a unified kernel image. */
#define PCR_KERNEL_IMAGE 11

/* A slot is written in this order, so the firmware finds no kernel before its root is whole. */
enum release_image { IMAGE_ROOT, IMAGE_BOOT, IMAGES };
extern const char *const release_image_names[IMAGES];

/* What tells a boot of one release from that of another. */
struct release_measurements {
    uint8_t image[SHA256_BYTES]; /* The unified kernel image, as an event of PCR_BOOT_PROGRAMS. */
    uint8_t pcr[SHA256_BYTES];   /* The value of PCR_KERNEL_IMAGE. */
};

struct release {
    struct slice text;
    const char *digest; /* The SHA-256 of text in hexadecimal, which identifies the release. */
    const char *name, *architecture;
    int64_t generation; /* 0 if the release does not encrypt the data partition. */
    struct {
        uint64_t size;
        uint8_t sha256[SHA256_BYTES];
    } images[IMAGES];
    struct release_measurements measurements;
    /* The certificate under which the kernel image is signed, in DER. Older manifests have none. */
    struct slice certificate;
    uint8_t kernel[SHA256_BYTES];   /* The kernel within the image, where the firmware loads it. */
    struct tpm_measurement *events; /* The events that extend PCR_KERNEL_IMAGE, in their order. */
    size_t n_events;
    /* The fingerprint of the key that has verified the manifest, or "" if none has. */
    const char *signer;
};

/* Whether the text may name a release. Such a name is safe to print. */
bool release_is_name(const char *name);
/* Decodes a member of obj that is a SHA-256 in hexadecimal, or returns false. */
bool release_read_digest(const struct json *obj, const char *key, uint8_t out[SHA256_BYTES]);
/* Reads a manifest, which it copies. It does not look at the signature. Returns 0 or
 * ERR_MALFORMED. */
int release_read(struct arena *a, struct slice text, struct release *ret, struct err *e);

#endif
