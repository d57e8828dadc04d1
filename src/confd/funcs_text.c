#include "confd/funcs.h"

#include "template/paths.h"
#include "template/text.h"

static struct slice arg(const struct template_call *c, size_t i)
{
    return c->args[i].s;
}

static int returned(struct template_call *c, struct slice s)
{
    c->ret = value_str(s);
    return s.p || !arena_failed(c->arena) ? 0 : -ENOBUFS;
}

static int call_base(struct template_call *c)
{
    c->ret_from_args = true;
    return returned(c, path_base(arg(c, 0)));
}

static int call_dir(struct template_call *c)
{
    c->ret_from_args = true;
    return returned(c, path_dir(c->arena, arg(c, 0)));
}

static int call_split(struct template_call *c)
{
    return text_split(c, arg(c, 0), arg(c, 1));
}

static int call_join(struct template_call *c)
{
    return text_join(c, c->args[0].list, arg(c, 1));
}

static int call_to_upper(struct template_call *c)
{
    return text_upper(c, arg(c, 0));
}

static int call_to_lower(struct template_call *c)
{
    return text_lower(c, arg(c, 0));
}

static int call_contains(struct template_call *c)
{
    struct slice s = arg(c, 0), part = arg(c, 1);

    c->ret = value_bool(part.n == 0 || (s.n && memmem(s.p, s.n, part.p, part.n)));
    return 0;
}

static int call_replace(struct template_call *c)
{
    return text_replace(c, arg(c, 0), arg(c, 1), arg(c, 2), c->args[3].i);
}

static int call_trim_suffix(struct template_call *c)
{
    struct slice s = arg(c, 0), end = arg(c, 1);
    bool has = s.n >= end.n && slice_eq(slice_skip(s, s.n - end.n), end);

    return returned(c, slice_of(s.p, has ? s.n - end.n : s.n));
}

static int call_base64_encode(struct template_call *c)
{
    return text_base64_encode(c, arg(c, 0));
}

static int call_base64_decode(struct template_call *c)
{
    return text_base64_decode(c, arg(c, 0));
}

const struct template_func text_funcs[] = {
    {"base", "string", call_base},
    {"dir", "string", call_dir},
    {"split", "string,string", call_split},
    {"join", "[]string,string", call_join},
    {"toUpper", "string", call_to_upper},
    {"toLower", "string", call_to_lower},
    {"contains", "string,string", call_contains},
    {"replace", "string,string,string,int", call_replace},
    {"trimSuffix", "string,string", call_trim_suffix},
    {"base64Encode", "string", call_base64_encode},
    {"base64Decode", "string", call_base64_decode},
    {NULL},
};
