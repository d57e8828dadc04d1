/*
 * database_static: users that exist already and get a new password every so often.
 *
 * A rotation first keeps the new password beside the old one, then tells the server, then lets it
 * take the old one's place, each step in a commit of its own. When it stops half-way, the next
 * attempt tells the server the kept one again.
 */
#include "base/clock.h"
#include "base/log.h"
#include "vault/core/vault.h"
#include "vault/engine/cron.h"
#include "vault/engine/database.h"
#include "vault/engine/db_text.h"

#define ROTATION_MIN_S 5
#define WINDOW_MIN_S   3600 /* as in Vault; it leaves time for many attempts */

static struct slice static_key(struct request *rq, struct slice name)
{
    return view_keyf(&rq->view, "static-role/%.*s", (int)name.n, (const char *)name.p);
}

static int role_exists(struct request *rq)
{
    struct slice v;
    int r = view_get(&rq->view, static_key(rq, req_str(rq, "name")), &v);

    return r == 0 ? 1 : r == -ENOENT ? 0 : r;
}

struct rotation {
    struct slice storage, name, next;
    struct arena *arena; /* The caller's, which outlives each step. */
};

/* A rotation that has begun meanwhile may have told the server its password, so that one is used.
 */
static int keep_next(struct request *rq, void *ctx)
{
    struct rotation *t = ctx;
    struct json *role;

    rq->view = view_sub_slice(&rq->root, t->storage);
    int r = view_get_json(&rq->view, static_key(rq, t->name), &role);
    if (r < 0)
        return r;
    const struct slice kept = json_get_str(role, "next_password");
    if (!kept.n)
        return db_keep_next_password(rq, static_key(rq, t->name), t->next);
    t->next = slice_of(arena_dup(t->arena, kept.p, kept.n), kept.n);
    return t->next.p ? 0 : -ENOMEM;
}

static int settle_next(struct request *rq, void *ctx)
{
    struct rotation *t = ctx;
    struct json *role;

    rq->view = view_sub_slice(&rq->root, t->storage);
    int r = view_get_json(&rq->view, static_key(rq, t->name), &role);
    if (r < 0)
        return r;
    json_set_cstr(role, "password", json_str(rq->arena, t->next));
    json_set_cstr(role, "rotated", json_i64(rq->arena, (int64_t)rq->now_ns));
    json_remove(role, slice_str("next_password"));
    return view_put_json(&rq->view, static_key(rq, t->name), role);
}

/* Writes nothing in the request's own transaction. */
static int rotate(struct request *rq, struct slice name, const struct json *role, struct err *e)
{
    const struct json *config;
    int r = db_config(rq, json_get_str(role, "db_name"), &config);

    if (r == -ENOENT)
        return err_set(e, r, "failed to find entry for connection with name: \"%.*s\"",
                       (int)json_get_str(role, "db_name").n,
                       (const char *)json_get_str(role, "db_name").p);
    if (r < 0)
        return r;
    if (!db_may_use(config, name))
        return err_set(e, ERR_INTERNAL, "\"%.*s\" is not an allowed role", (int)name.n,
                       (const char *)name.p);
    struct slice kept = json_get_str(role, "next_password");
    struct rotation t = {rq->view.prefix, name, kept.n ? kept : db_new_password(rq, config),
                         rq->arena};
    struct db_user u = {.server = db_config_server(rq, config),
                        .hashed = db_hashes_passwords(config),
                        .name = json_get_str(role, "username")};
    if (!kept.n)
        r = vault_internal(rq->vault, keep_next, &t);
    u.password = t.next;
    if (r == 0)
        r = db_user_password(rq, &u, json_get(role, "rotation_statements"), e);
    return r == 0 ? vault_internal(rq->vault, settle_next, &t) : r;
}

/* When the role is to be rotated next, in seconds since 1970; a time in the past means now. A
 * scheduled time is passed over once its window has closed. */
