/* login: the entity behind a name at an auth method, made when it comes for the first time. Reads
 * only, unless something is new: the way of every login. */
#include "vault/identity/internal.h"

/* The alias's metadata as it should be; *ret_changed: it was not. */
static void set_metadata(struct request *rq, struct json *alias, const struct json *metadata,
                         bool *ret_changed)
{
    struct json *old = json_get(alias, "metadata");

    if (!metadata || json_equal(old, metadata))
        return;
    json_set_cstr(alias, "metadata", json_clone(rq->arena, metadata));
    json_set_cstr(alias, "last_update_time",
                  json_str(rq->arena, time_rfc3339(rq->arena, rq->now_ns)));
    *ret_changed = true;
}

static int find_or_make(struct request *rq, struct slice accessor, const struct auth *auth,
                        struct json **ret, bool *ret_changed)
{
    int r = record_by_alias(rq, ENTITY, accessor, auth->alias_name, ret);

    if (r != -ENOENT)
        return r;
    *ret_changed = true;
    r = record_new(rq, ENTITY, ret);
    if (r < 0)
        return r;
    struct json *alias = alias_new(rq, json_get_str(*ret, "id"), accessor, auth->alias_name);
    if (auth->alias_custom_metadata && auth->alias_custom_metadata->n)
        json_set_cstr(alias, "custom_metadata", json_clone(rq->arena, auth->alias_custom_metadata));
    json_add(list_of(rq, *ret, "aliases"), alias);
    return alias_index(rq, ENTITY, alias);
}

/*
 * External groups: the method says which of its groups the entity is in; those of other methods and
 * internal ones are none of its business.
 */

/* The ids of the groups that the method's names are aliases of. */
static int wanted_groups(struct request *rq, struct slice accessor, const struct auth *auth,
                         struct json *ret)
{
    const struct json *group;
    struct slice id;

    for (size_t i = 0; i < auth->ngroup_aliases; i++) {
        int r = alias_owner(rq, GROUP, accessor, auth->group_aliases[i], &id);
        if (r == 0)
            r = group_peek(rq, id, &group);
        if (r == -ENOENT)
            continue;
        if (r < 0)
            return r;
        id = json_get_str(group, "id");
        if (!list_has(ret, id))
            json_add(ret, json_str(rq->arena, id));
    }
    return 0;
}

static int join_groups(struct request *rq, struct json *entity, const struct json *wanted,
                       bool *ret_changed)
{
    struct slice entity_id = json_get_str(entity, "id");

    json_each (id, wanted) {
        if (list_has(json_get(entity, "group_ids"), id->text))
            continue;
        list_add(rq, entity, "group_ids", id->text);
        *ret_changed = true;
        int r = tie(rq, GROUP, id->text, "member_entity_ids", entity_id);
        if (r < 0)
            return r;
    }
    return 0;
}

static bool is_of(const struct json *group, struct slice accessor)
{
    return slice_eq_str(json_get_str(group, "type"), "external") &&
           slice_eq(json_get_str(json_get(group, "alias"), "mount_accessor"), accessor);
}

static int leave_groups(struct request *rq, struct json *entity, struct slice accessor,
                        const struct json *wanted, bool *ret_changed)
{
    struct slice entity_id = json_get_str(entity, "id");
    struct json *had = json_clone(rq->arena, json_get(entity, "group_ids"));
    const struct json *group;

    json_each (id, had) {
        if (list_has(wanted, id->text))
            continue;
        int r = group_peek(rq, id->text, &group);
        if (r < 0 && r != -ENOENT)
            return r;
        if (r == 0 && !is_of(group, accessor))
            continue;
        list_remove(entity, "group_ids", id->text);
        *ret_changed = true;
        r = untie(rq, GROUP, id->text, "member_entity_ids", entity_id);
        if (r < 0)
            return r;
    }
    return 0;
}

static int refresh_groups(struct request *rq, struct json *entity, struct slice accessor,
                          const struct auth *auth, bool *ret_changed)
{
    struct json *wanted = json_arr(rq->arena);
    struct json *has = json_get(entity, "group_ids");

    if (!auth->ngroup_aliases && (!has || !has->n))
        return 0;
    int r = wanted_groups(rq, accessor, auth, wanted);
    if (r == 0)
        r = leave_groups(rq, entity, accessor, wanted, ret_changed);
    return r < 0 ? r : join_groups(rq, entity, wanted, ret_changed);
}

static int renew(struct request *rq, const struct mount *mount, const struct auth *auth,
                 struct slice *ret_entity_id)
{
    struct json *entity;
    bool changed = false;
    int r = find_or_make(rq, mount->accessor, auth, &entity, &changed);

    if (r < 0)
        return r;
    if (json_get_bool(entity, "disabled", false))
        return req_fail(rq, 403, "permission denied");
    struct json *alias = alias_by_accessor(entity, mount->accessor);
    if (!alias)
        return ERR_DATA_DAMAGED;
    set_metadata(rq, alias, auth->alias_metadata, &changed);
    r = refresh_groups(rq, entity, mount->accessor, auth, &changed);
    if (r == 0 && changed)
        r = record_save(rq, ENTITY, entity);
    *ret_entity_id = json_get_str(entity, "id");
    return r;
}

/* Whether nothing is new: then *ret_entity_id is who it is. Everything from memo. */
static int known(struct request *rq, struct slice accessor, const struct auth *auth,
                 struct slice *ret_entity_id)
{
    struct slice id;
    const struct json *entity;
    int r = alias_owner(rq, ENTITY, accessor, auth->alias_name, &id);

    if (r == 0)
        r = entity_peek(rq, id, &entity);
    if (r < 0)
        return r;
    const struct json *alias = alias_by_accessor(entity, accessor);
    const struct json *groups = json_get(entity, "group_ids");
    if (!alias || json_get_bool(entity, "disabled", false) || auth->ngroup_aliases ||
        (groups && groups->n) ||
        (auth->alias_metadata && !json_equal(json_get(alias, "metadata"), auth->alias_metadata)))
        return -ENOENT;
    *ret_entity_id = json_get_str(entity, "id");
    return 0;
}

int identity_login(struct request *rq, const struct mount *mount, const struct auth *auth,
                   struct slice *ret_entity_id)
{
    int r = known(rq, mount->accessor, auth, ret_entity_id);

    return r == -ENOENT ? renew(rq, mount, auth, ret_entity_id) : r;
}
