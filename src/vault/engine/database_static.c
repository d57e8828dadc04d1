/*
 * database_static: users that exist already and get a new password every so often.
 *
 * A rotation first keeps the new password beside the old one, then tells the server, then lets it
 * take the old one's place, each step in a commit of its own. When it stops half-way, the next
 * attempt tells the server the kept one again, or a new one after a refusal. The role is locked
 * meanwhile (db_lock.h).
 */
#include "base/clock.h"
#include "base/log.h"
#include "crypto/digest.h"
#include "vault/core/vault.h"
#include "vault/engine/cron.h"
#include "vault/engine/database.h"
#include "vault/engine/db_text.h"

#define ROTATION_MIN_S 5
#define WINDOW_MIN_S   3600     /* as in Vault; it leaves time for many attempts */
#define SLOW_NS        NS_PER_S /* A failure that takes longer is due to a time limit. */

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
};

static int keep_next(struct request *rq, void *ctx)
{
    const struct rotation *t = ctx;

    rq->view = view_sub_slice(&rq->root, t->storage);
    return db_keep_next_password(rq, static_key(rq, t->name), t->next);
}

static int settle_next(struct request *rq, void *ctx)
{
    struct rotation *t = ctx;
    struct json *role = NULL;

    rq->view = view_sub_slice(&rq->root, t->storage);
    int r = view_get_json(&rq->view, static_key(rq, t->name), &role);
    if (r < 0)
        return r;
    json_set_cstr(role, "password", json_str(rq->arena, t->next));
    json_set_cstr(role, "rotated", json_i64(rq->arena, (int64_t)rq->now_ns));
    json_remove(role, slice_str("next_password"));
    return view_put_json(&rq->view, static_key(rq, t->name), role);
}

static int config_of(struct request *rq, struct slice name, const struct json *role,
                     const struct json **ret, struct err *e)
{
    int r = db_config(rq, json_get_str(role, "db_name"), ret);

    if (r == -ENOENT)
        return err_set(e, r, "failed to find entry for connection with name: \"%.*s\"",
                       SLICE_ARG(json_get_str(role, "db_name")));
    if (r == 0 && !db_may_use(*ret, name))
        return err_set(e, ERR_INTERNAL, "\"%.*s\" is not an allowed role", SLICE_ARG(name));
    return r;
}

static int lock_role(struct db_lock *lock, struct request *rq, struct slice name,
                     const struct json *role, struct err *e)
{
    const struct json *config = NULL;

    return config_of(rq, name, role, &config, e)
               ?: db_config_lock(lock, rq, static_key(rq, name), config, e);
}

