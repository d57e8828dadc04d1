/* The pages below /v2/auth, in upstream's words. */
#include "etcd/v2/accounts_internal.h"

#define TEXT(s) (int)(s).n, (s).n ? (const char *)(s).p : ""

struct planning {
    const struct v2_accounts *x;
    struct arena *a;
    const struct v2_account_call *c;
    struct v2_account old;
    struct v2_plan *plan;
};

static int answer(struct planning *p, int status, struct json *v)
{
    p->plan->status = status;
    p->plan->answer = v;
    return 0;
}

static int refuse_with(struct planning *p, int status, struct json *why)
{
    struct json *v = json_obj(p->a);

    json_set_cstr(v, "message", why);
    return answer(p, status, v);
}
#define refuse(p, status, ...) refuse_with(p, status, json_fmt((p)->a, __VA_ARGS__))

/* record NULL: it is deleted. */
static int put(struct planning *p, const struct v2_account *old, const struct json *record)
{
    struct slice text = record ? json_text(p->a, record) : SLICE_EMPTY;

    if (text.n > V2_ACCOUNT_BYTES_MAX)
        return refuse(p, 400, "auth: A user or role has at most %u bytes.", V2_ACCOUNT_BYTES_MAX);
    p->plan->writes = true;
    p->plan->request = (struct v2_request){.method = record ? V2_PUT : V2_DELETE,
                                           .path = old->path,
                                           .value = text,
                                           .prev_index = old->modified,
                                           .has_prev_exist = true,
                                           .prev_exist = old->record != NULL};
    return 0;
}

/* --- lists of names and patterns --- */

static struct json *list_in(const struct json *v, const char *name)
{
    struct json *list = json_get(v, name);

    return list && list->kind == JSON_ARR ? list : NULL;
}

static size_t length(const struct json *list)
{
    return list ? list->n : 0;
}

static bool is_texts(const struct json *list)
{
    json_each (it, list)
        if (it->kind != JSON_STR)
            return false;
    return !list || list->kind == JSON_NULL || list->kind == JSON_ARR;
}

static struct json *copy_of(struct arena *a, const struct json *list)
{
    return list ? json_clone(a, list) : json_null(a);
}

/* The strings of a list as the names of an object's members, which can be sorted. */
static struct json *set_of(struct arena *a, const struct json *list)
{
    struct json *set = json_obj(a);

    json_each (it, list)
        json_set(set, it->text, json_null(a));
    return set;
}

static struct json *sorted(struct arena *a, struct json *set)
{
    struct json *list = json_arr(a);

    if (set)
        json_sort(set);
    json_each (it, set)
        json_add(list, json_str(a, it->key));
    return list;
}

/* The first one that is there already, or NULL. */
static const struct json *add_all(struct arena *a, struct json *set, const struct json *list)
{
    json_each (it, list) {
        if (json_get_slice(set, it->text))
            return it;
        json_set(set, it->text, json_null(a));
    }
    return NULL;
}

/* The first one that is not there, or NULL. */
static const struct json *remove_all(struct json *set, const struct json *list)
{
    const struct json *missing = NULL;

    json_each (it, list)
        if (set && !json_remove(set, it->text) && !missing)
            missing = it;
    return missing;
}

/* --- roles --- */

static bool has_patterns(const struct json *permissions)
{
    return length(v2_patterns(permissions, false)) || length(v2_patterns(permissions, true));
}

static bool is_permissions(const struct json *v)
{
    const struct json *kv = json_get(v, "kv");

    return is_texts(json_get(kv, "read")) && is_texts(json_get(kv, "write"));
}

static struct json *role_of(struct arena *a, struct slice name, struct json *const lists[2])
{
    struct json *role = v2_role_of_all(a, name);
    struct json *kv = json_get(json_get(role, "permissions"), "kv");

    json_set_cstr(kv, "read", lists[0]);
    json_set_cstr(kv, "write", lists[1]);
    return role;
}

static int update_role(struct planning *p)
{
    const struct json *body = p->c->body, *had = json_get(p->old.record, "permissions");
    struct json *lists[2];
    bool same = true;

    if (has_patterns(json_get(body, "permissions")))
        return refuse(p, 400, "Role JSON contains both permissions and grant/revoke");
    if (!p->old.record)
        return refuse(p, 404, "auth: Role %.*s does not exist.", TEXT(p->c->name));
    for (int write = 0; write < 2; write++) {
        const struct json *old = v2_patterns(had, write);
        struct json *set = set_of(p->a, old);
        const struct json *twice = add_all(p->a, set, v2_patterns(json_get(body, "grant"), write));
        if (twice)
            return refuse(p, 409, "auth: Granting duplicate %s permission %.*s",
                          write ? "write" : "read", TEXT(twice->text));
        remove_all(set, v2_patterns(json_get(body, "revoke"), write));
        lists[write] = sorted(p->a, set);
        same &= old && lists[write] && json_equal(old, lists[write]);
    }
    if (same)
        return refuse(p, 400, "auth: Role not updated. Use grant/revoke to update the role.");
    answer(p, 200, role_of(p->a, p->c->name, lists));
    return put(p, &p->old, p->plan->answer);
}

