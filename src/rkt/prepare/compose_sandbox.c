/*
 * compose_sandbox: the manifest of a mutable pod, which has no apps yet.
 */
#include "rkt/prepare/compose_internal.h"

#include "rkt/pod/mutable.h"

static int note_volumes(const struct compose *c, struct pod_manifest *m)
{
    const char *names = "";

    for (size_t i = 0; i < m->nvolumes && names; i++) {
        const struct json *longer =
            json_fmt(c->a, "%s%s%s", names, i ? "," : "", m->volumes[i].name);
        names = longer ? arena_dup(c->a, longer->text.p, longer->text.n) : NULL;
    }
    return !names || ac_pairs_set(c->a, &m->annotations, MUTABLE_VOLUMES, names) < 0
               ? compose_full(c)
               : 0;
}

static int set_sysctls(const struct compose *c, words list, struct pod_manifest *m)
{
    struct ac_pairs sysctls = {0};
    struct json *value = json_obj(c->a);
    const int r = compose_pairs(c, "sysctl", list, &sysctls);

    if (r < 0 || sysctls.n == 0)
        return r;
    for (size_t i = 0; i < sysctls.n; i++)
        json_set_cstr(value, sysctls.v[i].name, json_cstr(c->a, sysctls.v[i].value));
    m->isolators = compose_room(c, 1, sizeof *m->isolators);
    if (arena_failed(c->a))
        return compose_full(c);
    m->isolators[m->nisolators++] = (struct ac_isolator){"os/unix/sysctl", value};
    return 0;
}

int compose_sandbox(const struct compose *c, const struct sandbox_flags *f, struct composed *ret)
{
    struct pod_manifest *m = &ret->manifest;

    *ret = (struct composed){.manifest.version = RKT_VERSION};
    int r = compose_pairs(c, "annotation", f->annotations, &m->annotations);
    r = r ?: compose_pairs(c, "user-annotation", f->user_annotations, &m->user_annotations);
    r = r ?: compose_pairs(c, "user-label", f->user_labels, &m->user_labels);
    r = r ?: set_sysctls(c, f->sysctls, m);
    if (r == 0 && ac_pairs_set(c->a, &m->annotations, AC_MUTABLE, "true") < 0)
        return compose_full(c);
    r = r ?: compose_pod_flags(c, m);
    return r ?: note_volumes(c, m) ?: compose_finish(c, NULL, ret);
}
