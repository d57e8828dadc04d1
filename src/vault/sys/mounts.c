#include "vault/sys/mounts.h"

#include "vault/core/field.h"
#include "vault/core/ident.h"
#include "vault/core/vault.h"
#include "vault/policy/policy.h"
#include "vault/sys/tune.h"
#include "vault/token/lease.h"
#include "vault/token/token.h"

static const char running_version[] = "v" VAULT_VERSION "+builtin.vault";

/*
 * What is there.
 */

struct json *mount_describe(struct request *rq, const struct mount *m)
{
    struct arena *a = rq->arena;
    struct json *o = json_obj(a);

    json_set_cstr(o, "accessor", json_str(a, m->accessor));
    json_set_cstr(o, "config", tune_describe(rq, m));
    json_set_cstr(o, "deprecation_status", json_cstr(a, "supported"));
    json_set_cstr(o, "description", json_str(a, m->description));
    json_set_cstr(o, "external_entropy_access", json_bool(a, m->external_entropy));
    json_set_cstr(o, "local", json_bool(a, m->local));
    json_set_cstr(o, "options",
                  m->options && m->options->n ? json_clone(a, m->options) : json_null(a));
    json_set_cstr(o, "plugin_version", json_cstr(a, ""));
    json_set_cstr(o, "running_plugin_version", json_cstr(a, running_version));
    json_set_cstr(o, "running_sha256", json_cstr(a, ""));
    json_set_cstr(o, "seal_wrap", json_bool(a, m->seal_wrap));
    json_set_cstr(o, "type", json_str(a, m->type));
    json_set_cstr(o, "uuid", json_str(a, m->uuid));
    return o;
}

/* The key clients know it by: auth methods without "auth/". */
static struct slice shown_path(const struct mount *m)
{
    return m->auth ? slice_skip(m->path, 5) : m->path;
}

static int list_mounts(struct request *rq, bool auth)
{
    const struct mounts *mounts;
    int r = mounts_get(&rq->root, &mounts);

    if (r < 0)
        return r;
    rq->resp.top_level_too = true;
    for (size_t i = 0; i < mounts_count(mounts); i++) {
        const struct mount *m = mounts_nth(mounts, i);
        if (m->auth == auth)
            json_set(out(rq), shown_path(m), mount_describe(rq, m));
    }
    return 0;
}

static int list_secret(struct request *rq)
{
    return list_mounts(rq, false);
}

static int list_auth(struct request *rq)
{
    return list_mounts(rq, true);
}

/*
 * One mount. Paths come with or without their last slash, and may end in "/tune".
 */

static struct slice trim_slash(struct slice s)
{
    while (s.n && s.p[s.n - 1] == '/')
        s.n--;
    return s;
}

static bool cut_tune(struct slice *path)
{
    static const char tail[] = "/tune";
    size_t n = sizeof tail - 1;

    *path = trim_slash(*path);
    if (path->n <= n || memcmp(path->p + path->n - n, tail, n) != 0)
        return false;
    path->n -= n;
    return true;
}

static struct slice table_path(struct request *rq, struct slice path, bool auth)
{
    path = trim_slash(path);
    return arena_fmt(rq->arena, "%s%.*s/", auth ? "auth/" : "", (int)path.n, (const char *)path.p);
}

static int no_mount(struct request *rq, struct slice path, bool auth)
{
    return req_fail(rq, 400, auth ? "No auth engine at %.*s/" : "No secret engine mount at %.*s/",
                    (int)path.n, (const char *)path.p);
}

static int find(struct request *rq, struct slice path, bool auth, const struct mount **ret)
{
    const struct mounts *mounts;
    int r = mounts_get(&rq->root, &mounts);

    if (r < 0)
        return r;
    *ret = mounts_at(mounts, table_path(rq, path, auth));
    return *ret ? 0 : no_mount(rq, trim_slash(path), auth);
}

