/* database_config: connections: written, shown without their secrets, given a new password. */
#include "vault/core/go_text.h"
#include "vault/engine/database.h"
#include "vault/engine/db_template.h"
#include "vault/engine/db_text.h"
#include "vault/engine/pg.h"

static struct slice name_of(struct request *rq)
{
    return req_str(rq, "name");
}

static struct slice config_key(struct request *rq, struct slice name)
{
    return view_keyf(&rq->view, "config/%.*s", (int)name.n, (const char *)name.p);
}

int db_config(struct request *rq, struct slice name, const struct json **ret)
{
    return memo_get_json(&rq->view, config_key(rq, name), ret);
}

/* While a rotation is under way there are two passwords: the one that is kept for after it is tried
 * when the old one no longer works (see rotate_root). */
static const char *conninfo_with(struct request *rq, const struct json *config,
                                 const char *password)
{
    struct slice s = db_conninfo(rq->arena, json_get_str(config, "connection_url"),
                                 json_get_str(config, "username"), json_get_str(config, password),
                                 json_get_bool(config, "disable_escaping", false));

    return s.p ? (const char *)s.p : "";
}

const char *db_config_conninfo(struct request *rq, const struct json *config)
{
    const char *now = conninfo_with(rq, config, "password");
    struct err e = {0};

    if (!json_get_str(config, "next_password").n || pg_ping(rq, now, &e) == 0)
        return now;
    return conninfo_with(rq, config, "next_password");
}

bool db_may_use(const struct json *config, struct slice role)
{
    json_each (allowed, json_get(config, "allowed_roles"))
        if (text_glob(allowed->text, role))
            return true;
    return false;
}

struct load {
    struct slice storage, key, text;
    struct arena *arena;
};

static int load_text(struct request *rq, void *ctx)
{
    struct load *l = ctx;
    struct view v = view_sub_slice(&rq->root, l->storage);
    int r = view_get(&v, l->key, &l->text);

    if (r < 0)
        return r;
    l->text = slice_of(arena_dup(l->arena, l->text.p, l->text.n), l->text.n);
    return l->text.p ? 0 : -ENOMEM;
}

int db_load(struct request *rq, struct slice key, struct json **ret)
{
    struct load l = {rq->view.prefix, key, SLICE_EMPTY, rq->arena};
    int r = vault_internal(rq->vault, load_text, &l);

    return r == 0 ? json_parse_object(rq->arena, l.text, ret, NULL) : r;
}

int db_failed(struct request *rq, const char *what, int r, const struct err *e)
{
    if (!e->msg[0] || (r != ERR_UNAVAILABLE && r != ERR_INTERNAL && r != -ENOENT))
        return r;
    return req_fail(rq, r == ERR_UNAVAILABLE ? 500 : 400, "%s: %s", what, e->msg);
}

/*
 * Writing and showing.
 */

/* What a connection is made of; the names the answer shows. */
static const struct {
    const char *name;
    bool shown;
} details[] = {{"connection_url", true},
               {"username", true},
               {"password", false},
               {"max_open_connections", true},
               {"max_idle_connections", true},
               {"max_connection_lifetime", true},
               {"username_template", true},
               {"disable_escaping", true},
               {"password_authentication", true}};

static int check_plugin(struct request *rq, struct slice plugin)
{
    if (!plugin.n)
        return req_fail(rq, 400, "invalid plugin name: plugin_name is required");
    if (!slice_eq_str(plugin, "postgresql-database-plugin"))
        return req_fail(
            rq, 400,
            "unknown plugin \"%.*s\": expected postgresql-database-plugin, the only one "
            "there is",
            (int)plugin.n, (const char *)plugin.p);
    return 0;
}

static void take_details(struct request *rq, struct json *c)
{
    for (size_t i = 0; i < ARRAY_LEN(details); i++) {
        const struct json *sent = json_get(rq->data, details[i].name);
        if (sent && sent->kind == JSON_STR)
            json_set_cstr(c, details[i].name, json_str(rq->arena, sent->text));
        else if (sent)
            json_set_cstr(c, details[i].name, json_clone(rq->arena, sent));
    }
}

static int load_or_new(struct request *rq, struct json **ret)
{
    int r = view_get_json(&rq->view, config_key(rq, name_of(rq)), ret);

    if (r == -ENOENT) {
        *ret = json_obj(rq->arena);
        return 0;
    }
    return r;
}