/* The role has been read under its lock. Nothing is written in the request's own transaction. */
static int rotate(struct request *rq, struct slice name, const struct json *role, struct err *e)
{
    const struct json *config = NULL;
    int r = config_of(rq, name, role, &config, e);

    if (r < 0)
        return r;
    struct slice kept = json_get_str(role, "next_password");
    struct rotation t = {rq->view.prefix, name, kept.n ? kept : db_new_password(rq, config)};
    struct db_user u = {.server = db_config_server(rq, config),
                        .hashed = db_hashes_passwords(config),
                        .name = json_get_str(role, "username"),
                        .password = t.next};
    if (!kept.n)
        r = vault_internal(rq->vault, keep_next, &t);
    if (r == 0)
        r = db_user_password(rq, &u, json_get(role, "rotation_statements"), e);
    if (r != ERR_INTERNAL)
        return r ?: vault_internal(rq->vault, settle_next, &t);
    /* The password itself may be what was refused. An empty one still marks the failure. */
    t.next = SLICE_LIT("");
    (void)vault_internal(rq->vault, keep_next, &t);
    return r;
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

/* The role is stored before its first rotation, which must find it. */
static int create_role(struct request *rq, const struct json *role)
{
    cleanup_db_lock struct db_lock lock = {0};
    struct rotation t = {rq->view.prefix, req_str(rq, "name"), json_text(rq->arena, role)};
    struct json *other = NULL;
    struct err e = {0};
    int r = lock_role(&lock, rq, t.name, role, &e);

    if (r < 0)
        return db_failed(rq, "error setting the first password", r, &e);
    r = db_load(rq, static_key(rq, t.name), &other);
    /* Another request was first. This write conflicts, so that the request is run again. */
    if (r == 0)
        return view_put_json(&rq->view, static_key(rq, t.name), role);
    if (r == -ENOENT)
        r = vault_internal(rq->vault, save_role, &t);
    if (r < 0)
        return r;
    r = rotate(rq, t.name, role, &e);
    if (r == 0)
        return 0;
    (void)vault_internal(rq->vault, forget_role, &t);
    return db_failed(rq, "error setting the first password", r, &e);
}

static int write_role(struct request *rq)
{
    struct json *role = NULL;
    int r = view_get_json(&rq->view, static_key(rq, req_str(rq, "name")), &role);
    bool fresh = r == -ENOENT;

    if (r < 0 && !fresh)
        return r;
    if (fresh)
        role = json_obj(rq->arena);
    r = take(rq, role);
    if (r < 0)
        return r;
    return fresh ? create_role(rq, role)
                 : view_put_json(&rq->view, static_key(rq, req_str(rq, "name")), role);
}

static int read_role(struct request *rq)
{
    struct json *role = NULL;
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
    struct json *role = NULL;
    int r = view_get_json(&rq->view, static_key(rq, req_str(rq, "name")), &role);

    if (r == -ENOENT)
        return req_fail(rq, 400, "unknown role: %s", req_cstr(rq, "name"));
    if (r < 0)
        return r;
    /* The only copy of the password stays readable when its connection has been deleted. */
    const struct json *config = NULL;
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
    cleanup_db_lock struct db_lock lock = {0};
    const struct slice name = req_str(rq, "name");
    struct json *role = NULL;
    struct err e = {0};
    int r = db_load(rq, static_key(rq, name), &role);

    if (r == -ENOENT)
        return req_fail(rq, 400, "no static role found for role name");
    r = r ?: lock_role(&lock, rq, name, role, &e);
    r = r ?: db_load(rq, static_key(rq, name), &role);
    r = r ?: rotate(rq, name, role, &e);
    return r < 0 ? db_failed(rq, "unable to rotate the password", r, &e) : 0;
}

/*
 * The periodic work.
 */

/* One pass over the static roles of a mount. */
struct round {
    struct request *rq;
    bool again; /* Rotations that have failed are repeated. */
    struct json
        *slow; /* Its keys are the connections that are left out for the rest of the pass. */
    struct slice name; /* The role whose turn it is. */
    struct err error;
};

/* After a failure the server may have either password, so even a rotation on request is repeated,
 * unless a window says when that may be. */
static bool is_due(struct request *rq, const struct round *round, const struct json *role)
{
    const bool failed = json_get(role, "next_password");
    const struct json *config = NULL;

    if (failed && !round->again)
        return false;
    if (next_rotation_s(rq, role) > (int64_t)(rq->now_ns / NS_PER_S) &&
        (!failed || json_get_i64(role, "rotation_window", 0)))
        return false;
    json_each (slow, round->slow)
        if (slice_eq(slow->key, json_get_str(role, "db_name")))
            return false;
    return round->again || config_of(rq, round->name, role, &config, NULL) == 0;
}

/* Each role has a request of its own, so that memory does not grow with their number. */
static int rotate_if_due(struct request *rq, void *ctx)
{
    cleanup_db_lock struct db_lock lock = {0};
    struct round *round = ctx;
    struct json *role = NULL;

    rq->view = view_sub_slice(&rq->root, round->rq->view.prefix);
    int r = view_get_json(&rq->view, static_key(rq, round->name), &role);
    if (r < 0 || !is_due(rq, round, role))
        return r == -ENOENT ? 0 : r;
    r = lock_role(&lock, rq, round->name, role, &round->error);
    if (r < 0)
        return r == -EBUSY ? 0 : r;
    r = db_load(rq, static_key(rq, round->name), &role);
    if (r < 0 || !is_due(rq, round, role))
        return r == -ENOENT ? 0 : r;
    const uint64_t start_ns = clock_mono_ns(&clock_system);
    r = rotate(rq, round->name, role, &round->error);
    if (r < 0 && clock_mono_ns(&clock_system) - start_ns > SLOW_NS) {
        struct arena *a = round->rq->arena;
        json_set(round->slow, arena_fmt(a, "%.*s", SLICE_ARG(json_get_str(role, "db_name"))),
                 json_null(a));
    }
    return r;
}

static int rotate_all_due(struct request *rq, bool again)
{
    struct round round = {rq, again, json_obj(rq->arena)};
    struct json *names;
    size_t n, start;
    int r = view_list(&rq->view, slice_str("static-role/"), SLICE_EMPTY, 0, &names);

    if (r < 0)
        return r;
    const struct slice *all = db_statements(rq->arena, names, &n);
    /* A role that always fails slowly must not always be the first of its connection. */
    crypto_random(&start, sizeof start);
    for (size_t i = 0; i < n; i++) {
        round.name = all[(start % n + i) % n];
        round.error.msg[0] = 0;
        r = vault_internal(rq->vault, rotate_if_due, &round);
        if (r == ERR_NOT_LEADER || r == ERR_SEALED)
            return r;
        if (r < 0)
            log_warn(
                "database", "a static role could not be rotated, tried again in a minute",
                LOG_STR("role", (const char *)arena_fmt(rq->arena, "%.*sstatic-roles/%.*s",
                                                        SLICE_ARG(rq->path), SLICE_ARG(round.name))
                                        .p
                                    ?: ""),
                LOG_STR("error", round.error.msg[0] ? round.error.msg : err_text(r)));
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
