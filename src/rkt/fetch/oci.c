#include "rkt/fetch/oci.h"

#include "rkt/appc/docker.h"
#include "rkt/fetch/reference.h"

#define OCI(x)    "application/vnd.oci.image." x
#define DOCKER(x) "application/vnd.docker." x

static const char *const manifest_types[] = {OCI("manifest.v1+json"),
                                             DOCKER("distribution.manifest.v2+json"), NULL};
static const char *const index_types[] = {OCI("index.v1+json"),
                                          DOCKER("distribution.manifest.list.v2+json"), NULL};
static const char *const old_types[] = {DOCKER("distribution.manifest.v1+json"),
                                        DOCKER("distribution.manifest.v1+prettyjws"), NULL};
/* Early versions of Docker pushed the configuration as plain bytes, or without a type. */
static const char *const config_types[] = {OCI("config.v1+json"), DOCKER("container.image.v1+json"),
                                           "application/octet-stream", "", NULL};
/* Which compression it is, unpacking finds out by itself. */
static const char *const layer_types[] = {OCI("layer.v1.tar"),
                                          OCI("layer.v1.tar+gzip"),
                                          OCI("layer.v1.tar+zstd"),
                                          OCI("layer.nondistributable.v1.tar"),
                                          OCI("layer.nondistributable.v1.tar+gzip"),
                                          OCI("layer.nondistributable.v1.tar+zstd"),
                                          DOCKER("image.rootfs.diff.tar"),
                                          DOCKER("image.rootfs.diff.tar.gzip"),
                                          DOCKER("image.rootfs.diff.tar.zstd"),
                                          DOCKER("image.rootfs.foreign.diff.tar"),
                                          DOCKER("image.rootfs.foreign.diff.tar.gzip"),
                                          NULL};

const char oci_accept[] =
    OCI("manifest.v1+json") ", " DOCKER("distribution.manifest.v2+json") ", " OCI(
        "index.v1+json") ", " DOCKER("distribution.manifest.list.v2+json");

static bool is_one_of(const char *s, const char *const *list)
{
    for (; s && *list; list++)
        if (strcmp(s, *list) == 0)
            return true;
    return false;
}

/* A string member, copied; NULL when it is none, or empty. */
static const char *text_of(struct arena *a, const struct json *obj, const char *member)
{
    struct slice s = json_get_str(obj, member);

    return s.n && !memchr(s.p, 0, s.n) ? arena_dup(a, s.p, s.n) : NULL;
}

static int take_descriptor(struct arena *a, const struct json *v, uint64_t size_max,
                           struct oci_descriptor *ret, struct err *e)
{
    const struct json *platform = json_get(v, "platform"), *notes = json_get(v, "annotations");
    int64_t size = json_get_i64(v, "size", -1);

    *ret = (struct oci_descriptor){
        .media_type = text_of(a, v, "mediaType"),
        .digest = text_of(a, v, "digest"),
        .size = (uint64_t)size,
        .os = text_of(a, platform, "os"),
        .arch = text_of(a, platform, "architecture"),
        .variant = text_of(a, platform, "variant"),
        .tag = text_of(a, notes, "org.opencontainers.image.ref.name"),
        .full_name = text_of(a, notes, "io.containerd.image.name"),
    };
    if (!ret->digest || !digest_valid(slice_str(ret->digest)))
        return err_set(e, ERR_MALFORMED, "expected a digest sha256:HEX or sha512:HEX");
    if (size < 0 || (uint64_t)size > size_max)
        return err_set(e, ERR_MALFORMED, "a size of %lld bytes: expected 0 to %llu",
                       (long long)size, (unsigned long long)size_max);
    return 0;
}