static void take_rest(struct request *rq, struct json *c)
{
    size_t n;
    struct slice *roles = req_list(rq, "allowed_roles", &n);

    if (req_given(rq, "allowed_roles") || !json_get(c, "allowed_roles"))
        json_set_cstr(c, "allowed_roles", json_strs(rq->arena, roles, n));
    if (req_given(rq, "root_rotation_statements"))
        json_set_cstr(c, "root_rotation_statements",
                      json_clone(rq->arena, req_json(rq, "root_rotation_statements")));
    if (req_given(rq, "disable_automated_rotation"))
        json_set_cstr(c, "disable_automated_rotation",
                      json_bool(rq->arena, req_bool(rq, "disable_automated_rotation")));
    json_set_cstr(c, "verify_connection", json_bool(rq->arena, req_bool(rq, "verify_connection")));
    if (req_given(rq, "password_policy"))
        json_set_cstr(c, "password_policy", json_str(rq->arena, req_str(rq, "password_policy")));
}

static int check_template(struct request *rq)
{
    const struct db_who who = {SLICE_LIT("token"), SLICE_LIT("role"), rq->now_ns};
    struct slice text = req_str(rq, "username_template"), name;
    struct err e = {0};
    int r = text.n ? db_template_name(rq->arena, text, &who, &name, &e) : 0;

    return r == ERR_CONFIG ? req_fail(rq, 400,
                                      "error creating database object: invalid username_template: "
                                      "%s",
                                      e.msg)
                           : r;
}

static int check_authentication(struct request *rq)
{
    struct slice how = req_str(rq, "password_authentication");

    if (how.n && !slice_eq_str(how, "password") && !slice_eq_str(how, "scram-sha-256"))
        return req_fail(rq, 400, "password_authentication: expected password or scram-sha-256");
    return 0;
}

static int store_config(struct request *rq, bool verify)
{
    struct json *c;
    struct err e = {0};
    int r = load_or_new(rq, &c);

    if (r < 0)
        return r;
    if (req_given(rq, "plugin_name"))
        json_set_cstr(c, "plugin_name", json_str(rq->arena, req_str(rq, "plugin_name")));
    r = check_plugin(rq, json_get_str(c, "plugin_name"));
    if (r == 0)
        r = check_template(rq);
    if (r == 0)
        r = check_authentication(rq);
    if (r < 0)
        return r;
    take_details(rq, c);
    take_rest(rq, c);
    if (req_given(rq, "password"))
        json_remove(c, slice_str("next_password")); /* whatever it was, this is what is meant now */
    if (!json_get_str(c, "connection_url").n)
        return req_fail(rq, 400, "error creating database object: connection_url cannot be empty");
    if (verify) {
        r = pg_ping(rq, db_config_conninfo(rq, c), &e);
        if (r < 0)
            return req_fail(
                rq, 400, "error creating database object: error verifying connection: %s", e.msg);
    }
    return view_put_json(&rq->view, config_key(rq, name_of(rq)), c);
}

static int write_config(struct request *rq)
{
    return store_config(rq, req_bool(rq, "verify_connection"));
}

static int import_config(struct request *rq)
{
    return store_config(rq, false);
}

static struct json *shown_details(struct request *rq, const struct json *c)
{
    struct json *o = json_obj(rq->arena);

    for (size_t i = 0; i < ARRAY_LEN(details); i++) {
        const struct json *v = json_get(c, details[i].name);
        if (v && details[i].shown)
            json_set_cstr(o, details[i].name, json_clone(rq->arena, v));
    }
    json_set_cstr(o, "connection_url",
                  json_str(rq->arena, db_mask_url(rq->arena, json_get_str(c, "connection_url"))));
    return o;
}

static void out_list(struct request *rq, const char *key, const struct json *v)
{
    size_t n;
    struct slice *s = db_statements(rq->arena, v, &n);

    out_strs(rq, key, s, n);
}

