/* Changes of users and roles. Each makes the new record out of a shallow copy of the old one, and
 * takes it in the same way as at a start. */
#include "etcd/auth/auth_internal.h"

#include "wire/pb/pb.h"

static int put(const struct auth_edit *x, enum auth_kind kind, ProtobufCBinaryData name,
               const ProtobufCMessage *m)
{
    cleanup_free uint8_t *bytes = xmalloc(protobuf_c_message_get_packed_size(m));
    struct slice record = slice_of(bytes, protobuf_c_message_pack(m, bytes));
    int r = x->keep(x->ctx, kind, pb_slice(name), record);

    return r < 0 ? r : auth_load(x->auth, kind, record);
}

static int drop(const struct auth_edit *x, enum auth_kind kind, struct slice name)
{
    int r = x->keep(x->ctx, kind, name, SLICE_EMPTY);

    if (r == 0)
        auth_forget(x->auth, kind, name);
    return r;
}

static int keep_state(const struct auth_edit *x)
{
    uint8_t record[AUTH_STATE_BYTES];

    auth_state_encode(x->auth->enabled, x->auth->revision, record);
    return x->keep(x->ctx, AUTH_STATE, SLICE_EMPTY, slice_of(record, sizeof record));
}

/* Ends a change, of which r is the outcome so far. */
static int next_revision(const struct auth_edit *x, int r)
{
    if (r < 0)
        return r;
    x->auth->revision++;
    return keep_state(x);
}

/* A copy of an array of n items with one more at a place. */
static void *with_item(const void *items, size_t n, size_t size, size_t at, const void *item)
{
    uint8_t *out = xcalloc(n + 1, size);

    for (size_t i = 0; i < n; i++)
        memcpy(out + (i + (i >= at)) * size, (const uint8_t *)items + i * size, size);
    memcpy(out + at * size, item, size);
    return out;
}

/* --- on and off --- */

/* The one change that leaves the revision as it is. */
int auth_enable(const struct auth_edit *x)
{
    if (x->auth->enabled)
        return 0;
    if (!auth_user(x->auth, AUTH_ROOT))
        return ERR_NO_ROOT_USER;
    if (!auth_has_role(x->auth, AUTH_ROOT, AUTH_ROOT))
        return ERR_NO_ROOT_ROLE;
    x->auth->enabled = true;
    return keep_state(x);
}

int auth_disable(const struct auth_edit *x)
{
    if (!x->auth->enabled)
        return 0;
    x->auth->enabled = false;
    lease_prefixes_clear(x->auth->leases); /* puts are no longer told */
    return next_revision(x, 0);
}

static bool guards_root(const struct auth_edit *x, struct slice name)
{
    return x->auth->enabled && slice_eq(name, AUTH_ROOT);
}

/* --- users --- */

int auth_user_add(const struct auth_edit *x, struct slice name, struct slice hash,
                  const Authpb__UserAddOptions *options)
{
    Authpb__UserAddOptions kept = AUTHPB__USER_ADD_OPTIONS__INIT;
    Authpb__User user = AUTHPB__USER__INIT;

    if (name.n == 0)
        return ERR_USER_EMPTY;
    if (auth_user(x->auth, name))
        return ERR_USER_EXISTS;
    kept.no_password = !auth_wants_password(options);
    user.name = PB_BYTES(name);
    user.options = &kept;
    if (!kept.no_password)
        user.password = PB_BYTES(hash);
    return next_revision(x, put(x, AUTH_USER, user.name, &user.base));
}

int auth_user_delete(const struct auth_edit *x, struct slice name)
{
    if (guards_root(x, name))
        return ERR_AUTH_MANAGEMENT;
    if (!auth_user(x->auth, name))
        return ERR_USER_NOT_FOUND;
    return next_revision(x, drop(x, AUTH_USER, name));
}

int auth_user_set_password(const struct auth_edit *x, struct slice name, struct slice hash)
{
    const Authpb__User *old = auth_user(x->auth, name);

    if (!old)
        return ERR_USER_NOT_FOUND;
    Authpb__User user = *old;
    if (auth_wants_password(user.options))
        user.password = PB_BYTES(hash);
    return next_revision(x, put(x, AUTH_USER, user.name, &user.base));
}

int auth_user_grant(const struct auth_edit *x, struct slice name, struct slice role)
{
    const Authpb__User *old = auth_user(x->auth, name);
    size_t at = 0;

    if (!old)
        return ERR_USER_NOT_FOUND;
    if (!slice_eq(role, AUTH_ROOT) && !auth_role(x->auth, role))
        return ERR_ROLE_NOT_FOUND;
    if (auth_has_role(x->auth, name, role))
        return 0;
    while (at < old->n_roles && slice_cmp(pb_slice(old->roles[at]), role) < 0)
        at++;
    cleanup_free ProtobufCBinaryData *roles =
        with_item(old->roles, old->n_roles, sizeof *roles, at, &PB_BYTES(role));
    Authpb__User user = *old;
    user.roles = roles;
    user.n_roles++;
    return next_revision(x, put(x, AUTH_USER, user.name, &user.base));
}

