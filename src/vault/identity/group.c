/* group: identity/group, by id and by name. */
#include "base/map.h"
#include "vault/identity/internal.h"

static int nothing_if_absent(int r)
{
    return r == -ENOENT ? REQ_NOTHING : r;
}

/*
 * Reading.
 */

int group_answer(struct request *rq, const struct json *group)
{
    static const char *const shown[] = {"id",
                                        "name",
                                        "policies",
                                        "member_entity_ids",
                                        "member_group_ids",
                                        "parent_group_ids",
                                        "metadata",
                                        "creation_time",
                                        "last_update_time",
                                        "type"};
    const struct json *alias = json_get(group, "alias");

    for (size_t i = 0; i < ARRAY_LEN(shown); i++)
        copy_member(rq, out(rq), group, shown[i]);
    out_i64(rq, "modify_index", json_get_i64(group, "modify_index", 1));
    out_cstr(rq, "namespace_id", "root");
    json_set_cstr(out(rq), "alias",
                  alias && alias->kind == JSON_OBJ ? alias_view(rq, alias) : json_obj(rq->arena));
    return 0;
}

static int read_by_id(struct request *rq)
{
    struct json *group;
    int r = record_load(rq, GROUP, req_str(rq, "id"), &group);

    return r < 0 ? nothing_if_absent(r) : group_answer(rq, group);
}

static int read_by_name(struct request *rq)
{
    struct json *group;
    int r = record_by_name(rq, GROUP, req_str(rq, "name"), &group);

    return r < 0 ? nothing_if_absent(r) : group_answer(rq, group);
}

/*
 * Members.
 */

/* Whether id is the group or stands above it; breadth first, in order. */
static int is_above(struct request *rq, const struct json *group, struct slice id, bool *ret)
{
    struct json *seen = json_arr(rq->arena);
    const struct json *record;

    json_add(seen, json_str(rq->arena, json_get_str(group, "id")));
    json_each (parent, json_get(group, "parent_group_ids"))
        json_add(seen, json_str(rq->arena, parent->text));
    *ret = list_has(seen, id);
    for (struct json *it = seen && seen->first ? seen->first->next : NULL; it && !*ret;
         it = it->next) {
        int r = group_peek(rq, it->text, &record);
        if (r == -ENOENT)
            continue;
        if (r < 0)
            return r;
        json_each (parent, json_get(record, "parent_group_ids"))
            if (!list_has(seen, parent->text))
                json_add(seen, json_str(rq->arena, parent->text));
        *ret = list_has(seen, id);
    }
    return 0;
}

static int check_member(struct request *rq, enum owner kind, const struct json *group,
                        struct slice id)
{
    bool above = false;
    int r = record_exists(rq, kind, id);

    if (r == -ENOENT)
        return req_fail(rq, 400, "invalid %s ID \"%.*s\"",
                        kind == ENTITY ? "entity" : "member group", (int)id.n, (const char *)id.p);
    if (r == 0 && kind == GROUP)
        r = is_above(rq, group, id, &above);
    if (r == 0 && above)
        return req_fail(rq, 400, "cyclic relationship detected for group ID \"%.*s\"", (int)id.n,
                        (const char *)id.p);
    return r;
}

/* What ties a kind of member to its group: the list in the group, the list in the member. */
static const struct {
    const char *list, *back;
} members[] = {
    [ENTITY] = {"member_entity_ids", "group_ids"},
    [GROUP] = {"member_group_ids", "parent_group_ids"},
};

/* Only the records of those who come or go are touched. */
static int set_members(struct request *rq, enum owner kind, struct json *group)
{
    struct slice group_id = json_get_str(group, "id");
    struct json *wanted = json_arr(rq->arena);
    size_t n;
    struct slice *sent = req_list(rq, members[kind].list, &n);
    struct map before, after; /* they come to hold only ids of our own making */
    int r = 0;

    map_init(&before, (uint64_t[2]){0});
    map_init(&after, (uint64_t[2]){0});
    json_each (old, json_get(group, members[kind].list))
        map_put(&before, old->text, old);
    for (size_t i = 0; i < n && r == 0; i++) {
        if (!sent[i].n || map_put(&after, sent[i], &sent[i]))
            continue;
        json_add(wanted, json_str(rq->arena, sent[i]));
        if (map_get(&before, sent[i]))
            continue;
        r = check_member(rq, kind, group, sent[i]);
        if (r == 0)
            r = tie(rq, kind, sent[i], members[kind].back, group_id);
    }
    json_each (old, json_get(group, members[kind].list))
        if (r == 0 && !map_get(&after, old->text))
            r = untie(rq, kind, old->text, members[kind].back, group_id);
    map_deinit(&before);
    map_deinit(&after);
    json_set_cstr(group, members[kind].list, wanted);
    return r;
}

static int take_members(struct request *rq, struct json *group)
{
    bool external = slice_eq_str(json_get_str(group, "type"), "external");
    int r = 0;

    if (external && req_given(rq, "member_entity_ids"))
        return req_fail(rq, 400, "member entities can't be set manually for external groups");
    if (external && req_given(rq, "member_group_ids"))
        return req_fail(rq, 400, "member groups can't be set for external groups");
    if (req_given(rq, "member_entity_ids"))
        r = set_members(rq, ENTITY, group);
    if (r == 0 && req_given(rq, "member_group_ids"))
        r = set_members(rq, GROUP, group);
    return r;
}

/*
 * Writing.
 */

