/* group_alias: identity/group-alias: what an external group is called at an auth method. */
#include "vault/identity/internal.h"

static struct json *alias_of(const struct json *group)
{
    struct json *alias = json_get(group, "alias");

    return alias && alias->kind == JSON_OBJ ? alias : NULL;
}

static bool is_external(const struct json *group)
{
    return slice_eq_str(json_get_str(group, "type"), "external");
}

/* The group the alias shall be of: the one named, or a new external one. */
static int find_target(struct request *rq, struct json **ret)
{
    struct slice id = req_str(rq, "canonical_id");
    int r = id.n ? record_load(rq, GROUP, id, ret) : record_new(rq, GROUP, ret);

    if (r == -ENOENT)
        return req_fail(rq, 400, "invalid group ID given in 'canonical_id'");
    if (r == 0 && !id.n)
        json_set_cstr(*ret, "type", json_cstr(rq->arena, "external"));
    if (r == 0 && !is_external(*ret))
        return req_fail(rq, 400, "alias can't be set on an internal group");
    return r;
}

/* The group that has the alias meant: by its id, else by what it is called; -ENOENT: none. */
static int find_holder(struct request *rq, struct json **ret)
{
    struct slice id = req_str(rq, "id");

    if (!id.n)
        return record_by_alias(rq, GROUP, req_str(rq, "mount_accessor"), req_str(rq, "name"), ret);
    int r = record_by_alias_id(rq, GROUP, id, ret);
    return r == -ENOENT ? req_fail(rq, 400, "invalid group alias ID") : r;
}

static int save_alias(struct request *rq, struct json *group, struct json *alias)
{
    json_set_cstr(alias, "canonical_id", json_str(rq->arena, json_get_str(group, "id")));
    json_set_cstr(group, "alias", alias);
    int r = alias_index(rq, GROUP, alias);
    if (r == 0)
        r = record_save(rq, GROUP, group);
    if (r == 0) {
        out_str(rq, "id", json_get_str(alias, "id"));
        out_str(rq, "canonical_id", json_get_str(group, "id"));
    }
    return r;
}

static int create(struct request *rq)
{
    struct json *group;
    int r = find_target(rq, &group);

    if (r < 0)
        return r;
    if (alias_of(group))
        return req_fail(rq, 400, "group already has an alias");
    return save_alias(rq, group,
                      alias_new(rq, json_get_str(group, "id"), req_str(rq, "mount_accessor"),
                                req_str(rq, "name")));
}

static int move_to(struct request *rq, struct json *holder, struct json **ret)
{
    int r = find_target(rq, ret);

    if (r == 0 && alias_of(*ret))
        return req_fail(rq, 400, "group already has an alias");
    json_set_cstr(holder, "alias", json_null(rq->arena));
    return r < 0 ? r : record_save(rq, GROUP, holder);
}

static int update(struct request *rq, struct json *holder)
{
    struct slice target = req_str(rq, "canonical_id");
    struct slice holder_id = json_get_str(holder, "id");
    struct json *alias = json_clone(rq->arena, alias_of(holder));
    struct json *group = holder;
    struct json *other;
    int r = record_by_alias(rq, GROUP, req_str(rq, "mount_accessor"), req_str(rq, "name"), &other);

    if (r == 0 && !slice_eq(json_get_str(other, "id"), holder_id))
        return req_fail(rq, 400,
                        "alias with combination of mount accessor and name already exists");
    if (r == 0 || r == -ENOENT)
        r = alias_forget(rq, GROUP, alias);
    if (r == 0 && target.n && !slice_eq(target, holder_id))
        r = move_to(rq, holder, &group);
    if (r < 0)
        return r;
    json_set_cstr(alias, "name", json_str(rq->arena, req_str(rq, "name")));
    json_set_cstr(alias, "mount_accessor", json_str(rq->arena, req_str(rq, "mount_accessor")));
    json_set_cstr(alias, "last_update_time",
                  json_str(rq->arena, time_rfc3339(rq->arena, rq->now_ns)));
    return save_alias(rq, group, alias);
}

static int write_alias(struct request *rq)
{
    struct json *holder;

    if (!req_str(rq, "name").n)
        return req_fail(rq, 400, "missing alias name");
    if (!req_str(rq, "mount_accessor").n)
        return req_fail(rq, 400, "missing mount_accessor");
    int r = check_accessor(rq, req_str(rq, "mount_accessor"));
    if (r == 0)
        r = find_holder(rq, &holder);
    if (r == -ENOENT)
        return create(rq);
    if (r < 0)
        return r;
    /* Only a request that names the alias by its id may take it away from its group. */
    struct slice target = req_str(rq, "canonical_id");
    if (!req_str(rq, "id").n && target.n && !slice_eq(target, json_get_str(holder, "id")))
        return req_fail(rq, 400, "combination of mount and group alias name is already in use");
    return alias_of(holder) ? update(rq, holder) : ERR_DATA_DAMAGED;
}

static int read_alias(struct request *rq)
{
    struct json *group;
    int r = record_by_alias_id(rq, GROUP, req_str(rq, "id"), &group);

    if (r < 0 || !alias_of(group))
        return r < 0 && r != -ENOENT ? r : REQ_NOTHING;
    rq->resp.data = alias_view(rq, alias_of(group));
    out_cstr(rq, "namespace_id", "root");
    return 0;
}

static int delete_alias(struct request *rq)
{
    struct json *group;
    int r = record_by_alias_id(rq, GROUP, req_str(rq, "id"), &group);

    if (r < 0 || !alias_of(group))
        return r < 0 && r != -ENOENT ? r : REQ_NOTHING;
    r = alias_forget(rq, GROUP, alias_of(group));
    json_set_cstr(group, "alias", json_null(rq->arena));
    return r < 0 ? r : record_save(rq, GROUP, group);
}

static int list(struct request *rq)
{
    return list_aliases(rq, GROUP);
}

static const struct field fields[] = {
    {"id", F_STR, NULL, "ID of the group alias. If set, updates the corresponding alias."},
    {"name", F_STR, NULL, "Alias of the group."},
    {"mount_accessor", F_STR, NULL, "Mount accessor to which this alias belongs."},
    {"canonical_id", F_STR, NULL, "ID of the group to which this is an alias."},
    {0},
};

const struct route group_alias_routes[] = {
    {"group-alias", .write = write_alias, .fields = fields, .help = "Create a new group alias."},
    {"group-alias/id/?", .list = list, .help = "List all the group alias IDs."},
    {"group-alias/id/:id", .read = read_alias, .write = write_alias, .del = delete_alias,
     .fields = fields, .help = "Update, read or delete a group alias using ID."},
    {0},
};
