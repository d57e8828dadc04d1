#include "rkt/engine/load.h"

#include <linux/filter.h>
#include <stdio.h>

#include "base/file.h"

int load_manifest(struct arena *a, struct pod_manifest *ret, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, MANIFEST_MAX);
    int r = file_read(AT_FDCWD, "pod", &text);
    if (r < 0)
        return err_set(e, r, "read the pod's manifest");
    void *copy = arena_dup(a, text.p, text.n);
    return copy ? pod_manifest_parse(a, slice_of(copy, text.n), ret, e)
                : err_set(e, -ENOMEM, "read the pod's manifest");
}

/* No file, no filter: prepare has decided so. */
static int load_seccomp(struct arena *a, struct plan_app *app, struct err *e)
{
    char path[512];
    cleanup_buf struct buf text;

    buf_init(&text, SECCOMP_MAX);
    snprintf(path, sizeof(path), "appsinfo/%s/seccomp", app->name);
    int r = file_read(AT_FDCWD, path, &text);
    if (r == -ENOENT)
        return 0;
    if (r == 0 && (text.n == 0 || text.n % sizeof(struct sock_filter) != 0))
        r = -EINVAL;
    if (r < 0)
        return err_set(e, r, "read the seccomp filter \"%s\"", path);
    app->seccomp = slice_of(arena_dup(a, text.p, text.n), text.n);
    return app->seccomp.p ? 0 : err_set(e, -ENOMEM, "read the seccomp filter \"%s\"", path);
}

int load_plan(struct arena *a, const struct pod_manifest *m, bool lenient, bool no_seccomp,
              struct plan *ret, struct err *e)
{
    int r = plan_make(a, m, lenient, ret, e);

    for (size_t i = 0; r == 0 && !no_seccomp && i < ret->n; i++)
        r = load_seccomp(a, &ret->apps[i], e);
    return r;
}

int load_app(struct arena *a, const char *name, const struct settings *s, struct plan_app **ret,
             struct err *e)
{
    struct pod_manifest m = {0};
    int r = load_manifest(a, &m, e);

    if (r < 0)
        return r;
    const struct pod_app *app = pod_manifest_app(&m, name);
    if (!app)
        return err_say(e, -ENOENT, "the pod has no app \"%s\"", name);
    *ret = arena_alloc(a, sizeof **ret);
    if (!*ret)
        return err_set(e, -ENOMEM, "read the pod's manifest");
    r = (s->is_mutable ? plan_mutable_app : plan_app)(a, &m, app, s->best_effort_limits, *ret, e);
    return r < 0 || s->no_seccomp || (*ret)->options.privileged ? r : load_seccomp(a, *ret, e);
}
