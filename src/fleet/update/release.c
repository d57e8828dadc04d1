#include "fleet/update/release.h"

#include "base/hex.h"

#define FORMAT "stead-release-1"

const char *const release_image_names[IMAGES] = {"root", "boot"};

bool release_is_name(const char *name)
{
    const size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                  "0123456789._+~-");

    return n > 0 && n <= RELEASE_NAME_MAX && !name[n];
}

bool release_read_digest(const struct json *obj, const char *key, uint8_t out[SHA256_BYTES])
{
    const struct slice hex = json_get_str(obj, key);

    return hex.n == (size_t)2 * SHA256_BYTES && hex_decode(hex, out) == 0;
}

static bool read_images(const struct json *obj, struct release *r)
{
    for (size_t i = 0; i < IMAGES; i++) {
        const struct json *image = json_get(obj, release_image_names[i]);
        const int64_t size = json_get_i64(image, "size", 0);
        if (size < RELEASE_BLOCK_BYTES ||
            !release_read_digest(image, "sha256", r->images[i].sha256))
            return false;
        r->images[i].size = (uint64_t)size;
    }
    return true;
}

static bool read_events(struct arena *a, const struct json *events, struct release *r)
{
    if (!events || events->kind != JSON_ARR || events->n == 0 || events->n > RELEASE_EVENTS_MAX)
        return false;
    r->events = arena_alloc(a, events->n * sizeof *r->events);
    assert(r->events);
    json_each (item, events) {
        struct tpm_measurement *event = &r->events[r->n_events++];
        event->pcr = PCR_KERNEL_IMAGE;
        event->description = text_ascii(a, json_get_str(item, "description"), RELEASE_NAME_MAX);
        if (!release_read_digest(item, "sha256", event->digest))
            return false;
        tpm_pcr_extend(r->measurements.pcr, event->digest);
    }
    return true;
}

int release_read(struct arena *a, struct slice text, struct release *ret, struct err *e)
{
    struct release r = {.signer = ""};
    struct json *obj;

    if (text.n > RELEASE_MANIFEST_MAX)
        return err_say(e, ERR_MALFORMED, "a manifest has at most %zu bytes", RELEASE_MANIFEST_MAX);
    const char *copy = text_copy(a, text);
    r.text = slice_of(copy, text.n);
    if (json_parse_object(a, r.text, &obj, e) < 0)
        return ERR_MALFORMED;
    if (!slice_eq_str(json_get_str(obj, "format"), FORMAT))
        return err_say(e, ERR_MALFORMED, "its format is not " FORMAT);
    r.digest = text_sha256(a, copy);
    r.name = text_member(a, obj, "name");
    r.architecture = text_member(a, obj, "architecture");
    if (!release_is_name(r.name) || !release_is_name(r.architecture))
        return err_say(e, ERR_MALFORMED, "its name or architecture is missing or damaged");
    r.generation = json_get(obj, "generation") ? json_get_i64(obj, "generation", -1) : 0;
    if (r.generation < 0)
        return err_say(e, ERR_MALFORMED, "its generation is damaged");
    r.certificate = text_member_base64(a, obj, "certificate");
    if (json_get(obj, "certificate") && !r.certificate.n)
        return err_say(e, ERR_MALFORMED, "its certificate is damaged");
    if (!read_images(obj, &r))
        return err_say(e, ERR_MALFORMED, "the size or checksum of an image is missing or damaged");
    if (!release_read_digest(obj, "image_sha256", r.measurements.image) ||
        !release_read_digest(obj, "kernel_sha256", r.kernel) ||
        !read_events(a, json_get(obj, "events"), &r))
        return err_say(e, ERR_MALFORMED, "its measurements are missing or damaged");
    *ret = r;
    return 0;
}
