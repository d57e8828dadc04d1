/* plugins: the catalogue: all of them are built in, and it says so. */
#include "vault/core/ident.h"
#include "vault/core/vault.h"
#include "vault/engine/db_driver.h"
#include "vault/sys/tables.h"

#define BUILTIN_VERSION "v" VAULT_VERSION "+builtin.vault"

/* What the server mounts by itself, and nobody else. */
static bool is_own(const struct engine *e)
{
    static const char *const own[] = {"system", "cubbyhole", "identity", "token"};

    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        if (!strcmp(e->type, own[i]))
            return true;
    return false;
}

struct plugin_walk {
    struct request *rq;
    struct json *names; /* of one type, as keys of an object, so that each is there once */
};

static void add_name(struct plugin_walk *w, const char *name)
{
    json_set_cstr(w->names, name, json_null(w->rq->arena));
}

/* The names of "auth", "database" or "secret", sorted; NULL for another type. */
static struct json *names_of(struct request *rq, struct slice type)
{
    struct plugin_walk w = {rq, json_obj(rq->arena)};
    struct json *list = json_arr(rq->arena);
    bool auth = slice_eq_str(type, "auth");

    if (slice_eq_str(type, "database")) {
        for (const struct db_plugin *p = db_plugins; p->name; p++)
            add_name(&w, p->name);
    } else if (auth || slice_eq_str(type, "secret")) {
        for (const struct engine *const *e = engines; *e; e++)
            if ((*e)->auth == auth && !is_own(*e))
                add_name(&w, (*e)->type);
    } else {
        return NULL;
    }
    json_sort(w.names);
    json_each (m, w.names)
        json_add(list, json_str(rq->arena, m->key));
    return list;
}

static void set_text(struct request *rq, struct json *o, const char *key, const char *v)
{
    json_set_cstr(o, key, json_cstr(rq->arena, v));
}

static void describe(struct request *rq, struct json *o, struct slice name)
{
    json_set_cstr(o, "name", json_str(rq->arena, name));
    json_set_cstr(o, "builtin", json_bool(rq->arena, true));
    set_text(rq, o, "version", BUILTIN_VERSION);
    set_text(rq, o, "deprecation_status", "supported");
}

static int read_all(struct request *rq)
{
    static const char *const types[] = {"auth", "database", "secret"};
    struct json *detailed = json_arr(rq->arena);

    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        struct json *names = names_of(rq, slice_str(types[i]));
        json_set_cstr(out(rq), types[i], names);
        json_each (n, names) {
            struct json *o = json_obj(rq->arena);
            describe(rq, o, n->text);
            set_text(rq, o, "type", types[i]);
            json_add(detailed, o);
        }
    }
    json_set_cstr(out(rq), "detailed", detailed);
    return 0;
}

static int no_type(struct request *rq)
{
    return req_fail(rq, 400, "\"%s\" is not a supported plugin type: auth, database or secret",
                    req_cstr(rq, "type"));
}

static int list_type(struct request *rq)
{
    struct json *names = names_of(rq, req_str(rq, "type"));

    return names ? out_keys(rq, names) : no_type(rq);
}

static int read_one(struct request *rq)
{
    struct slice name = req_str(rq, "name");
    struct json *names = names_of(rq, req_str(rq, "type"));

    if (!names)
        return no_type(rq);
    json_each (n, names) {
        if (!slice_eq(n->text, name))
            continue;
        describe(rq, out(rq), name);
        out_cstr(rq, "command", "");
        out_cstr(rq, "sha256", "");
        json_set_cstr(out(rq), "args", json_arr(rq->arena));
        return 0;
    }
    return REQ_NOTHING;
}

static int refuse(struct request *rq)
{
    return req_fail(rq, 400,
                    "plugins are built into this server: none can be registered, replaced or "
                    "taken away");
}

/* Nothing of a built-in lives in a process of its own: there is nothing to start again. */
static int reload(struct request *rq)
{
    size_t nmounts;
    char id[37];

    req_list(rq, "mounts", &nmounts);
    if (!req_str(rq, "plugin").n == !nmounts)
        return req_fail(rq, 400, "plugin or mounts must be provided, and not both");
    ident_uuid(id);
    out_fmt(rq, "reload_id", "%s", id);
    return 0;
}

static const struct field plugin_fields[] = {{"name", F_STR, NULL, "The name of the plugin"},
                                             {"type", F_STR, NULL, "auth, database or secret"},
                                             {"version", F_STR, NULL, "Of the plugin"},
                                             {"sha256", F_STR, NULL, "Of an external plugin"},
                                             {"command", F_STR, NULL, "Of an external plugin"},
                                             {"args", F_LIST, NULL, "Of an external plugin"},
                                             {"env", F_LIST, NULL, "Of an external plugin"},
                                             {NULL, F_END}};

static const struct field reload_fields[] = {
    {"plugin", F_STR, NULL, "The plugin whose mounts are reloaded"},
    {"mounts", F_LIST, NULL, "The mounts that are reloaded"},
    {"scope", F_STR, NULL, "Accepted; no node has anything to reload"},
    {NULL, F_END}};

const struct route plugin_routes[] = {
    {"plugins/catalog/?", .read = read_all, .list = read_all, .help = "All plugins"},
    {"plugins/catalog/:type/?", .list = list_type, .fields = plugin_fields, .sudo = true,
     .help = "The plugins of a type"},
    {"plugins/catalog/:type/:name", .read = read_one, .write = refuse, .del = refuse,
     .fields = plugin_fields, .sudo = true, .help = "One plugin"},
    {"plugins/reload/backend", .write = reload, .fields = reload_fields,
     .help = "Built-in plugins need no reload; answers as if one was done"},
    {NULL}};