static int take_items(struct arena *a, const struct json *list, size_t max, uint64_t size_max,
                      struct oci_document *ret, struct err *e)
{
    if (list && list->kind == JSON_NULL) /* Go writes an empty list so. */
        return 0;
    if (!list || list->kind != JSON_ARR || list->n > max)
        return err_set(e, ERR_MALFORMED, "expected a list of up to %zu entries", max);
    ret->items = arena_alloc(a, list->n * sizeof(*ret->items));
    if (!ret->items)
        return err_set(e, -ENOMEM, "read the image's manifest");
    json_each (v, list) {
        int r = take_descriptor(a, v, size_max, &ret->items[ret->nitems], e);
        if (r < 0)
            return err_wrap(e, r, "entry %zu", ret->nitems + 1);
        ret->nitems++;
    }
    return 0;
}

static int take_index(struct arena *a, const struct json *v, struct oci_document *ret,
                      struct err *e)
{
    ret->is_index = true;
    int r = take_items(a, json_get(v, "manifests"), OCI_INDEX_MAX, OCI_DOCUMENT_MAX, ret, e);
    return r < 0 ? err_wrap(e, r, "the image's index") : 0;
}

/* Attestations and the like may stand among the layers. If one was a layer after all, the
 * configuration will have a diff_id too many. */
static int drop_attachments(struct oci_document *d, struct err *e)
{
    size_t n = 0;

    for (size_t i = 0; i < d->nitems; i++) {
        const char *type = d->items[i].media_type;
        if (is_one_of(type, layer_types))
            d->items[n++] = d->items[i];
        else if (!type || strstr(type, ".tar") || (n == 0 && i + 1 == d->nitems))
            return err_set(e, ERR_MALFORMED, "layer %zu has a form that is not known: %s", i + 1,
                           type ?: "(of no type)");
    }
    d->nitems = n;
    return 0;
}

static int take_manifest(struct arena *a, const struct json *v, struct oci_document *ret,
                         struct err *e)
{
    int r = take_descriptor(a, json_get(v, "config"), OCI_DOCUMENT_MAX, &ret->config, e);

    if (r < 0)
        return err_wrap(e, r, "the image's configuration");
    if (ret->config.media_type && !is_one_of(ret->config.media_type, config_types))
        return err_set(e, ERR_MALFORMED,
                       "this is no image but something else that registries keep: %s",
                       ret->config.media_type);
    r = take_items(a, json_get(v, "layers"), LAYERS_MAX, OCI_LAYER_MAX, ret, e);
    if (r < 0)
        return err_wrap(e, r, "the image's layers");
    return drop_attachments(ret, e);
}

/* The media type without parameters; what is no manifest's type (registries and stores that say
 * application/json) counts as nothing said. */
static const char *clean_type(struct arena *a, const char *type)
{
    if (!type)
        return NULL;
    const char *t = arena_dup(a, type, strcspn(type, "; "));
    return is_one_of(t, manifest_types) || is_one_of(t, index_types) || is_one_of(t, old_types)
               ? t
               : NULL;
}

int oci_parse(struct arena *a, struct slice text, const char *media_type, struct oci_document *ret,
              struct err *e)
{
    struct json *v;
    int r = text.n > OCI_DOCUMENT_MAX ? -EFBIG : json_parse(a, text, &v, e);

    *ret = (struct oci_document){0};
    if (r < 0)
        return err_wrap(e, ERR_MALFORMED, "the image's manifest");
    const char *inside = text_of(a, v, "mediaType"), *outside = clean_type(a, media_type);
    const char *type = inside ? inside : outside;
    if (is_one_of(type, old_types) || json_get_i64(v, "schemaVersion", 0) != 2)
        return err_set(e, ERR_MALFORMED,
                       "expected an image manifest of schema 2 or OCI's; older ones are not "
                       "supported: push the image again with a current tool");
    if (inside && outside && is_one_of(inside, index_types) != is_one_of(outside, index_types))
        return err_set(e, ERR_MALFORMED, "the manifest calls itself %s, who sent it calls it %s",
                       inside, outside);
    bool index = json_get(v, "manifests"),
         manifest = json_get(v, "layers") || json_get(v, "config");
    if (index == manifest || (type && !is_one_of(type, index ? index_types : manifest_types)))
        return err_set(e, ERR_MALFORMED,
                       "expected either an image's manifest or an index of images");
    return index ? take_index(a, v, ret, e) : take_manifest(a, v, ret, e);
}