static int64_t next_rotation_s(const struct request *rq, const struct json *role)
{
    int64_t after = json_get_i64(role, "rotated", 0) / (int64_t)NS_PER_S;
    int64_t window = json_get_i64(role, "rotation_window", 0);
    struct err e = {0};
    struct cron schedule;

    if (cron_parse(json_get_str(role, "rotation_schedule"), &schedule, &e) < 0) /* It has none. */
        return after + json_get_i64(role, "rotation_period", 0);
    after = MAX(after, json_get_i64(role, "scheduled_s", 0));
    if (window)
        after = MAX(after, (int64_t)(rq->now_ns / NS_PER_S) - window);
    return cron_next(&schedule, after);
}

static int take_schedule(struct request *rq, struct json *role, struct slice text)
{
    struct err e = {0};
    struct cron schedule;

    if (req_seconds(rq, "rotation_period"))
        return req_fail(rq, 400,
                        "mutually exclusive fields rotation_period and rotation_schedule were both "
                        "specified; only one of them can be provided");
    if (cron_parse(text, &schedule, &e) < 0)
        return req_fail(rq, 400, "could not parse rotation_schedule: %s", e.msg);
    if (schedule.other_zone)
        req_warn(rq, "the time zone of rotation_schedule has no effect: its times are in UTC");
    /* A new schedule does not make up for its times in the past. */
    if (!slice_eq(text, json_get_str(role, "rotation_schedule")))
        json_set_cstr(role, "scheduled_s", json_i64(rq->arena, (int64_t)(rq->now_ns / NS_PER_S)));
    json_set_cstr(role, "rotation_schedule", json_str(rq->arena, text));
    json_remove(role, SLICE_LIT("rotation_period"));
    return 0;
}

/* A role has either a period, or a schedule and perhaps a window. Each replaces the other. */
static int take_times(struct request *rq, struct json *role)
{
    struct slice schedule = req_str(rq, "rotation_schedule");
    int64_t period = req_seconds(rq, "rotation_period"),
            window = req_seconds(rq, "rotation_window");
    int r = schedule.n ? take_schedule(rq, role, schedule) : 0;

    if (r < 0)
        return r;
    if (!schedule.n && req_given(rq, "rotation_period")) {
        json_set_cstr(role, "rotation_period", json_i64(rq->arena, period));
        json_remove(role, SLICE_LIT("rotation_schedule"));
        json_remove(role, SLICE_LIT("rotation_window"));
    }
    bool scheduled = json_get(role, "rotation_schedule");
    if (!scheduled && json_get_i64(role, "rotation_period", 0) < ROTATION_MIN_S)
        return req_fail(
            rq, 400,
            "rotation_period must be %d seconds or more, unless there is a rotation_schedule",
            ROTATION_MIN_S);
    if (window && !scheduled)
        return req_fail(rq, 400, "rotation_window is invalid with use of rotation_period");
    if (window && window < WINDOW_MIN_S)
        return req_fail(rq, 400, "rotation_window must be %d seconds or more", WINDOW_MIN_S);
    if (scheduled && req_given(rq, "rotation_window"))
        json_set_cstr(role, "rotation_window", json_i64(rq->arena, window));
    return 0;
}

