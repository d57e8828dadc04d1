/*
 * judge: what a token's policies say of a request. They see what the handler will use: names that
 * are kept whatever their case, and parameters as their fields understand them. The tables of
 * routes say which, so that a new route is judged rightly without a line of its own.
 */
#include "vault/core/field.h"
#include "vault/core/vault.h"
#include "vault/policy/policy.h"

/*
 * Parameters.
 */

static struct json *pairs(struct arena *a, const struct json *map)
{
    struct json *all = json_arr(a);

    json_each (m, map)
        json_add(all, json_fmt(a, "%.*s=%.*s", (int)m->key.n, (const char *)m->key.p,
                               (int)m->text.n, (const char *)m->text.p));
    return all;
}

/* A node of its own, so that it can stand in another tree. */
static struct json *as_it_is(struct arena *a, const struct json *v)
{
    struct json *node = json_null(a);

    if (node)
        *node = *v;
    if (node)
        node->next = NULL;
    return node;
}

static struct json *as_json(struct arena *a, enum field_type type, const struct field_value *v,
                            const struct json *sent)
{
    switch (type) {
    case F_STR:
    case F_SECRET:
        return json_str(a, v->str);
    case F_LOWER:
    case F_NAME:
        return json_str(a, arena_lower(a, v->str));
    case F_BOOL:
        return json_bool(a, v->num);
    case F_INT:
    case F_SECONDS:
    case F_TIME:
        return json_i64(a, v->num);
    case F_LIST:
    case F_NAMES:
    case F_WORDS:
        return json_strs(a, v->list, v->n);
    case F_KV:
        return pairs(a, v->json);
    case F_MAP:
        return as_it_is(a, v->null ? sent : v->json);
    default:
        return as_it_is(a, sent);
    }
}

static const struct field *field_of(const struct request *rq, struct slice name)
{
    return rq->route && !rq->route->free_form ? route_field(rq->route, name) : NULL;
}

static struct json *meaning(void *ctx, struct slice name, const struct json *sent)
{
    struct request *rq = ctx;
    const struct field *f = field_of(rq, name);
    struct json *v = (struct json *)(uintptr_t)sent; /* which no conversion changes */
    struct field_value value;
    const char *why;

    if (!f)
        return as_it_is(rq->arena, sent);
    if (v->kind == JSON_NULL && f->def) /* asks for the default */
        v = json_cstr(rq->arena, f->def);
    if (!v || field_convert(rq->arena, f->type, v, &value, &why) < 0)
        return NULL;
    return as_json(rq->arena, f->type, &value, v);
}

static struct slice other_name(void *ctx, struct slice name)
{
    const struct request *rq = ctx;
    const struct field *f = field_of(rq, name);

    if (!f)
        return SLICE_EMPTY;
    if (f->newer)
        return slice_str(f->newer);
    for (f = rq->route->fields; f->name; f++)
        if (f->newer && slice_eq_str(name, f->newer))
            return slice_str(f->name);
    return SLICE_EMPTY;
}

/*
 * Paths.
 */

/* "sys/mounts/x/" is "sys/mounts/x" to its handler; a list's last '/' has its meaning. */
static bool has_idle_slash(const struct request *rq, struct slice path)
{
    return rq->op != OP_LIST && path.n && path.p[path.n - 1] == '/';
}

static bool is_exact(struct slice rule, struct slice path)
{
    return rule.n == path.n && !strncasecmp((const char *)rule.p, (const char *)path.p, path.n);
}

void request_judge(struct request *rq, struct acl_query *q, struct acl_verdict *ret)
{
    struct acl_fields fields = {rq->arena, rq, meaning, other_name};
    struct slice names[REQUEST_CAPTURES_MAX];
    struct acl_verdict meant;

    q->path.names = names;
    q->path.text = route_plain_path(rq, names, &q->path.nnames);
    q->fields = &fields;
    acl_check(rq->acl, q, ret);
    if (ret->allowed && has_idle_slash(rq, q->path.text) && !is_exact(ret->rule, q->path.text)) {
        q->path.text.n--;
        acl_check(rq->acl, q, &meant);
        if (!meant.allowed && meant.reason != ACL_NO_RULE)
            *ret = meant;
    }
    q->path.names = NULL;
    q->path.nnames = 0;
    q->fields = NULL;
}

static uint16_t capabilities(struct request *rq, const struct acl *acl)
{
    struct slice names[REQUEST_CAPTURES_MAX];
    struct acl_path path = {.names = names};

    path.text = route_plain_path(rq, names, &path.nnames);
    return acl_capabilities(acl, &path);
}

bool request_has_sudo(struct request *rq)
{
    return rq->is_root || (rq->acl && (capabilities(rq, rq->acl) & CAP_SUDO));
}

int request_capabilities(struct request *rq, const struct acl *acl, struct slice path,
                         uint16_t *ret)
{
    struct request probe = {
        .vault = rq->vault, .arena = rq->arena, .root = rq->root, .op = OP_READ, .path = path};
    int r = request_find_mount(&probe);

    if (r == 0)
        *ret = capabilities(&probe, acl);
    return r;
}