static int read_config(struct request *rq)
{
    const struct json *c;
    int r = db_config(rq, name_of(rq), &c);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    out_str(rq, "plugin_name", json_get_str(c, "plugin_name"));
    out_cstr(rq, "plugin_version", "");
    json_set_cstr(out(rq), "connection_details", shown_details(rq, c));
    out_list(rq, "allowed_roles", json_get(c, "allowed_roles"));
    out_list(rq, "root_credentials_rotate_statements", json_get(c, "root_rotation_statements"));
    out_str(rq, "password_policy", json_get_str(c, "password_policy"));
    out_bool(rq, "verify_connection", json_get_bool(c, "verify_connection", true));
    out_bool(rq, "disable_automated_rotation",
             json_get_bool(c, "disable_automated_rotation", false));
    /* core/unsupported.c refuses any other value of these. */
    out_i64(rq, "rotation_period", 0);
    out_cstr(rq, "rotation_policy", "");
    out_cstr(rq, "rotation_schedule", "");
    out_i64(rq, "rotation_window", 0);
    out_bool(rq, "skip_static_role_import_rotation", false);
    return 0;
}

static int delete_config(struct request *rq)
{
    return view_delete(&rq->view, config_key(rq, name_of(rq)));
}

static int list_configs(struct request *rq)
{
    struct json *keys;
    int r = view_list(&rq->view, slice_str("config/"), SLICE_EMPTY, 0, &keys);

    return r < 0 ? r : out_keys(rq, keys);
}

static int reset(struct request *rq)
{
    const struct json *c;
    int r = db_config(rq, name_of(rq), &c);

    if (r == -ENOENT)
        return req_fail(rq, 400, "failed to find entry for connection with name: \"%s\"",
                        req_cstr(rq, "name"));
    pg_pool_clear(rq->vault);
    return r;
}

/* Every connection is of the one plugin. */
static int reload(struct request *rq)
{
    struct json *names;
    int r = check_plugin(rq, req_str(rq, "plugin_name"));

    if (r == 0)
        r = view_list(&rq->view, slice_str("config/"), SLICE_EMPTY, 0, &names);
    if (r < 0)
        return r;
    pg_pool_clear(rq->vault);
    out_json(rq, "connections", names);
    out_i64(rq, "count", (int64_t)names->n);
    return 0;
}

/*
 * A new password for the user vault itself logs in as. First the new one is kept beside the old,
 * then the server learns it, then it takes the old one's place: whenever this stops, one of the two
 * works. Each step is a transaction of its own; the request's writes nothing.
 */

struct next {
    struct slice mount_storage, name, password;
};

static int keep_next(struct request *rq, void *ctx)
{
    const struct next *n = ctx;

    rq->view = view_sub_slice(&rq->root, n->mount_storage);
    return db_keep_next_password(rq, config_key(rq, n->name), n->password);
}

static int settle_next(struct request *rq, void *ctx)
{
    const struct next *n = ctx;
    struct json *c;

    rq->view = view_sub_slice(&rq->root, n->mount_storage);
    int r = view_get_json(&rq->view, config_key(rq, n->name), &c);
    if (r < 0)
        return r;
    json_set_cstr(c, "password", json_str(rq->arena, n->password));
    json_remove(c, slice_str("next_password"));
    return view_put_json(&rq->view, config_key(rq, n->name), c);
}

static int forget_next(struct request *rq, void *ctx)
{
    const struct next *n = ctx;
    struct json *c;

    rq->view = view_sub_slice(&rq->root, n->mount_storage);
    int r = view_get_json(&rq->view, config_key(rq, n->name), &c);
    if (r < 0)
        return r;
    json_remove(c, slice_str("next_password"));
    return view_put_json(&rq->view, config_key(rq, n->name), c);
}

/* A rotation that stopped half-way is ended first: its password must not be overwritten while the
 * server may know no other. */
static int end_last_rotation(struct request *rq, const struct json *c, struct err *e)
{
    struct next last = {rq->view.prefix, name_of(rq), json_get_str(c, "next_password")};

    if (!last.password.n || pg_ping(rq, conninfo_with(rq, c, "password"), e) == 0)
        return 0;
    int r = pg_ping(rq, conninfo_with(rq, c, "next_password"), e);
    return r < 0 ? r : vault_internal(rq->vault, settle_next, &last);
}

