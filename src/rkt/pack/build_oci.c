/* build_oci: an image as an OCI layout: a folder of blobs, and an index that names the first. */
#include <sys/stat.h>

#include "base/file.h"
#include "rkt/pack/build_internal.h"

#define OCI "application/vnd.oci.image."

struct blob {
    char digest[DIGEST_TEXT_MAX];
    uint64_t size;
};

struct layout {
    int dirfd;
    struct arena a;
    struct err *e;
};

static void blob_name(const char *digest, char out[static 128])
{
    snprintf(out, 128, "blobs/sha256/%.64s", digest + strlen("sha256:"));
}

static int put_text(struct layout *l, struct slice text, struct blob *ret)
{
    char name[128];

    if (!text.p)
        return err_set(l->e, -ENOMEM, "the image's description is too large");
    hash_once(HASH_SHA256, text, ret->digest);
    ret->size = text.n;
    blob_name(ret->digest, name);
    int r = file_write(l->dirfd, name, text, 0644);
    return r < 0 ? err_set(l->e, r, "write '%s'", name) : 0;
}

/* The layer, through: hash, gzip, hash, file. */
static int pack_layer(struct layout *l, const struct build *b, int fd, struct blob *ret,
                      char diff_id[static DIGEST_TEXT_MAX])
{
    struct hash_sink plain, packed;
    struct deflate_sink gzip;
    struct sink to;
    int r = deflate_sink_init(&gzip, hash_sink_init(&packed, fd_sink(&fd), HASH_SHA256), &to, l->e);

    if (r == 0) {
        r = build_layer(b, hash_sink_init(&plain, to, HASH_SHA256), NULL, "", l->e);
        int end = deflate_sink_finish(&gzip);
        r = r < 0 || end == 0 ? r : err_set(l->e, end, "write the layer");
        hash_text(&plain.hash, diff_id);
        hash_text(&packed.hash, ret->digest);
        ret->size = packed.bytes;
        hash_sink_deinit(&plain);
    }
    hash_sink_deinit(&packed);
    return r;
}

static int put_layer(struct layout *l, const struct build *b, struct blob *ret,
                     char diff_id[static DIGEST_TEXT_MAX])
{
    char name[128];
    cleanup_close int fd =
        openat(l->dirfd, "blobs/layer", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    int r = fd < 0 ? err_set(l->e, -errno, "write a layer") : pack_layer(l, b, fd, ret, diff_id);

    if (r < 0)
        return r;
    blob_name(ret->digest, name);
    return renameat(l->dirfd, "blobs/layer", l->dirfd, name) < 0
               ? err_set(l->e, -errno, "write '%s'", name)
               : 0;
}

static struct json *descriptor(struct arena *a, const char *type, const struct blob *b)
{
    struct json *d = json_obj(a);

    json_set_cstr(d, "mediaType", json_cstr(a, type));
    json_set_cstr(d, "digest", json_cstr(a, b->digest));
    json_set_cstr(d, "size", json_i64(a, (int64_t)b->size));
    return d;
}

static int put_manifest(struct layout *l, const struct blob *config, const struct blob *layer,
                        struct blob *ret)
{
    struct json *m = json_obj(&l->a), *layers = json_arr(&l->a);

    json_set_cstr(m, "schemaVersion", json_i64(&l->a, 2));
    json_set_cstr(m, "mediaType", json_cstr(&l->a, OCI "manifest.v1+json"));
    json_set_cstr(m, "config", descriptor(&l->a, OCI "config.v1+json", config));
    json_add(layers, descriptor(&l->a, OCI "layer.v1.tar+gzip", layer));
    json_set_cstr(m, "layers", layers);
    return put_text(l, json_text(&l->a, m), ret);
}

static int put_index(struct layout *l, const struct blob *manifest, const struct image_manifest *m)
{
    const char *version = ac_pairs_get(&m->labels, "version"), *tag = version ? version : "latest";
    struct json *index = json_obj(&l->a), *list = json_arr(&l->a), *notes = json_obj(&l->a);
    struct json *d = descriptor(&l->a, OCI "manifest.v1+json", manifest);

    json_set_cstr(notes, "org.opencontainers.image.ref.name", json_cstr(&l->a, tag));
    json_set_cstr(notes, "io.containerd.image.name", json_fmt(&l->a, "%s:%s", m->name, tag));
    json_set_cstr(d, "annotations", notes);
    json_add(list, d);
    json_set_cstr(index, "schemaVersion", json_i64(&l->a, 2));
    json_set_cstr(index, "mediaType", json_cstr(&l->a, OCI "index.v1+json"));
    json_set_cstr(index, "manifests", list);
    struct slice text = json_text(&l->a, index);
    int r = text.p ? file_write(l->dirfd, "index.json", text, 0644) : -ENOMEM;
    r = r < 0 ? r
              : file_write(l->dirfd, "oci-layout", SLICE_LIT("{\"imageLayoutVersion\":\"1.0.0\"}"),
                           0644);
    return r < 0 ? err_set(l->e, r, "write the index") : 0;
}

static int put_all(struct layout *l, const struct build *b)
{
    struct blob layer, config, manifest;
    char diff_id[DIGEST_TEXT_MAX];
    struct slice text;
    int r = put_layer(l, b, &layer, diff_id);

    r = r < 0 ? r : build_oci_config(&l->a, b, diff_id, &text, l->e);
    r = r < 0 ? r : put_text(l, text, &config);
    r = r < 0 ? r : put_manifest(l, &config, &layer, &manifest);
    return r < 0 ? r : put_index(l, &manifest, b->manifest);
}

int build_oci(const struct build *b, int dirfd, struct err *e)
{
    struct layout l = {.dirfd = dirfd, .e = e};
    int r = file_make_dirs(dirfd, "blobs/sha256", 0755);

    if (r < 0)
        return err_set(e, r, "make the layout's folders");
    arena_init(&l.a, 64 << 20);
    r = put_all(&l, b);
    arena_deinit(&l.a);
    return r;
}
