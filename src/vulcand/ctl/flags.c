/* flags: a command's flags as rows of base/opt.h, and their values as JSON. */
#include "base/duration.h"
#include "vulcand/ctl/ctl.h"

void flags_init(struct ctl *c)
{
    size_t n = 0;

    for (size_t t = 0; t < ARRAY_LEN(c->command->flags); t++)
        for (const struct flag *f = c->command->flags[t]; f && f->name; f++) {
            struct opt row = {.name = f->name,
                              .type = f->type,
                              .offset = n * sizeof c->values[0],
                              .def = f->def,
                              .help = f->help,
                              .whole = f->type == OPT_TYPE_LIST};

            assert(n + 2 <= CTL_FLAGS_MAX);
            if (f->form == FORM_KILOBYTES)
                row.max = INT64_MAX / 1024;
            c->flag_of[n] = f;
            c->rows[n++] = row;
            row.name = f->alias;
            row.hidden = true;
            if (f->alias)
                c->rows[n++] = row;
        }
    opt_init(&c->set, c->rows, c->values, NULL);
}

const union flag_value *flag(const struct ctl *c, const char *name)
{
    const struct opt *row = opt_find(&c->set, name);

    assert(row);
    return &c->values[row - c->rows];
}

const char *flag_text(const struct ctl *c, const char *name)
{
    return opt_find(&c->set, name) ? flag(c, name)->text ?: "" : "";
}

void member_set(struct arena *a, struct json *object, const char *path, struct json *value)
{
    for (const char *dot; (dot = strchr(path, '.')); path = dot + 1) {
        struct slice name = slice_of(path, (size_t)(dot - path));

        if (!json_get_slice(object, name))
            json_set(object, name, json_obj(a));
        object = json_get_slice(object, name);
    }
    json_set_cstr(object, path, value);
}

struct json *member_get(const struct json *object, struct slice path)
{
    const uint8_t *dot = memchr(path.p, '.', path.n);
    size_t n = dot ? (size_t)(dot - path.p) : path.n;
    struct json *member = json_get_slice(object, slice_of(path.p, n));

    return dot ? member_get(member, slice_skip(path, n + 1)) : member;
}

static struct json *value_json(struct arena *a, const struct flag *f, const union flag_value *v)
{
    char duration[DURATION_CHARS];

    if (f->type == OPT_TYPE_BOOL)
        return json_bool(a, v->truth);
    if (f->type == OPT_TYPE_STR)
        return json_cstr(a, v->text ?: "");
    if (f->type == OPT_TYPE_DURATION && f->form != FORM_NANOSECONDS)
        return json_fmt(a, "%s", duration_format(v->ns, duration));
    if (f->type != OPT_TYPE_LIST)
        return json_i64(a, f->form == FORM_KILOBYTES ? v->number * 1024 : v->number);
    struct json *items = json_arr(a);

    for (char **item = v->list; item && *item; item++)
        json_add(items, json_cstr(a, *item));
    return items;
}

struct json *flags_json(struct ctl *c)
{
    struct json *object = json_obj(&c->arena);

    for (size_t i = 0; c->rows[i].name; i++) {
        const struct flag *f = c->flag_of[i];

        if (f && f->member && (f->form != FORM_IF_GIVEN || opt_given(&c->set, f->name)))
            member_set(&c->arena, object, f->member, value_json(&c->arena, f, &c->values[i]));
    }
    return object;
}
