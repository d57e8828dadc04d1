/* openapi: what the server can be asked, as an OpenAPI 3 document, made from the route tables. */
#include "vault/core/vault.h"
#include "vault/sys/mounts.h"
#include "vault/sys/tables.h"

static const struct {
    enum field_type type;
    const char *name, *format;
} types[] = {{F_STR, "string", NULL},           {F_LOWER, "string", "lowercase"},
             {F_INT, "integer", NULL},          {F_BOOL, "boolean", NULL},
             {F_SECONDS, "integer", "seconds"}, {F_LIST, "array", NULL},
             {F_NAMES, "array", NULL},          {F_NAME, "string", NULL},
             {F_WORDS, "string", NULL},         {F_SECRET, "string", NULL},
             {F_KV, "object", "kvpairs"},       {F_MAP, "object", "map"},
             {F_TIME, "string", "date-time"},   {F_ANY, "object", NULL}};

static void set_text(struct arena *a, struct json *o, const char *key, const char *v)
{
    json_set_cstr(o, key, json_cstr(a, v));
}

static struct json *schema_of(struct arena *a, enum field_type type)
{
    struct json *o = json_obj(a), *items = json_obj(a);

    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        if (types[i].type != type)
            continue;
        set_text(a, o, "type", types[i].name);
        if (types[i].format)
            set_text(a, o, "format", types[i].format);
    }
    if (type == F_LIST || type == F_NAMES) {
        set_text(a, items, "type", "string");
        json_set_cstr(o, "items", items);
    }
    return o;
}

static const struct field *field_named(const struct route *r, struct slice name)
{
    for (const struct field *f = r->fields; f && f->name; f++)
        if (slice_eq_str(name, f->name))
            return f;
    return NULL;
}

/* One segment of a pattern: "roles", or "{name}" for what is captured. */
static struct slice segment_text(struct arena *a, struct slice s)
{
    if (s.n && strchr(":@*", *s.p))
        return arena_fmt(a, "{%.*s}", (int)s.n - 1, (const char *)s.p + 1);
    return s;
}

static void add_parameter(struct arena *a, const struct route *r, struct slice name,
                          struct json *parameters)
{
    const struct field *f = field_named(r, name);
    struct json *o = json_obj(a);

    json_set_cstr(o, "name", json_str(a, name));
    set_text(a, o, "in", "path");
    set_text(a, o, "description", f && f->help ? f->help : "");
    json_set_cstr(o, "required", json_bool(a, true));
    json_set_cstr(o, "schema", schema_of(a, f ? f->type : F_STR));
    json_add(parameters, o);
}

/* "/secret/data/{path}", with what is in braces as parameters. */
static struct slice path_text(struct arena *a, struct slice mount, const struct route *r,
                              struct json *parameters)
{
    struct slice pattern = slice_str(r->pattern);
    struct slice text = arena_fmt(a, "/%.*s", (int)mount.n, (const char *)mount.p);

    if (pattern.n > 1 && pattern.p[pattern.n - 1] == '?')
        pattern.n -= r->read ? 2 : 1; /* a list is asked for with its last '/' */
    while (pattern.n) {
        const uint8_t *slash = memchr(pattern.p, '/', pattern.n);
        struct slice s = slice_of(pattern.p, slash ? (size_t)(slash - pattern.p) : pattern.n);
        struct slice shown = segment_text(a, s);
        if (shown.p != s.p)
            add_parameter(a, r, slice_skip(s, 1), parameters);
        text = arena_fmt(a, "%.*s%.*s%s", (int)text.n, (const char *)text.p, (int)shown.n,
                         (const char *)shown.p, slash ? "/" : "");
        pattern = slice_skip(pattern, s.n + (slash ? 1 : 0));
    }
    return text;
}

static struct json *responses(struct arena *a, const char *status, const char *text)
{
    struct json *all = json_obj(a), *one = json_obj(a);

    set_text(a, one, "description", text);
    json_set_cstr(all, status, one);
    return all;
}

static bool is_captured(const struct route *r, const char *name)
{
    const char *at = strstr(r->pattern, name);
    size_t n = strlen(name);

    for (; at; at = strstr(at + 1, name))
        if (at > r->pattern && strchr(":@*", at[-1]) && (!at[n] || at[n] == '/'))
            return true;
    return false;
}

/* Durations and lists keep the text that a client would send. */
static struct json *default_of(struct arena *a, const struct field *f)
{
    struct json *value;

    if ((f->type == F_BOOL || f->type == F_INT) &&
        json_parse(a, slice_str(f->def), &value, NULL) == 0)
        return value;
    return json_cstr(a, f->def);
}

static void add_body(struct arena *a, const struct route *r, struct json *operation)
{
    struct json *properties = json_obj(a), *schema = json_obj(a), *type = json_obj(a);
    struct json *content = json_obj(a), *body = json_obj(a);

    for (const struct field *f = r->fields; f && f->name; f++) {
        if (is_captured(r, f->name))
            continue;
        struct json *s = schema_of(a, f->type);
        if (f->help)
            set_text(a, s, "description", f->help);
        if (f->def)
            json_set_cstr(s, "default", default_of(a, f));
        if (f->newer)
            json_set_cstr(s, "deprecated", json_bool(a, true));
        json_set_cstr(properties, f->name, s);
    }
    if (!properties->n)
        return;
    set_text(a, schema, "type", "object");
    json_set_cstr(schema, "properties", properties);
    json_set_cstr(type, "schema", schema);
    json_set_cstr(content, "application/json", type);
    json_set_cstr(body, "content", content);
    json_set_cstr(operation, "requestBody", body);
}

