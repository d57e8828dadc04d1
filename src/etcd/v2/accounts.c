#include "etcd/v2/accounts_internal.h"

#define ENABLED V2_ACCOUNTS "/enabled"

struct slice v2_account_path(struct arena *a, enum v2_account_page page, struct slice name)
{
    struct slice dir = slice_str(page == V2_USERS ? V2_ACCOUNTS "/users/" : V2_ACCOUNTS "/roles/");
    uint8_t *path = page == V2_ENABLE ? NULL : arena_alloc(a, dir.n + name.n);

    if (!path)
        return page == V2_ENABLE ? SLICE_LIT(ENABLED) : SLICE_EMPTY;
    memcpy(path, dir.p, dir.n);
    if (name.n)
        memcpy(path + dir.n, name.p, name.n);
    return slice_of(path, dir.n + name.n - !name.n);
}

struct json *v2_role_of_all(struct arena *a, struct slice name)
{
    struct json *role = json_obj(a), *permissions = json_obj(a), *kv = json_obj(a);

    json_set_cstr(kv, "read", json_strs(a, &SLICE_LIT("/*"), 1));
    json_set_cstr(kv, "write", json_strs(a, &SLICE_LIT("/*"), 1));
    json_set_cstr(permissions, "kv", kv);
    json_set_cstr(role, "role", json_str(a, name));
    json_set_cstr(role, "permissions", permissions);
    return role;
}

struct json *v2_patterns(const struct json *permissions, bool write)
{
    struct json *list = json_get(json_get(permissions, "kv"), write ? "write" : "read");

    return list && list->kind == JSON_ARR ? list : NULL;
}

bool v2_list_has(const struct json *list, struct slice text)
{
    json_each (it, list)
        if (slice_eq(it->text, text))
            return true;
    return false;
}

bool v2_user_is_root(const struct json *user)
{
    return v2_list_has(json_get(user, "roles"), V2_ROOT);
}

void v2_user_complete(struct arena *a, struct json *user)
{
    struct json *roles = json_get(user, "roles");

    if (!slice_eq(json_get_str(user, "user"), V2_ROOT) || v2_user_is_root(user))
        return;
    if (!roles || roles->kind != JSON_ARR)
        json_set_cstr(user, "roles", roles = json_arr(a));
    json_add(roles, json_str(a, V2_ROOT));
}

int v2_account_read(const struct v2_accounts *x, enum v2_account_page page, struct slice name,
                    struct v2_account *ret)
{
    struct v2_found f;

    *ret = (struct v2_account){v2_account_path(x->arena, page, name)};
    if (page == V2_ROLES && slice_eq(name, V2_ROOT))
        ret->record = v2_role_of_all(x->arena, name);
    int rc = ret->record || !ret->path.n ? V2_NOT_FOUND : v2_find(x->r, ret->path, &f);
    if (rc == 0 && !f.node.dir) {
        const uint8_t *text = arena_dup(x->arena, f.node.value.p, f.node.value.n);
        ret->modified = f.node.modified;
        if (!text || json_parse(x->arena, slice_of(text, f.node.value.n), &ret->record, NULL) < 0)
            ret->record = json_obj(x->arena); /* it allows nothing, and can be deleted */
        v2_user_complete(x->arena, ret->record);
    }
    return arena_failed(x->arena) ? ERR_LIMIT : MIN(rc, 0);
}

int v2_accounts_enabled(const struct v2_accounts *x)
{
    struct v2_found f;
    int rc = v2_find(x->r, SLICE_LIT(ENABLED), &f);

    return rc ? MIN(rc, 0) : slice_eq_str(f.node.value, "true");
}

int v2_accounts_user(const struct v2_accounts *x, struct slice name, struct json **ret)
{
    struct v2_account user;
    int rc = v2_account_read(x, V2_USERS, name, &user);

    *ret = user.record;
    return rc;
}

/* A key counts with and without a slash at its end, since both name the same node. */
static bool pattern_allows(struct slice pattern, const struct v2_wish *w)
{
    bool is_prefix = pattern.n && pattern.p[pattern.n - 1] == '*';
    struct slice fixed = slice_of(pattern.p, pattern.n - is_prefix);

    if (!is_prefix && (w->recursive || !pattern.n))
        return false;
    if (fixed.n == w->key.n + 1)
        return slice_starts(fixed, w->key) && fixed.p[w->key.n] == '/';
    return is_prefix ? slice_starts(w->key, fixed) : slice_eq(w->key, fixed);
}

static int role_allows(const struct v2_accounts *x, struct slice name, const struct v2_wish *w)
{
    struct v2_account role;
    int rc = v2_account_read(x, V2_ROLES, name, &role);
    const struct json *list = v2_patterns(json_get(role.record, "permissions"), w->write);

    json_each (pattern, (rc == 0 ? list : NULL))
        if (pattern_allows(pattern->text, w))
            return 1;
    return rc;
}

int v2_accounts_may(const struct v2_accounts *x, const struct json *user, const struct v2_wish *w)
{
    const struct json *roles = json_get(user, "roles");
    int rc = user ? 0 : role_allows(x, V2_GUEST, w);

    json_each (role, roles)
        if (rc == 0)
            rc = role_allows(x, role->text, w);
    return rc;
}
