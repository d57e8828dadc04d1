/* Sprig's functions on paths. On Linux those with the prefix "os" are the same as the others. */
#include "template/paths.h"

#include "sprig/sprig.h"

static int call_base(struct template_call *c)
{
    return sprig_return_str(c, path_base(c->args[0].s));
}

static int call_dir(struct template_call *c)
{
    return sprig_return_str(c, path_dir(c->arena, c->args[0].s));
}

static int call_clean(struct template_call *c)
{
    return sprig_return_str(c, path_clean(c->arena, c->args[0].s));
}

static int call_ext(struct template_call *c)
{
    const struct slice s = c->args[0].s;

    for (size_t i = s.n; i > 0 && s.p[i - 1] != '/'; i--)
        if (s.p[i - 1] == '.')
            return sprig_return_str(c, slice_skip(s, i - 1));
    return sprig_return_str(c, SLICE_EMPTY);
}

static int call_is_abs(struct template_call *c)
{
    return sprig_return_bool(c, slice_starts(c->args[0].s, SLICE_LIT("/")));
}

const struct template_func sprig_path_funcs[] = {
    {"sprig_base", "string", call_base},
    {"sprig_osBase", "string", call_base},
    {"sprig_dir", "string", call_dir},
    {"sprig_osDir", "string", call_dir},
    {"sprig_clean", "string", call_clean},
    {"sprig_osClean", "string", call_clean},
    {"sprig_ext", "string", call_ext},
    {"sprig_osExt", "string", call_ext},
    {"sprig_isAbs", "string", call_is_abs},
    {"sprig_osIsAbs", "string", call_is_abs},
    {NULL},
};