static int take_role(const struct auth_edit *x, const Authpb__User *old, struct slice role)
{
    cleanup_free ProtobufCBinaryData *roles = xcalloc(old->n_roles + 1, sizeof *roles);
    Authpb__User user = *old;

    user.roles = roles;
    user.n_roles = 0;
    for (size_t i = 0; i < old->n_roles; i++)
        if (!slice_eq(pb_slice(old->roles[i]), role))
            roles[user.n_roles++] = old->roles[i];
    return user.n_roles == old->n_roles ? ERR_ROLE_NOT_GRANTED
                                        : put(x, AUTH_USER, user.name, &user.base);
}

int auth_user_revoke(const struct auth_edit *x, struct slice name, struct slice role)
{
    const Authpb__User *user = auth_user(x->auth, name);

    if (guards_root(x, name) && guards_root(x, role))
        return ERR_AUTH_MANAGEMENT;
    return user ? next_revision(x, take_role(x, user, role)) : ERR_USER_NOT_FOUND;
}

/* --- roles --- */

int auth_role_add(const struct auth_edit *x, struct slice name)
{
    Authpb__Role role = AUTHPB__ROLE__INIT;

    if (name.n == 0)
        return ERR_ROLE_EMPTY;
    if (auth_role(x->auth, name))
        return ERR_ROLE_EXISTS;
    role.name = PB_BYTES(name);
    return next_revision(x, put(x, AUTH_ROLE, role.name, &role.base));
}

int auth_role_delete(const struct auth_edit *x, struct slice name)
{
    struct slice user;

    if (guards_root(x, name))
        return ERR_AUTH_MANAGEMENT;
    if (!auth_role(x->auth, name))
        return ERR_ROLE_NOT_FOUND;
    int r = drop(x, AUTH_ROLE, name);
    while (r == 0 && auth_some_holder(x->auth, name, &user))
        r = take_role(x, auth_user(x->auth, user), name);
    return next_revision(x, r);
}

static bool is_for(const Authpb__Permission *p, struct slice key, struct slice range_end)
{
    return slice_eq(pb_slice(p->key), key) && slice_eq(pb_slice(p->range_end), range_end);
}

/* Permissions stand in the order of their keys. As upstream, only the first one of a key is ever
 * replaced: a range that shares its key with an older one gets a second entry. */
int auth_role_grant(const struct auth_edit *x, struct slice name, const Authpb__Permission *perm)
{
    const Authpb__Role *old = auth_role(x->auth, name);
    Authpb__Permission kept = AUTHPB__PERMISSION__INIT, *ref = &kept;
    int r = auth_check_permission(perm);

    if (r < 0 || !old)
        return r < 0 ? r : ERR_ROLE_NOT_FOUND;
    kept.permtype = perm->permtype;
    kept.key = perm->key;
    kept.range_end = perm->range_end;
    struct slice key = pb_slice(perm->key);
    size_t n = old->n_keypermission, at = 0;
    while (at < n && slice_cmp(pb_slice(old->keypermission[at]->key), key) < 0)
        at++;
    bool replaces = at < n && is_for(old->keypermission[at], key, pb_slice(perm->range_end));
    while (!replaces && at < n && slice_eq(pb_slice(old->keypermission[at]->key), key))
        at++;
    cleanup_free Authpb__Permission **perms =
        with_item(old->keypermission, n, sizeof *perms, replaces ? n : at, &ref);
    perms[at] = ref;
    Authpb__Role role = *old;
    role.keypermission = perms;
    role.n_keypermission += !replaces;
    return next_revision(x, put(x, AUTH_ROLE, role.name, &role.base));
}

int auth_role_revoke(const struct auth_edit *x, struct slice name, struct slice key,
                     struct slice range_end)
{
    const Authpb__Role *old = auth_role(x->auth, name);

    if (!old)
        return ERR_ROLE_NOT_FOUND;
    cleanup_free Authpb__Permission **perms = xcalloc(old->n_keypermission + 1, sizeof *perms);
    Authpb__Role role = *old;
    role.keypermission = perms;
    role.n_keypermission = 0;
    for (size_t i = 0; i < old->n_keypermission; i++)
        if (!is_for(old->keypermission[i], key, range_end))
            perms[role.n_keypermission++] = old->keypermission[i];
    if (role.n_keypermission == old->n_keypermission)
        return ERR_PERM_NOT_GRANTED;
    return next_revision(x, put(x, AUTH_ROLE, role.name, &role.base));
}