static void show_times(struct request *rq, const struct json *role)
{
    static const char *const names[] = {"rotation_period", "rotation_window"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (json_get_i64(role, names[i], 0))
            out_json(rq, names[i], json_get(role, names[i]));
    if (json_get(role, "rotation_schedule"))
        out_json(rq, "rotation_schedule", json_get(role, "rotation_schedule"));
    out_str(rq, "last_vault_rotation",
            time_rfc3339(rq->arena, (uint64_t)json_get_i64(role, "rotated", 0)));
}

static int take(struct request *rq, struct json *role)
{
    static const char *const texts[] = {"db_name", "username"};
    struct slice user = json_get_str(role, "username"), asked = req_str(rq, "username");

    /* The role holds the only copy of its user's password. */
    if (user.n && asked.n && !slice_eq(user, asked))
        return req_fail(rq, 400, "cannot update static account username");
    if (req_str(rq, "credential_type").n &&
        !slice_eq_str(req_str(rq, "credential_type"), "password"))
        return req_fail(rq, 400, "credential_type: expected password, the only one there is");
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (req_given(rq, texts[i]))
            json_set_cstr(role, texts[i], json_str(rq->arena, req_str(rq, texts[i])));
    if (req_given(rq, "rotation_statements"))
        json_set_cstr(role, "rotation_statements",
                      json_clone(rq->arena, req_json(rq, "rotation_statements")));
    if (!json_get_str(role, "db_name").n)
        return req_fail(rq, 400, "database name is required");
    if (!json_get_str(role, "username").n)
        return req_fail(rq, 400, "username is a required field to create a static account");
    return take_times(rq, role);
}

static int save_role(struct request *rq, void *ctx)
{
    const struct rotation *t = ctx;

    rq->view = view_sub_slice(&rq->root, t->storage);
    return view_put(&rq->view, static_key(rq, t->name), t->next);
}

static int forget_role(struct request *rq, void *ctx)
{
    const struct rotation *t = ctx;

    rq->view = view_sub_slice(&rq->root, t->storage);
    return view_delete(&rq->view, static_key(rq, t->name));
}

static int write_role(struct request *rq)
{
    struct json *role;
    struct err e = {0};
    int r = view_get_json(&rq->view, static_key(rq, req_str(rq, "name")), &role);
    bool fresh = r == -ENOENT;

    if (r < 0 && !fresh)
        return r;
    if (fresh)
        role = json_obj(rq->arena);
    r = take(rq, role);
    if (r < 0)
        return r;
    if (!fresh)
        return view_put_json(&rq->view, static_key(rq, req_str(rq, "name")), role);
    /* The role is stored before its first rotation, which must find it. */
    struct rotation t = {rq->view.prefix, req_str(rq, "name"), json_text(rq->arena, role)};
    r = vault_internal(rq->vault, save_role, &t);
    if (r < 0)
        return r;
    r = rotate(rq, t.name, role, &e);
    if (r == 0)
        return 0;
    (void)vault_internal(rq->vault, forget_role, &t);
    return db_failed(rq, "error setting the first password", r, &e);
}

static int read_role(struct request *rq)
{
    struct json *role;
    size_t n;
    int r = view_get_json(&rq->view, static_key(rq, req_str(rq, "name")), &role);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    out_str(rq, "db_name", json_get_str(role, "db_name"));
    out_str(rq, "username", json_get_str(role, "username"));
    show_times(rq, role);
    struct slice *s = db_statements(rq->arena, json_get(role, "rotation_statements"), &n);
    out_strs(rq, "rotation_statements", s, n);
    out_bool(rq, "skip_import_rotation", false);
    out_cstr(rq, "credential_type", "password");
    return 0;
}

static int delete_role(struct request *rq)
{
    return view_delete(&rq->view, static_key(rq, req_str(rq, "name")));
}

static int list_roles(struct request *rq)
{
    struct json *keys;
    int r = view_list(&rq->view, slice_str("static-role/"), SLICE_EMPTY, 0, &keys);

    return r < 0 ? r : out_keys(rq, keys);
}

static int read_creds(struct request *rq)
{
    struct json *role;
    int r = view_get_json(&rq->view, static_key(rq, req_str(rq, "name")), &role);

    if (r == -ENOENT)
        return req_fail(rq, 400, "unknown role: %s", req_cstr(rq, "name"));
    if (r < 0)
        return r;
    /* The only copy of the password stays readable when its connection has been deleted. */
    const struct json *config;
    r = db_config(rq, json_get_str(role, "db_name"), &config);
    if (r < 0 && r != -ENOENT)
        return r;
    if (r == 0 && !db_may_use(config, req_str(rq, "name")))
        return req_fail(rq, 400, "\"%s\" is not an allowed role", req_cstr(rq, "name"));
    out_str(rq, "username", json_get_str(role, "username"));
    out_str(rq, "password", json_get_str(role, "password"));
    show_times(rq, role);
    out_i64(rq, "ttl",
            MAX(next_rotation_s(rq, role) - (int64_t)(rq->now_ns / NS_PER_S), (int64_t)0));
    return 0;
}

static int rotate_role(struct request *rq)
{
    struct json *role;
    struct err e = {0};
    int r = db_load(rq, static_key(rq, req_str(rq, "name")), &role);

    if (r == -ENOENT)
        return req_fail(rq, 400, "no static role found for role name");
    if (r == 0)
        r = rotate(rq, req_str(rq, "name"), role, &e);
    return r < 0 ? db_failed(rq, "unable to rotate the password", r, &e) : 0;
}

static bool due(const struct request *rq, const struct json *role)
{
    return next_rotation_s(rq, role) <= (int64_t)(rq->now_ns / NS_PER_S);
}

static bool is_first_attempt(struct request *rq, struct slice name, const struct json *role)
{
    const struct json *config;

    return !json_get(role, "next_password") &&
           db_config(rq, json_get_str(role, "db_name"), &config) == 0 && db_may_use(config, name);
}

static int rotate_all_due(struct request *rq, bool again)
{
    struct json *names;
    struct err e = {0};
    int r = view_list(&rq->view, slice_str("static-role/"), SLICE_EMPTY, 0, &names);

    if (r < 0)
        return r;
    json_each (name, names) {
        struct json *role;
        if (db_load(rq, static_key(rq, name->text), &role) < 0 || !due(rq, role) ||
            (!again && !is_first_attempt(rq, name->text, role)))
            continue;
        r = rotate(rq, name->text, role, &e);
        if (r == ERR_NOT_LEADER)
            return r;
        if (r < 0)
            log_warn("database", "a static role could not be rotated, tried again in a minute",
                     LOG_STR("error", e.msg));
    }
    return 0;
}

int db_static_tick(struct request *rq)
{
    return rotate_all_due(rq, true);
}

int db_static_rotate_due(struct request *rq)
{
    return rotate_all_due(rq, false);
}

static const struct field role_fields[] = {
    {"db_name", F_STR, NULL, "The connection"},
    {"username", F_STR, NULL, "The user that exists already"},
    {"rotation_period", F_SECONDS, NULL, "How long a password is good for, 5 seconds at least"},
    {"rotation_schedule", F_STR, NULL, "Instead of a period: five fields as in a crontab, in UTC"},
    {"rotation_window", F_SECONDS, NULL, "How late a scheduled rotation may be; an hour at least"},
    {"rotation_statements", F_ANY, NULL, "How it is changed; empty: ALTER ROLE or ALTER USER"},
    {"credential_type", F_STR, "password", "password"},
    {"credential_config", F_ANY, NULL, "Accepted"},
    {NULL, F_END, NULL, NULL}};

const struct route db_static_routes[] = {
    {"static-roles/?", .list = list_roles, .help = "All static roles"},
    {"static-roles/:name", .read = read_role, .write = write_role, .del = delete_role,
     .exists = role_exists, .fields = role_fields, .help = "A user whose password is kept fresh"},
    {"static-creds/:name", .read = read_creds, .help = "Its password of the day"},
    {"rotate-role/:name", .write = rotate_role, .help = "A new password now"},
    {NULL}};

static int import_role(struct request *rq)
{
    struct arena *a = rq->arena;
    struct json *role = json_obj(a);
    int64_t next_s = json_get_i64(rq->data, "next_rotation_ns", 0) / (int64_t)NS_PER_S;
    int r = take(rq, role);

    if (r < 0)
        return r;
    json_set_cstr(role, "password", json_str(a, json_get_str(rq->data, "password")));
    json_set_cstr(role, "rotated", json_i64(a, json_get_i64(rq->data, "last_rotation_ns", 0)));
    if (json_get(role, "rotation_schedule"))
        json_set_cstr(role, "scheduled_s", json_i64(a, next_s - 1));
    return view_put_json(&rq->view, static_key(rq, req_str(rq, "name")), role);
}

const struct route db_static_import_routes[] = {
    {"static-roles/:name", .write = import_role, .fields = role_fields},
    {NULL},
};