static int read_one(struct request *rq, bool auth)
{
    struct slice path = req_str(rq, "path");
    bool tune = cut_tune(&path);
    const struct mount *m;
    int r = find(rq, path, auth, &m);

    if (r < 0)
        return r;
    rq->resp.data = tune ? tune_resolved(rq, m) : mount_describe(rq, m);
    rq->resp.top_level_too = true;
    return 0;
}

static int read_secret(struct request *rq)
{
    return read_one(rq, false);
}

static int read_auth(struct request *rq)
{
    return read_one(rq, true);
}

/*
 * New ones.
 */

static bool is_reserved(struct slice path, bool auth)
{
    static const char *const secret[] = {"sys/", "cubbyhole/", "identity/", "auth/", "token/"};

    if (auth)
        return slice_starts(path, SLICE_LIT("auth/token/"));
    for (size_t i = 0; i < ARRAY_LEN(secret); i++)
        if (slice_starts(path, slice_str(secret[i])))
            return true;
    return false;
}

static int check_free(struct request *rq, const struct json *table, struct slice path, bool auth)
{
    if (is_reserved(path, auth))
        return req_fail(rq, 400, "cannot mount \"%.*s\"", (int)path.n, (const char *)path.p);
    json_each (m, table) {
        if (slice_eq(m->key, path))
            return req_fail(rq, 400, "path is already in use at %.*s", (int)path.n,
                            (const char *)path.p);
        if (slice_starts(m->key, path) || slice_starts(path, m->key))
            return req_fail(rq, 400, "existing mount at %.*s", (int)m->key.n,
                            (const char *)m->key.p);
    }
    return 0;
}

static int check_type(struct request *rq, struct slice type, bool auth)
{
    static const char *const fixed[] = {"system", "cubbyhole", "identity", "token"};
    const char *name = (const char *)type.p;

    if (!type.n)
        return req_fail(rq, 400, "backend type must be specified as a string");
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        if (slice_eq_str(type, fixed[i]))
            return req_fail(rq, 400, "mount type of \"%s\" is not mountable", name);
    struct slice version = json_get_str(req_json(rq, "options"), "version");
    if (version.n && slice_eq_str(type, "kv") && !slice_eq_str(version, "1") &&
        !slice_eq_str(version, "2"))
        return req_fail(rq, 400, "options.version: expected \"1\" or \"2\"");
    if (!engine_find(name, auth, 0))
        return req_fail(rq, 400, "plugin not found in the catalog: %s", name);
    return 0;
}

/* options.version: as asked for, as the type's name says, or 1. */
static struct json *options_of(struct request *rq, struct slice type)
{
    const struct json *given = req_json(rq, "options");
    struct json *o = given ? json_clone(rq->arena, given) : json_obj(rq->arena);
    bool two = slice_eq_str(type, "kv-v2"), one = slice_eq_str(type, "kv-v1");

    if (two || one)
        json_set_cstr(o, "version", json_cstr(rq->arena, two ? "2" : "1"));
    return o->n ? o : NULL;
}

static struct slice plain_type(struct slice type)
{
    if (slice_eq_str(type, "kv-v1") || slice_eq_str(type, "kv-v2"))
        return slice_str("kv");
    return slice_eq_str(type, "postgres") ? slice_str("postgresql") : type;
}

int mount_set_up(struct request *rq, struct slice path)
{
    const struct mounts *mounts;
    struct view was = rq->view;
    const struct mount *was_mount = rq->mount;
    int r = mounts_get(&rq->root, &mounts);

    if (r < 0)
        return r;
    const struct mount *m = mounts_at(mounts, path);
    if (!m || !m->engine || !m->engine->mounted)
        return 0;
    rq->mount = m;
    rq->view = view_sub_slice(&rq->root, m->storage);
    r = m->engine->mounted(rq);
    rq->view = was;
    rq->mount = was_mount;
    return r;
}