static int take_type(struct request *rq, struct json *group)
{
    struct slice type = req_str(rq, "type");
    struct slice had = json_get_str(group, "type");

    if (req_given(rq, "type") && had.n && !slice_eq(type, had))
        return req_fail(rq, 400, "group type cannot be changed");
    if (had.n)
        return 0;
    if (!type.n)
        type = slice_str("internal");
    if (!slice_eq_str(type, "internal") && !slice_eq_str(type, "external"))
        return req_fail(rq, 400, "invalid group type \"%.*s\"", (int)type.n, (const char *)type.p);
    json_set_cstr(group, "type", json_str(rq->arena, type));
    return 0;
}

static int take_name(struct request *rq, struct json *group)
{
    struct slice name = req_str(rq, "name");
    struct json *other;

    if (!name.n || slice_eq(name, json_get_str(group, "name")))
        return 0;
    int r = record_by_name(rq, GROUP, name, &other);
    if (r == 0 && !slice_eq(json_get_str(other, "id"), json_get_str(group, "id")))
        return req_fail(rq, 400, "group name is already in use");
    return r == 0 || r == -ENOENT ? record_rename(rq, GROUP, group, name) : r;
}

static int take_fields(struct request *rq, struct json *group)
{
    int r = take_common(rq, group);

    if (r == 0)
        r = take_type(rq, group);
    if (r == 0)
        r = take_name(rq, group);
    if (r == 0)
        r = take_members(rq, group);
    json_set_cstr(group, "modify_index",
                  json_i64(rq->arena, json_get_i64(group, "modify_index", 0) + 1));
    return r;
}

/* By id, else by name; *ret NULL: a new one. */
static int find_written(struct request *rq, struct json **ret)
{
    struct slice id = req_str(rq, "id");
    struct slice name = req_str(rq, "name");
    int r = -ENOENT;

    *ret = NULL;
    if (id.n && !name_is_in_path(rq)) {
        r = record_load(rq, GROUP, id, ret);
        return r == -ENOENT ? req_fail(rq, 400, "invalid group ID") : r;
    }
    if (name.n)
        r = record_by_name(rq, GROUP, name, ret);
    return r == -ENOENT ? 0 : r;
}

static int write_group(struct request *rq)
{
    struct json *group;
    int r = find_written(rq, &group);
    bool made = r == 0 && !group;

    if (made)
        r = record_new(rq, GROUP, &group);
    if (r == 0)
        r = take_fields(rq, group);
    if (r == 0)
        r = record_save(rq, GROUP, group);
    if (r < 0 || !made)
        return r;
    out_str(rq, "id", json_get_str(group, "id"));
    out_str(rq, "name", json_get_str(group, "name"));
    return 0;
}

/*
 * Deleting.
 */

static int cut_ties(struct request *rq, const struct json *group)
{
    struct slice id = json_get_str(group, "id");
    int r = 0;

    for (size_t kind = 0; kind < ARRAY_LEN(members); kind++)
        json_each (member, json_get(group, members[kind].list))
            if (r == 0)
                r = untie(rq, (enum owner)kind, member->text, members[kind].back, id);
    json_each (parent, json_get(group, "parent_group_ids"))
        if (r == 0)
            r = untie(rq, GROUP, parent->text, "member_group_ids", id);
    return r;
}

static int remove_group(struct request *rq, const struct json *group)
{
    const struct json *alias = json_get(group, "alias");
    int r = cut_ties(rq, group);

    if (r == 0)
        r = name_forget(rq, GROUP, json_get_str(group, "name"));
    if (r == 0 && alias && alias->kind == JSON_OBJ)
        r = alias_forget(rq, GROUP, alias);
    return r < 0 ? r : record_delete(rq, GROUP, json_get_str(group, "id"));
}

static int delete_by_id(struct request *rq)
{
    struct json *group;
    int r = record_load(rq, GROUP, req_str(rq, "id"), &group);

    return r < 0 ? nothing_if_absent(r) : remove_group(rq, group);
}

static int delete_by_name(struct request *rq)
{
    struct json *group;
    int r = record_by_name(rq, GROUP, req_str(rq, "name"), &group);

    return r < 0 ? nothing_if_absent(r) : remove_group(rq, group);
}

static int list_by_id(struct request *rq)
{
    return list_records(rq, GROUP, false);
}

static int list_by_name(struct request *rq)
{
    return list_records(rq, GROUP, true);
}

static const struct field fields[] = {
    {"id", F_STR, NULL, "ID of the group. If set, updates the corresponding existing group."},
    {"type", F_STR, NULL, "Type of the group, 'internal' or 'external'. Defaults to 'internal'."},
    {"name", F_NAME, NULL, "Name of the group."},
    {"metadata", F_KV, NULL, "Metadata to be associated with the group."},
    {"policies", F_NAMES, NULL, "Policies to be tied to the group."},
    {"member_group_ids", F_LIST, NULL, "Group IDs to be assigned as group members."},
    {"member_entity_ids", F_LIST, NULL, "Entity IDs to be assigned as group members."},
    {0},
};

const struct route group_routes[] = {
    {"group", .write = write_group, .fields = fields, .help = "Create a new group."},
    {"group/id/?", .list = list_by_id, .help = "List all the group IDs."},
    {"group/id/:id", .read = read_by_id, .write = write_group, .del = delete_by_id,
     .fields = fields, .help = "Update, read or delete a group using its ID."},
    {"group/name/?", .list = list_by_name, .help = "List all the group names."},
    {"group/name/*name", .read = read_by_name, .write = write_group, .del = delete_by_name,
     .fields = fields, .help = "Update, read or delete a group using its name."},
    {0},
};