static bool is_same(const char *have, const char *want)
{
    return strcmp(have ? have : "", want ? want : "") == 0;
}

#define LEVEL_UNKNOWN 1000 /* This is above the level of every variant that has a number. */

/* "v8" is 80 and "v8.2" is 82. A processor runs the code of its own level and of lower ones. */
static int variant_level(const char *variant)
{
    if (!variant || !*variant)
        return 0;
    if (variant[0] != 'v' || variant[1] < '0' || variant[1] > '9')
        return LEVEL_UNKNOWN;
    bool minor = variant[2] == '.' && variant[3] >= '0' && variant[3] <= '9';
    return 10 * (variant[1] - '0') + (minor ? variant[3] - '0' : 0);
}

/* The lowest rank is the best: the wanted variant, then those below it from the nearest on, and
 * then those above it. If none is wanted, that is the variant which asks least of the processor. */
static int variant_rank(const char *have, const char *want)
{
    int level = variant_level(have), wanted = variant_level(want);

    return level <= wanted ? wanted - level : LEVEL_UNKNOWN + level;
}

/* The lowest rank is the best, and -1 does not run. An image for 32 bits comes after all others. */
static int platform_rank(const struct oci_descriptor *d, const char *os, const char *arch,
                         const char *variant)
{
    const char *have = docker_arch(d->arch ?: "");

    if (!is_same(d->os, os))
        return -1;
    if (is_same(have, arch))
        return variant_rank(d->variant, variant);
    if ((is_same(have, "386") && is_same(arch, "amd64")) ||
        (is_same(have, "arm") && is_same(arch, "arm64")))
        return 3 * LEVEL_UNKNOWN + variant_rank(d->variant, "v8");
    return -1;
}

int oci_choose(const struct oci_document *index, const char *os, const char *arch,
               const char *variant, const struct oci_descriptor **ret, struct err *e)
{
    char there[256] = "";
    size_t n = 0;

    *ret = NULL;
    for (size_t i = 0; i < index->nitems; i++) {
        const struct oci_descriptor *d = &index->items[i];
        const int rank = platform_rank(d, os, arch, variant);
        if (rank >= 0 && (!*ret || rank < platform_rank(*ret, os, arch, variant)))
            *ret = d;
        if (d->os && d->arch && n < sizeof(there) && strcmp(d->os, "unknown") != 0)
            n += (size_t)snprintf(there + n, sizeof(there) - n, "%s%s/%s", n ? ", " : "", d->os,
                                  d->arch);
    }
    return *ret ? 0
                : err_set(e, ERR_NOT_FOUND, "there is no image for %s/%s, only for: %s", os, arch,
                          n ? there : "nothing that is named");
}

int oci_diff_ids(const struct json *config, struct layer *layers, size_t n, struct err *e)
{
    const struct json *ids = json_get(json_get(config, "rootfs"), "diff_ids");
    size_t i = 0;

    if ((ids ? ids->n : 0) != n || (n && ids->kind != JSON_ARR))
        return err_set(e, ERR_MALFORMED,
                       "the image's configuration and its manifest disagree on the "
                       "number of layers");
    json_each (id, ids) {
        if (id->kind != JSON_STR || !digest_valid(id->text))
            return err_set(
                e, ERR_MALFORMED,
                "the image's configuration: diff_ids: expected sha256:HEX or sha512:HEX");
        memcpy(layers[i].diff_id, id->text.p, id->text.n);
        layers[i++].diff_id[id->text.n] = 0;
    }
    return 0;
}