static int rotate(struct request *rq, struct err *e)
{
    struct next next = {.mount_storage = rq->view.prefix, .name = name_of(rq)};
    struct json *c;
    int r = db_load(rq, config_key(rq, next.name), &c);

    if (r == 0)
        r = end_last_rotation(rq, c, e);
    if (r == 0) /* as it is now */
        r = db_load(rq, config_key(rq, next.name), &c);
    if (r < 0)
        return r;
    next.password = db_new_password(rq, c);
    struct db_user u = {.conninfo = db_config_conninfo(rq, c),
                        .name = json_get_str(c, "username"),
                        .password = next.password,
                        .hashed = db_hashes_passwords(c)};
    r = vault_internal(rq->vault, keep_next, &next);
    if (r < 0)
        return r;
    r = db_user_password(rq, &u, json_get(c, "root_rotation_statements"), e);
    if (r == 0)
        return vault_internal(rq->vault, settle_next, &next);
    if (r == ERR_INTERNAL) /* refused, so the server never learned it */
        (void)vault_internal(rq->vault, forget_next, &next);
    return r;
}

/* Whether the connection text has a place for the password, however the placeholder is spelt. */
static bool uses_password(struct request *rq, const struct json *config)
{
    struct slice url = json_get_str(config, "connection_url"),
                 user = json_get_str(config, "username");

    return !slice_eq(db_conninfo(rq->arena, url, user, SLICE_LIT("a"), true),
                     db_conninfo(rq->arena, url, user, SLICE_LIT("b"), true));
}

static int rotate_root(struct request *rq)
{
    struct json *c;
    struct err e = {0};
    int r = db_load(rq, config_key(rq, name_of(rq)), &c);

    if (r == -ENOENT)
        return req_fail(rq, 400, "failed to find entry for connection with name: \"%s\"",
                        req_cstr(rq, "name"));
    if (r < 0)
        return r;
    if (!json_get_str(c, "username").n)
        return req_fail(rq, 400, "unable to rotate root credentials: no username in configuration");
    if (!uses_password(rq, c))
        return req_fail(rq, 400,
                        "unable to rotate root credentials: connection_url has no {{password}}, so "
                        "nobody could log in with the new one");
    r = rotate(rq, &e);
    return r < 0 ? db_failed(rq, "unable to rotate root credentials", r, &e) : 0;
}

static const struct field config_fields[] = {
    {"plugin_name", F_STR, NULL, "postgresql-database-plugin"},
    {"plugin_version", F_STR, NULL, "Accepted"},
    {"verify_connection", F_BOOL, "true", "Log in before storing"},
    {"disable_automated_rotation", F_BOOL, NULL, "Kept and shown; only rotate-root rotates"},
    {"allowed_roles", F_LIST, NULL, "Roles that may use it; a * stands for anything"},
    {"root_rotation_statements", F_ANY, NULL, "How the own password is changed"},
    {"password_policy", F_NAME, NULL, "Of sys/policies/password: makes the passwords"},
    {"connection_url", F_STR, NULL, "URL or key=value text, with {{username}} and {{password}}"},
    {"username", F_STR, NULL, "For {{username}}"},
    {"password", F_STR, NULL, "For {{password}}; never shown"},
    {"max_open_connections", F_INT, NULL, "Kept and shown"},
    {"max_idle_connections", F_INT, NULL, "Kept and shown"},
    {"max_connection_lifetime", F_ANY, NULL, "Kept and shown"},
    {"username_template", F_STR, NULL, "Names the users; empty: v-TOKEN-ROLE-RANDOM-TIME"},
    {"disable_escaping", F_BOOL, NULL, "Put user and password in as they are"},
    {"password_authentication", F_STR, NULL, "password, or scram-sha-256: only hashes are sent"},
    {NULL, F_END, NULL, NULL}};

const struct route db_config_routes[] = {
    {"config/?", .list = list_configs, .help = "All connections"},
    {"config/:name", .read = read_config, .write = write_config, .del = delete_config,
     .fields = config_fields, .help = "A connection to a database server"},
    {"reset/:name", .write = reset, .help = "Closes connections, to make them anew"},
    {"reload/:plugin_name", .write = reload, .help = "The same for all connections of a plugin"},
    {"rotate-root/:name", .write = rotate_root, .help = "A new password for vault's own user"},
    {NULL}};

const struct route db_config_import_routes[] = {
    {"config/:name", .write = import_config, .fields = config_fields},
    {NULL},
};

int db_keep_next_password(struct request *rq, struct slice key, struct slice password)
{
    struct json *stored;
    int r = view_get_json(&rq->view, key, &stored);

    if (r < 0)
        return r;
    json_set_cstr(stored, "next_password", json_str(rq->arena, password));
    return view_put_json(&rq->view, key, stored);
}