static int mount_new(struct request *rq, struct slice name, bool auth)
{
    struct slice path = table_path(rq, name, auth);
    struct slice type = req_str(rq, "type");
    struct json *table, *config = NULL;
    const struct json *given = req_json(rq, "config");

    if (path.n > MOUNT_PATH_MAX)
        return req_fail(rq, 400, "the path of a mount has at most %d bytes", MOUNT_PATH_MAX);
    if (slice_eq_str(type, "plugin") && req_str(rq, "plugin_name").n)
        type = req_str(rq, "plugin_name");
    int r = mounts_table(rq, &table);
    if (r == 0)
        r = check_type(rq, type, auth);
    if (r == 0)
        r = check_free(rq, table, path, auth);
    if (r == 0)
        r = tune_parse(rq, given, NULL, &config);
    if (r < 0)
        return r;
    struct json *m = mount_record(rq, plain_type(type), auth, req_str(rq, "description"));
    json_set_cstr(m, "config", config);
    json_set_cstr(m, "options", options_of(rq, type));
    json_set_cstr(m, "local", json_bool(rq->arena, req_bool(rq, "local")));
    json_set_cstr(m, "seal_wrap", json_bool(rq->arena, req_bool(rq, "seal_wrap")));
    json_set_cstr(m, "external_entropy_access",
                  json_bool(rq->arena, req_bool(rq, "external_entropy_access")));
    json_set(table, path, m);
    r = mounts_save(rq, table);
    return r == 0 ? mount_set_up(rq, path) : r;
}

static int write_one(struct request *rq, bool auth)
{
    struct slice path = req_str(rq, "path");
    bool tune = cut_tune(&path);
    const struct mount *m;

    if (!tune)
        return mount_new(rq, path, auth);
    int r = find(rq, path, auth, &m);
    return r < 0 ? r : tune_write(rq, m);
}

static int write_secret(struct request *rq)
{
    return write_one(rq, false);
}

static int write_auth(struct request *rq)
{
    return write_one(rq, true);
}

/*
 * Unmounting.
 */

static int delete_one(struct request *rq, bool auth)
{
    struct slice path = table_path(rq, req_str(rq, "path"), auth);
    const struct mounts *mounts;
    int r = mounts_get(&rq->root, &mounts);

    if (r < 0)
        return r;
    const struct mount *m = mounts_at(mounts, path);
    if (!m)
        return 0;
    if (is_reserved(path, auth))
        return req_fail(rq, 400, "cannot unmount \"%.*s\"", (int)path.n, (const char *)path.p);
    return mount_end(rq, m);
}

static int delete_secret(struct request *rq)
{
    return delete_one(rq, false);
}

static int delete_auth(struct request *rq)
{
    return delete_one(rq, true);
}

/*
 * Moving. Storage goes by uuid, so only the row's name changes; leases carry their path in their id
 * and end.
 */

static struct slice any_path(struct request *rq, const char *field)
{
    struct slice s = trim_slash(req_str(rq, field));

    while (s.n && *s.p == '/')
        s = slice_skip(s, 1);

    return arena_fmt(rq->arena, "%.*s/", (int)s.n, (const char *)s.p);
}

/* The path of a new mount comes in the request's own and was checked with it; this one in the body.
 */
static bool good_path(struct slice path)
{
    bool dots = slice_starts(path, SLICE_LIT("../")) || memmem(path.p, path.n, "/../", 4);

    for (size_t i = 0; i < path.n; i++)
        if (path.p[i] < ' ' || path.p[i] == 0x7f)
            return false;
    return path.n <= MOUNT_PATH_MAX && !dots && !memmem(path.p, path.n, "//", 2);
}

