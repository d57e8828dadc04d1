/*
 * manifest_pod: what a pod is made of.
 */
#include "rkt/appc/expect.h"
#include "rkt/appc/manifest_shapes.h"

#define AT(type, field) .at = offsetof(struct type, field)

static const struct shape image_shape = {
    .size = sizeof(struct pod_app),
    .members = (const struct member[]){
        {"name", M_STR, 0, AT(pod_app, image_name), .expected = expect_identifier},
        {"id", M_STR, MUST, AT(pod_app, image_id), .expected = expect_hash},
        {"labels", M_PAIRS, 0, AT(pod_app, image_labels), .expected = expect_identifier},
        {.kind = M_END},
    }};

static const struct shape mount_shape = {
    .size = sizeof(struct ac_mount),
    .members = (const struct member[]){
        {"volume", M_STR, MUST, AT(ac_mount, volume), .expected = expect_name},
        {"path", M_STR, MUST, AT(ac_mount, path), .expected = expect_something},
        {.kind = M_END},
    }};

static const struct shape pod_app_shape = {
    .size = sizeof(struct pod_app),
    .unique = offsetof(struct pod_app, name) + 1,
    .members = (const struct member[]){
        {"name", M_STR, MUST, AT(pod_app, name), .expected = expect_name},
        {"image", M_INSIDE, MUST, .of = &image_shape},
        {"app", M_OBJ, 0, AT(pod_app, app), .of = &app_shape},
        {"readOnlyRootFS", M_BOOL, 0, AT(pod_app, read_only_rootfs)},
        {"mounts", M_LIST, 0, AT(pod_app, mounts), offsetof(struct pod_app, nmounts),
         .of = &mount_shape},
        {"annotations", M_PAIRS, 0, AT(pod_app, annotations), .expected = expect_identifier},
        {.kind = M_END},
    }};

static void default_volume(void *target)
{
    ((struct ac_volume *)target)->mode = 0755;
}

static int read_kind(const struct reader *rd, const struct place *at, const struct json *v,
                     void *target)
{
    const char *kind = NULL;
    int r = shape_read_str(rd, at, v, &kind);

    if (r < 0)
        return r;
    ((struct ac_volume *)target)->empty = strcmp(kind, "empty") == 0;
    if (strcmp(kind, "empty") != 0 && strcmp(kind, "host") != 0)
        return shape_fail(rd, at, "expected \"host\" or \"empty\", found \"%s\"", kind);
    return 0;
}

static void write_kind(struct json_writer *w, const struct member *m, const void *source)
{
    const struct ac_volume *volume = source;

    json_write_key(w, slice_str(m->key));
    json_write_str(w, slice_str(volume->empty ? "empty" : "host"));
}

static int check_volume(const struct reader *rd, const struct place *at, void *target)
{
    const struct ac_volume *volume = target;
    const struct place source = {at, "source", 0};

    if (volume->empty && volume->source)
        return shape_fail(rd, &source, "is only for volumes of kind \"host\"");
    if (!volume->empty && !volume->source)
        return shape_fail(rd, &source, "is missing");
    return 0;
}

static const struct shape volume_shape = {
    .size = sizeof(struct ac_volume),
    .unique = offsetof(struct ac_volume, name) + 1,
    .defaults = default_volume,
    .check = check_volume,
    .members = (const struct member[]){
        {"name", M_STR, MUST, AT(ac_volume, name), .expected = expect_name},
        {"kind", M_CUSTOM, MUST, .read = read_kind, .write = write_kind},
        {"source", M_STR, 0, AT(ac_volume, source), .expected = expect_absolute},
        {"readOnly", M_BOOL, 0, AT(ac_volume, read_only),
         .given = offsetof(struct ac_volume, read_only_given)},
        {"recursive", M_BOOL, 0, AT(ac_volume, recursive),
         .given = offsetof(struct ac_volume, recursive_given)},
        {"propagation", M_STR, 0, AT(ac_volume, propagation), .expected = expect_propagation},
        {"recursiveReadOnly", M_BOOL, 0, AT(ac_volume, recursive_read_only),
         .given = offsetof(struct ac_volume, recursive_read_only_given)},
        {"mode", M_OCTAL, 0, AT(ac_volume, mode), .only_when = offsetof(struct ac_volume, empty)},
        {"uid", M_U32, 0, AT(ac_volume, uid), .only_when = offsetof(struct ac_volume, empty)},
        {"gid", M_U32, 0, AT(ac_volume, gid), .only_when = offsetof(struct ac_volume, empty)},
        {.kind = M_END},
    }};

static const struct shape exposed_port_shape = {
    .size = sizeof(struct ac_exposed_port),
    .members = (const struct member[]){
        {"name", M_STR, MUST, AT(ac_exposed_port, name), .expected = expect_name},
        {"hostPort", M_U32, MUST, AT(ac_exposed_port, host_port), .min = 1, .max = 65535},
        {"hostIP", M_STR, 0, AT(ac_exposed_port, host_ip)},
        {"podPort", M_OBJ, 0, AT(ac_exposed_port, pod_port), .of = &port_shape},
        {.kind = M_END},
    }};

static const struct shape pod_shape = {
    .size = sizeof(struct pod_manifest),
    .members = (const struct member[]){
        {"acVersion", M_STR, MUST, AT(pod_manifest, version), .expected = expect_semver},
        {"acKind", M_FIXED, MUST, .fixed = "PodManifest"},
        {"apps", M_LIST, MUST, AT(pod_manifest, apps), offsetof(struct pod_manifest, napps),
         .of = &pod_app_shape},
        {"volumes", M_LIST, OR_NULL, AT(pod_manifest, volumes),
         offsetof(struct pod_manifest, nvolumes), .of = &volume_shape},
        {"isolators", M_LIST, OR_NULL, AT(pod_manifest, isolators),
         offsetof(struct pod_manifest, nisolators), .of = &isolator_shape},
        {"annotations", M_PAIRS, OR_NULL, AT(pod_manifest, annotations),
         .expected = expect_identifier},
        {"ports", M_LIST, KEEP, AT(pod_manifest, ports), offsetof(struct pod_manifest, nports),
         .of = &exposed_port_shape},
        {"userAnnotations", M_MAP, 0, AT(pod_manifest, user_annotations)},
        {"userLabels", M_MAP, 0, AT(pod_manifest, user_labels)},
        {.kind = M_END},
    }};

int pod_manifest_parse(struct arena *a, struct slice text, struct pod_manifest *ret, struct err *e)
{
    *ret = (struct pod_manifest){0};
    return manifest_read(a, &pod_shape, text, ret, e);
}

struct slice pod_manifest_text(struct arena *a, const struct pod_manifest *m, bool pretty)
{
    return manifest_write(a, &pod_shape, m, pretty);
}

struct pod_app *pod_manifest_app(const struct pod_manifest *m, const char *name)
{
    for (size_t i = 0; i < m->napps; i++)
        if (strcmp(m->apps[i].name, name) == 0)
            return &m->apps[i];
    return NULL;
}

struct ac_volume *pod_manifest_volume(const struct pod_manifest *m, const char *name)
{
    for (size_t i = 0; i < m->nvolumes; i++)
        if (strcmp(m->volumes[i].name, name) == 0)
            return &m->volumes[i];
    return NULL;
}

bool pod_manifest_mounts(const struct pod_manifest *m, const char *volume)
{
    for (size_t i = 0; i < m->napps; i++)
        for (size_t k = 0; k < m->apps[i].nmounts; k++)
            if (strcmp(m->apps[i].mounts[k].volume, volume) == 0)
                return true;
    return false;
}