static struct json *operation(struct arena *a, const struct route *r, const char *status,
                              const char *text)
{
    struct json *o = json_obj(a);

    if (r->help)
        set_text(a, o, "summary", r->help);
    json_set_cstr(o, "responses", responses(a, status, text));
    return o;
}

/* ?list=true, of a GET. */
static void add_list_parameter(struct arena *a, struct json *get, bool required)
{
    struct json *list = json_arr(a), *o = json_obj(a), *schema = json_obj(a);

    set_text(a, o, "name", "list");
    set_text(a, o, "in", "query");
    set_text(a, o, "description", "Return a list if `true`");
    if (required)
        json_set_cstr(o, "required", json_bool(a, true));
    set_text(a, schema, "type", "string");
    json_set_cstr(o, "schema", schema);
    json_add(list, o);
    json_set_cstr(get, "parameters", list);
}

static void add_operations(struct arena *a, const struct route *r, struct json *item)
{
    if ((r->read || r->list) && !json_get(item, "get")) {
        struct json *get = operation(a, r, "200", "OK");
        if (r->list)
            add_list_parameter(a, get, !r->read);
        json_set_cstr(item, "get", get);
    }
    if (r->write && !json_get(item, "post")) {
        struct json *post = operation(a, r, "200", "OK");
        add_body(a, r, post);
        json_set_cstr(item, "post", post);
    }
    if (r->patch && !json_get(item, "patch"))
        json_set_cstr(item, "patch", operation(a, r, "200", "OK"));
    if (r->del && !json_get(item, "delete"))
        json_set_cstr(item, "delete", operation(a, r, "204", "empty body"));
}

static void add_route(struct request *rq, const struct mount *m, const struct route *r,
                      struct json *paths)
{
    struct arena *a = rq->arena;
    struct json *parameters = json_arr(a);
    struct slice path = path_text(a, m->path, r, parameters);
    struct json *item = json_get_slice(paths, path);

    if (!item) {
        item = json_obj(a);
        if (r->help)
            set_text(a, item, "description", r->help);
        if (parameters->n)
            json_set_cstr(item, "parameters", parameters);
        if (r->exists)
            json_set_cstr(item, "x-vault-createSupported", json_bool(a, true));
        if (r->sudo)
            json_set_cstr(item, "x-vault-sudo", json_bool(a, true));
        if (r->anon)
            json_set_cstr(item, "x-vault-unauthenticated", json_bool(a, true));
        json_set(paths, path, item);
    }
    add_operations(a, r, item);
}

static void add_table(struct request *rq, const struct mount *m, const struct route *table,
                      struct json *paths)
{
    for (; table && table->pattern; table++)
        if (!table->there || table->there(rq->vault))
            add_route(rq, m, table, paths);
}

/* No mount lies within another, so a path is looked for only among those of its own mount. */
static void add_mount(struct request *rq, const struct mount *m, struct json *all)
{
    struct json *paths = json_obj(rq->arena);

    add_table(rq, m, m->engine->routes, paths);
    for (const struct route *const *more = m->engine->more; more && *more; more++)
        add_table(rq, m, *more, paths);
    for (struct json *it = paths ? paths->first : NULL, *next; it; it = next) {
        next = it->next;
        json_add(all, it);
    }
}

static void add_head(struct request *rq)
{
    struct arena *a = rq->arena;
    struct json *info = json_obj(a), *license = json_obj(a);

    out_cstr(rq, "openapi", "3.0.2");
    set_text(a, info, "title", "HashiCorp Vault API");
    set_text(a, info, "description",
             "HTTP API that gives you full access to Vault. All API routes are prefixed with "
             "`/v1/`.");
    set_text(a, info, "version", VAULT_VERSION);
    set_text(a, license, "name", "Mozilla Public License 2.0");
    set_text(a, license, "url", "https://www.mozilla.org/en-US/MPL/2.0");
    json_set_cstr(info, "license", license);
    json_set_cstr(out(rq), "info", info);
}

/* Mounts the caller may see, as internal/ui/mounts has it. */
static int read_document(struct request *rq)
{
    struct json *paths = json_obj(rq->arena);
    const struct slice only = req_str(rq, "mount");
    const struct mounts *mounts;
    int r = mounts_get(&rq->root, &mounts);

    if (r < 0)
        return r;
    rq->resp.bare = true;
    add_head(rq);
    for (size_t i = 0; i < mounts_count(mounts); i++) {
        const struct mount *m = mounts_nth(mounts, i);
        if (m->engine && !m->tainted && (!only.n || slice_eq(only, m->path)) && mount_listed(rq, m))
            add_mount(rq, m, paths);
    }
    json_sort(paths);
    json_set_cstr(out(rq), "paths", paths);
    return 0;
}

static const struct field openapi_fields[] = {
    {"context", F_STR, NULL, "Accepted"},
    {"generic_mount_paths", F_BOOL, NULL, "Accepted"},
    {"mount", F_STR, NULL, "Describes only this mount, such as auth/ldap/"},
    {NULL, F_END}};

const struct route openapi_routes[] = {{"internal/specs/openapi", .read = read_document,
                                        .write = read_document, .fields = openapi_fields,
                                        .anon = true, .token_helps = true,
                                        .help = "All of this as an OpenAPI 3 document"},
                                       {NULL}};