static int remount(struct request *rq)
{
    struct slice from = any_path(rq, "from"), to = any_path(rq, "to");
    bool auth = slice_starts(from, SLICE_LIT("auth/"));
    struct json *table;
    char id[37];

    if (from.n < 2 || to.n < 2)
        return req_fail(rq, 400, "both 'from' and 'to' path must be specified as a string");
    if (!good_path(to))
        return req_fail(rq, 400,
                        "'to' must be a path of at most %d bytes that a request can have: "
                        "printable, without '..' and '//'",
                        MOUNT_PATH_MAX);
    if (auth != slice_starts(to, SLICE_LIT("auth/")))
        return req_fail(rq, 400, "cannot remount between secret engines and auth methods");
    int r = mounts_table(rq, &table);
    if (r < 0)
        return r;
    struct json *m = json_get_slice(table, from);
    if (!m || is_reserved(from, auth))
        return req_fail(rq, 400, "no matching mount at \"%.*s\"", (int)from.n,
                        (const char *)from.p);
    r = check_free(rq, table, to, auth);
    if (r == 0)
        r = mount_rest(rq, m);
    if (r < 0)
        return r;
    struct json *moved = json_clone(rq->arena, m);
    json_remove(moved, SLICE_LIT("tainted"));
    json_remove(moved, SLICE_LIT("ending"));
    json_remove(table, from);
    json_set(table, to, moved);
    ident_uuid(id);
    struct json *status = json_obj(rq->arena);
    json_set_cstr(status, "source_mount", json_str(rq->arena, from));
    json_set_cstr(status, "target_mount", json_str(rq->arena, to));
    json_set_cstr(status, "status", json_cstr(rq->arena, "success"));
    r = view_put_json(&rq->root, view_keyf(&rq->root, "core/migration/%s", id), status);
    if (r < 0)
        return r;
    out_cstr(rq, "migration_id", arena_dup(rq->arena, id, strlen(id)));
    req_warn(rq,
             "Mount move has been queued. Progress will be reported in Vault's server log, tagged "
             "with the returned migration_id");
    return mounts_save(rq, table);
}

static int remount_status(struct request *rq)
{
    struct json *status;
    int r = view_get_json(&rq->root, view_keyf(&rq->root, "core/migration/%s", req_cstr(rq, "id")),
                          &status);

    if (r == -ENOENT)
        return REQ_NOTHING;
    if (r < 0)
        return r;
    out_str(rq, "migration_id", req_str(rq, "id"));
    json_set_cstr(out(rq), "migration_info", status);
    return 0;
}

/*
 * What the command line asks before it reads or writes kv.
 */

static bool may_see(struct request *rq, const struct mount *m)
{
    return rq->is_root || (rq->acl && acl_any_below(rq->acl, m->path));
}

/* With the TTLs that are in effect. */
static struct json *ui_describe(struct request *rq, const struct mount *m)
{
    struct json *o = mount_describe(rq, m), *config = json_get(o, "config");

    json_set_cstr(config, "default_lease_ttl", json_i64(rq->arena, mount_default_ttl(rq, m)));
    json_set_cstr(config, "max_lease_ttl", json_i64(rq->arena, mount_max_ttl(rq, m)));
    return o;
}

static bool has_unknown_token(struct request *rq)
{
    const struct token *token;

    return rq->token_id.n && !rq->is_root && !rq->acl &&
           token_lookup(rq, rq->token_id, &token) == -ENOENT;
}

static int ui_mount(struct request *rq)
{
    struct slice path = any_path(rq, "path");
    const struct mounts *mounts;
    int r = mounts_get(&rq->root, &mounts);

    if (r < 0)
        return r;
    /* 'vault kv' asks this first, and a proxy logs in again only when it reads these words. */
    if (has_unknown_token(rq))
        return req_fail(rq, 403,
                        "2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n");
    const struct mount *m = mounts_find(mounts, path);
    if (!m || !may_see(rq, m))
        return req_fail(rq, 403,
                        "preflight capability check returned 403, please ensure client's policies "
                        "grant access to path \"%.*s\"",
                        (int)path.n, (const char *)path.p);
    rq->resp.data = ui_describe(rq, m);
    out_str(rq, "path", m->path);
    return 0;
}

bool mount_listed(struct request *rq, const struct mount *m)
{
    return slice_eq_str(json_get_str(m->config, "listing_visibility"), "unauth") || may_see(rq, m);
}

