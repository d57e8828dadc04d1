#include "rkt/pack/build_internal.h"

#define BUILD_ARENA_MAX (64 << 20)

static int write_content(const struct build *b, struct tar_out *t, const char *prefix,
                         struct err *e)
{
    t->mtime = b->mtime;
    t->owned_by_root = b->owned_by_root;
    t->shift = b->shift;
    return b->from_archive ? tar_out_archive(t, b->from, prefix, e)
                           : tar_out_folder(t, b->from, prefix, e);
}

int build_layer(const struct build *b, struct sink to, const char *manifest, const char *prefix,
                struct err *e)
{
    struct tar_out t;
    int r = tar_out_begin(&t, to, e);

    t.mtime = b->mtime == TAR_KEEP_TIMES ? 0 : b->mtime;
    r = r < 0 || !manifest ? r : tar_out_text(&t, "manifest", slice_str(manifest), e);
    r = r < 0 ? r : write_content(b, &t, prefix, e);
    int end = tar_out_finish(&t, r < 0 ? NULL : e);
    return r < 0 ? r : end;
}

int build_aci(const struct build *b, int out, struct err *e)
{
    struct deflate_sink packed;
    struct sink to;
    struct arena a;

    arena_init(&a, BUILD_ARENA_MAX);
    struct slice manifest = image_manifest_text(&a, b->manifest, false);
    int r = manifest.p ? deflate_sink_init(&packed, fd_sink(&out), &to, e)
                       : err_set(e, -ENOMEM, "the manifest is too large");
    if (r == 0) {
        r = build_layer(b, to, (const char *)manifest.p, "rootfs", e);
        int end = deflate_sink_finish(&packed);
        r = r < 0 || end == 0 ? r : err_set(e, end, "write the image");
    }
    arena_deinit(&a);
    return r;
}
