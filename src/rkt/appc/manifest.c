#include "rkt/appc/manifest.h"

#include "rkt/appc/expect.h"
#include "rkt/appc/manifest_shapes.h"
#include "wire/json/json_indent.h"

#define AT(type, field) .at = offsetof(struct type, field)

int manifest_read(struct arena *a, const struct shape *shape, struct slice text, void *ret,
                  struct err *e)
{
    const struct reader rd = {a, e};
    const struct place top = {0};
    struct json *v;

    if (text.n > MANIFEST_MAX)
        return err_set(e, ERR_LIMIT, "the manifest has %zu bytes, at most %d are allowed", text.n,
                       MANIFEST_MAX);
    int r = json_parse(a, text, &v, e);
    return r < 0 ? r : shape_read(&rd, &top, shape, v, ret);
}

/* Bytes of a manifest as text: escapes and indents make it longer than what was read. */
#define WRITTEN_MAX ((size_t)MANIFEST_MAX * 8)

struct slice manifest_write(struct arena *a, const struct shape *shape, const void *m, bool pretty)
{
    cleanup_buf struct buf compact = {.max = WRITTEN_MAX}, indented = {.max = WRITTEN_MAX};
    struct json_writer w;

    json_write_init(&w, &compact, JSON_HTML);
    shape_write(&w, shape, m);
    int r = json_write_finish(&w);
    if (r == 0 && pretty)
        r = json_indent(buf_slice(&compact), "\t", &indented);
    struct slice text = buf_slice(pretty ? &indented : &compact);
    const void *copy = r < 0 ? NULL : arena_dup(a, text.p, text.n);
    return copy ? slice_of(copy, text.n) : SLICE_EMPTY;
}

static const struct shape dependency_shape = {
    .size = sizeof(struct ac_dependency),
    .members = (const struct member[]){
        {"imageName", M_STR, MUST, AT(ac_dependency, name), .expected = expect_identifier},
        {"imageID", M_STR, 0, AT(ac_dependency, id), .expected = expect_hash},
        {"labels", M_PAIRS, 0, AT(ac_dependency, labels), .expected = expect_identifier},
        {"size", M_U64, 0, AT(ac_dependency, size)},
        {.kind = M_END},
    }};

static int check_image(const struct reader *rd, const struct place *at, void *target)
{
    struct image_manifest *m = target;
    const char *expected = expect_labels(&m->labels);
    struct place labels = {at, "labels", 0};

    if (expected)
        return shape_fail(rd, &labels, "expected %s", expected);
    if (m->whitelist && !m->whitelist[0])
        m->whitelist = NULL;
    return 0;
}

static const struct shape image_shape = {
    .size = sizeof(struct image_manifest),
    .check = check_image,
    .members = (const struct member[]){
        {"acKind", M_FIXED, MUST, .fixed = "ImageManifest"},
        {"acVersion", M_STR, MUST, AT(image_manifest, version), .expected = expect_semver},
        {"name", M_STR, MUST, AT(image_manifest, name), .expected = expect_identifier},
        {"labels", M_PAIRS, 0, AT(image_manifest, labels), .expected = expect_identifier},
        {"app", M_OBJ, 0, AT(image_manifest, app), .of = &app_shape},
        {"annotations", M_PAIRS, 0, AT(image_manifest, annotations), .expected = expect_identifier},
        {"dependencies", M_LIST, 0, AT(image_manifest, dependencies),
         offsetof(struct image_manifest, ndependencies), .of = &dependency_shape},
        {"pathWhitelist", M_STRS, 0, AT(image_manifest, whitelist)},
        {.kind = M_END},
    }};

int image_manifest_parse(struct arena *a, struct slice text, struct image_manifest *ret,
                         struct err *e)
{
    *ret = (struct image_manifest){0};
    return manifest_read(a, &image_shape, text, ret, e);
}

struct slice image_manifest_text(struct arena *a, const struct image_manifest *m, bool pretty)
{
    return manifest_write(a, &image_shape, m, pretty);
}