static struct json *ui_row(struct request *rq, const struct mount *m)
{
    struct json *o = json_obj(rq->arena);

    json_set_cstr(o, "type", json_str(rq->arena, m->type));
    json_set_cstr(o, "description", json_str(rq->arena, m->description));
    json_set_cstr(o, "options",
                  m->options ? json_clone(rq->arena, m->options) : json_null(rq->arena));
    return o;
}

static int ui_mounts(struct request *rq)
{
    struct json *secret = json_obj(rq->arena), *auth = json_obj(rq->arena);
    const struct mounts *mounts;
    int r = mounts_get(&rq->root, &mounts);

    if (r < 0)
        return r;
    for (size_t i = 0; i < mounts_count(mounts); i++) {
        const struct mount *m = mounts_nth(mounts, i);
        if (mount_listed(rq, m))
            json_set(m->auth ? auth : secret, shown_path(m),
                     may_see(rq, m) ? ui_describe(rq, m) : ui_row(rq, m));
    }
    json_set_cstr(out(rq), "secret", secret);
    json_set_cstr(out(rq), "auth", auth);
    return 0;
}

#define TUNE_FIELDS                                                                                \
    {"default_lease_ttl", F_ANY}, {"max_lease_ttl", F_ANY}, {"listing_visibility", F_ANY},         \
        {"audit_non_hmac_request_keys", F_ANY}, {"audit_non_hmac_response_keys", F_ANY},           \
        {"passthrough_request_headers", F_ANY}, {"allowed_response_headers", F_ANY},               \
        {"token_type", F_ANY}, {"allowed_managed_keys", F_ANY}, {"user_lockout_config", F_MAP},    \
    {                                                                                              \
        "force_no_cache", F_ANY                                                                    \
    }

static const struct field mount_fields[] = {
    {"type", F_STR, NULL, "The type of the engine or method, such as \"kv\" or \"userpass\""},
    {"description", F_STR, NULL, "For people"},
    {"config", F_MAP, NULL, "default_lease_ttl, max_lease_ttl, and what else tune takes"},
    {"options", F_KV, NULL, "Of the engine: version of kv"},
    {"local", F_BOOL, NULL, "Kept and shown; there is no replication between clusters"},
    {"seal_wrap", F_BOOL, NULL, "Kept and shown"},
    {"external_entropy_access", F_BOOL, NULL, "Kept and shown"},
    {"plugin_name", F_STR, NULL, "The type, where type is \"plugin\""},
    {"plugin_version", F_STR, NULL, "Accepted"},
    TUNE_FIELDS,
    {NULL, F_END, NULL, NULL}};
static const struct field remount_fields[] = {{"from", F_STR, NULL, "Where it is"},
                                              {"to", F_STR, NULL, "Where it goes"},
                                              {NULL, F_END, NULL, NULL}};

const struct route mount_routes[] = {
    {"mounts/?", .read = list_secret, .help = "All secret engines"},
    {"mounts/*path", .read = read_secret, .write = write_secret, .del = delete_secret,
     .fields = mount_fields, .help = "Mounts, tunes and unmounts a secret engine"},
    {"auth/?", .read = list_auth, .help = "All auth methods"},
    {"auth/*path", .read = read_auth, .write = write_auth, .del = delete_auth,
     .fields = mount_fields, .sudo = true, .help = "Enables, tunes and disables an auth method"},
    {"remount", .write = remount, .fields = remount_fields, .sudo = true,
     .help = "Moves a mount to another path"},
    {"remount/status/:id", .read = remount_status, .help = "How a move went"},
    {"internal/ui/mounts/?", .read = ui_mounts, .anon = true, .token_helps = true,
     .help = "Mounts the caller may see"},
    /* Not by policy for its own path: whoever may do anything below the mount may see it. */
    {"internal/ui/mounts/*path", .read = ui_mount, .anon = true, .token_helps = true,
     .help = "The mount a path belongs to"},
    {NULL}};