static int refuse_root_role(struct planning *p)
{
    return refuse(p, 403, "auth: Cannot modify role root: is root role.");
}

static int put_role(struct planning *p)
{
    const struct json *body = p->c->body, *permissions = json_get(body, "permissions");
    const struct json *grant = json_get(body, "grant"), *revoke = json_get(body, "revoke");

    if (!body || !is_permissions(permissions) || !is_permissions(grant) || !is_permissions(revoke))
        return refuse(p, 400, "Invalid JSON in request body.");
    if (!slice_eq(json_get_str(body, "role"), p->c->name))
        return refuse(p, 400, "Role JSON name does not match the name in the URL");
    if (slice_eq(p->c->name, V2_ROOT))
        return refuse_root_role(p);
    if (has_patterns(grant) || has_patterns(revoke))
        return update_role(p);
    if (p->old.record)
        return refuse(p, 409, "auth: Role %.*s already exists.", TEXT(p->c->name));
    struct json *lists[2] = {copy_of(p->a, v2_patterns(permissions, false)),
                             copy_of(p->a, v2_patterns(permissions, true))};
    answer(p, 201, role_of(p->a, p->c->name, lists));
    return put(p, &p->old, p->plan->answer);
}

static int delete_role(struct planning *p)
{
    if (slice_eq(p->c->name, V2_ROOT))
        return refuse_root_role(p);
    if (!p->old.record)
        return refuse(p, 404, "auth: Role %.*s doesn't exist.", TEXT(p->c->name));
    return put(p, &p->old, NULL);
}

/* --- users --- */

static int put_user_record(struct planning *p, int status, struct slice hash, struct json *roles)
{
    struct json *user = json_obj(p->a);

    json_set_cstr(user, "user", json_str(p->a, p->c->name));
    json_set_cstr(user, "password", json_str(p->a, hash));
    json_set_cstr(user, "roles", roles);
    v2_user_complete(p->a, user);
    answer(p, status, user);
    int rc = put(p, &p->old, user);
    if (user)
        json_remove(user, SLICE_LIT("password"));
    return rc;
}

static int update_user(struct planning *p)
{
    const struct json *body = p->c->body, *had = list_in(p->old.record, "roles"), *wrong;
    struct json *set = set_of(p->a, had);
    struct slice name = p->c->name;

    if (!p->old.record)
        return refuse(p, 404, "auth: User %.*s does not exist.", TEXT(name));
    if ((wrong = add_all(p->a, set, list_in(body, "grant"))))
        return refuse(p, 409, "auth: Granting duplicate role %.*s for user %.*s", TEXT(wrong->text),
                      TEXT(name));
    if ((wrong = remove_all(set, list_in(body, "revoke"))))
        return refuse(p, 409, "auth: Revoking ungranted role %.*s for user %.*s", TEXT(wrong->text),
                      TEXT(name));
    struct json *roles = sorted(p->a, set);
    if (!p->c->hash.n && had && roles && json_equal(had, roles))
        return refuse(p, 400,
                      "auth: User not updated. Use grant/revoke/password to update the user.");
    return put_user_record(
        p, 200, p->c->hash.n ? p->c->hash : json_get_str(p->old.record, "password"), roles);
}

static int put_user(struct planning *p)
{
    const struct json *body = p->c->body, *roles = list_in(body, "roles");
    bool changes_roles = length(list_in(body, "grant")) || length(list_in(body, "revoke"));

    if (!body || !is_texts(json_get(body, "roles")) || !is_texts(json_get(body, "grant")) ||
        !is_texts(json_get(body, "revoke")))
        return refuse(p, 400, "Invalid JSON in request body.");
    if (!slice_eq(json_get_str(body, "user"), p->c->name))
        return refuse(p, 400, "User JSON name does not match the name in the URL");
    if (changes_roles && length(roles))
        return refuse(p, 400, "User JSON contains both roles and grant/revoke");
    if (changes_roles || (p->old.record && !length(roles)))
        return update_user(p);
    if (!p->c->hash.n)
        return refuse(p, 400, "auth: Cannot create user %.*s with an empty password",
                      TEXT(p->c->name));
    if (p->old.record)
        return refuse(p, 409, "auth: User %.*s already exists.", TEXT(p->c->name));
    return put_user_record(p, length(roles) ? 200 : 201, p->c->hash, copy_of(p->a, roles));
}

static int delete_user(struct planning *p)
{
    int enabled = slice_eq(p->c->name, V2_ROOT) ? v2_accounts_enabled(p->x) : 0;

    if (enabled)
        return enabled < 0 ? enabled
                           : refuse(p, 403, "auth: Cannot delete root user while auth is enabled.");
    if (!p->old.record)
        return refuse(p, 404, "auth: User %.*s does not exist", TEXT(p->c->name));
    return put(p, &p->old, NULL);
}

/* --- showing --- */

/* A user has his roles whole, as far as they exist, and no password. */
static int shown(struct planning *p, struct slice name, struct json **ret)
{
    struct v2_account account, role;
    int rc = v2_account_read(p->x, p->c->page, name, &account);

    *ret = account.record;
    if (rc < 0 || !account.record || p->c->page == V2_ROLES)
        return rc;
    const struct json *names = list_in(account.record, "roles");
    struct json *roles = json_arr(p->a);
    json_each (it, names)
        if (rc == 0 && (rc = v2_account_read(p->x, V2_ROLES, it->text, &role)) == 0)
            json_add(roles, role.record);
    *ret = json_obj(p->a);
    json_set_cstr(*ret, "user", json_str(p->a, name));
    json_set_cstr(*ret, "roles", length(roles) ? roles : NULL);
    return rc;
}

struct listing {
    struct planning *p;
    struct json *list;
    bool root_waits; /* the role, which has no node, for its place */
};

static int list_one(struct listing *l, struct slice name)
{
    struct slice copy = slice_of(arena_dup(l->p->a, name.p, name.n), name.n);
    struct json *v = NULL;
    int rc = copy.p ? shown(l->p, copy, &v) : ERR_LIMIT;

    json_add(l->list, v);
    return rc;
}

static int list_node(void *ctx, struct slice path, struct slice name, const struct v2_node *node)
{
    struct listing *l = ctx;
    bool root_first = l->root_waits && slice_cmp(name, V2_ROOT) > 0;
    int rc = root_first ? list_one(l, V2_ROOT) : 0;

    l->root_waits &= !root_first;
    return rc < 0 ? rc : list_one(l, name);
}

static int get_all(struct planning *p)
{
    struct listing l = {p, json_arr(p->a), p->c->page == V2_ROLES};
    struct json *v = json_obj(p->a);
    struct v2_found dir;
    int rc = v2_find(p->x->r, p->old.path, &dir);

    if (rc == 0 && dir.node.dir)
        rc = v2_walk(p->x->r, p->old.path, &dir.node, &(struct v2_visitor){list_node, NULL, &l});
    if (rc >= 0 && l.root_waits)
        rc = list_one(&l, V2_ROOT);
    json_set_cstr(v, p->c->page == V2_ROLES ? "roles" : "users",
                  length(l.list) ? l.list : json_null(p->a));
    return rc < 0 ? rc : answer(p, 200, v);
}

static int get_account(struct planning *p)
{
    if (!p->c->name.n)
        return get_all(p);
    if (!p->old.record)
        return refuse(p, 404, "auth: %s %.*s does not exist.",
                      p->c->page == V2_ROLES ? "Role" : "User", TEXT(p->c->name));
    return shown(p, p->c->name, &p->plan->answer);
}

/* --- on and off --- */

static bool is_on(const struct planning *p)
{
    return p->old.record && p->old.record->truth;
}

static int get_enabled(struct planning *p)
{
    answer(p, 200, json_obj(p->a));
    json_set_cstr(p->plan->answer, "enabled", json_bool(p->a, is_on(p)));
    return 0;
}

static int enable(struct planning *p)
{
    struct v2_account root, guest;
    int rc = v2_account_read(p->x, V2_USERS, V2_ROOT, &root);

    if (rc < 0 || (rc = v2_account_read(p->x, V2_ROLES, V2_GUEST, &guest)) < 0)
        return rc;
    if (is_on(p))
        return refuse(p, 409, "auth: already enabled");
    if (!root.record)
        return refuse(p, 409, "auth: No root user available, please create one");
    p->plan->goes_on = !guest.record;
    return guest.record ? put(p, &p->old, json_bool(p->a, true))
                        : put(p, &guest, v2_role_of_all(p->a, V2_GUEST));
}

static int disable(struct planning *p)
{
    return is_on(p) ? put(p, &p->old, json_bool(p->a, false))
                    : refuse(p, 409, "auth: already disabled");
}

int v2_accounts_plan(const struct v2_accounts *x, const struct v2_account_call *c,
                     struct v2_plan *ret)
{
    static int (*const handlers[][3])(struct planning *) = {
        [V2_USERS] = {get_account, put_user, delete_user},
        [V2_ROLES] = {get_account, put_role, delete_role},
        [V2_ENABLE] = {get_enabled, enable, disable}};
    struct planning p = {.x = x, .a = x->arena, .c = c, .plan = ret};
    int verb = slice_eq_str(c->method, "PUT") ? 1 : slice_eq_str(c->method, "DELETE") ? 2 : 0;
    int rc = v2_account_read(x, c->page, c->name, &p.old);

    *ret = (struct v2_plan){.status = 200};
    if (rc == 0)
        rc = handlers[c->page][verb](&p);
    return rc == 0 && arena_failed(x->arena) ? ERR_LIMIT : rc;
}
