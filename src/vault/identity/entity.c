/* entity: identity/entity, by id and by name. */
#include "vault/identity/internal.h"

static int find(struct request *rq, struct json **ret)
{
    struct slice id = req_str(rq, "id");
    const struct json *now;
    int r = record_load(rq, ENTITY, id, ret);

    if (r != -ENOENT)
        return r;
    /* An id that was merged into another still reads as that one. */
    r = entity_peek(rq, id, &now);
    return r < 0 ? r : record_load(rq, ENTITY, json_get_str(now, "id"), ret);
}

static int nothing_if_absent(int r)
{
    return r == -ENOENT ? REQ_NOTHING : r;
}

/*
 * Reading.
 */

static void show_groups(struct request *rq, const struct json *const *groups, size_t n,
                        size_t direct)
{
    struct json *lists[3];
    static const char *const names[] = {"direct_group_ids", "inherited_group_ids", "group_ids"};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        lists[i] = json_arr(rq->arena);
        json_set_cstr(out(rq), names[i], lists[i]);
    }
    for (size_t i = 0; i < n; i++) {
        struct slice id = json_get_str(groups[i], "id");
        json_add(lists[i >= direct], json_str(rq->arena, id));
        json_add(lists[2], json_str(rq->arena, id));
    }
}

int entity_answer(struct request *rq, const struct json *entity)
{
    static const char *const shown[] = {
        "id", "name", "metadata", "merged_entity_ids", "creation_time", "last_update_time"};
    const struct json *policies = json_get(entity, "policies");
    struct json *aliases = json_arr(rq->arena);
    const struct json **groups;
    size_t n, direct;
    int r = groups_of(rq, json_get_str(entity, "id"), &groups, &n, &direct);

    if (r < 0)
        return r;
    for (size_t i = 0; i < ARRAY_LEN(shown); i++)
        copy_member(rq, out(rq), entity, shown[i]);
    json_set_cstr(out(rq), "policies",
                  policies ? json_clone(rq->arena, policies) : json_arr(rq->arena));
    out_bool(rq, "disabled", json_get_bool(entity, "disabled", false));
    out_cstr(rq, "namespace_id", "root");
    json_each (alias, json_get(entity, "aliases"))
        json_add(aliases, alias_view(rq, alias));
    json_set_cstr(out(rq), "aliases", aliases);
    show_groups(rq, groups, n, direct);
    return 0;
}

static int read_by_id(struct request *rq)
{
    struct json *entity;
    int r = find(rq, &entity);

    return r < 0 ? nothing_if_absent(r) : entity_answer(rq, entity);
}

static int read_by_name(struct request *rq)
{
    struct json *entity;
    int r = record_by_name(rq, ENTITY, req_str(rq, "name"), &entity);

    return r < 0 ? nothing_if_absent(r) : entity_answer(rq, entity);
}

/*
 * Writing.
 */

/* The entity the request means: by id, else by name; *ret NULL: a new one. */
static int find_written(struct request *rq, struct json **ret)
{
    struct slice name = req_str(rq, "name");
    struct json *named = NULL;
    int r = 0;

    *ret = NULL;
    if (req_str(rq, "id").n) {
        r = find(rq, ret);
        if (r < 0)
            return r == -ENOENT ? req_fail(rq, 400, "entity not found from id") : r;
    }
    if (name.n)
        r = record_by_name(rq, ENTITY, name, &named);
    if (r < 0 && r != -ENOENT)
        return r;
    if (!*ret)
        *ret = named;
    else if (!named && name_is_in_path(rq))
        return req_fail(rq, 400, "the id is that of another entity; rename it at entity/id/ID");
    else if (named && !slice_eq(json_get_str(named, "id"), json_get_str(*ret, "id")))
        return req_fail(rq, 400, "entity name is already in use");
    return 0;
}

static int take_fields(struct request *rq, struct json *entity)
{
    struct slice name = req_str(rq, "name");
    int r = take_common(rq, entity);

    if (r == 0 && req_given(rq, "disabled"))
        json_set_cstr(entity, "disabled", json_bool(rq->arena, req_bool(rq, "disabled")));
    if (r == 0 && name.n && !slice_eq(name, json_get_str(entity, "name")))
        r = record_rename(rq, ENTITY, entity, name);
    return r;
}

static int write_entity(struct request *rq)
{
    struct json *entity;
    int r = find_written(rq, &entity);
    bool made = r == 0 && !entity;

    if (made)
        r = record_new(rq, ENTITY, &entity);
    if (r == 0)
        r = take_fields(rq, entity);
    if (r == 0)
        r = record_save(rq, ENTITY, entity);
    if (r < 0 || !made)
        return r;
    out_str(rq, "id", json_get_str(entity, "id"));
    out_str(rq, "name", json_get_str(entity, "name"));
    out_null(rq, "aliases");
    return 0;
}

/*
 * Deleting.
 */

int entity_remove(struct request *rq, const struct json *entity)
{
    struct slice id = json_get_str(entity, "id");
    int r = name_forget(rq, ENTITY, json_get_str(entity, "name"));

    json_each (alias, json_get(entity, "aliases"))
        if (r == 0)
            r = alias_forget(rq, ENTITY, alias);
    json_each (group, json_get(entity, "group_ids"))
        if (r == 0)
            r = untie(rq, GROUP, group->text, "member_entity_ids", id);
    return r < 0 ? r : record_delete(rq, ENTITY, id);
}

static int delete_by_id(struct request *rq)
{
    struct json *entity;
    int r = record_load(rq, ENTITY, req_str(rq, "id"), &entity);

    return r < 0 ? nothing_if_absent(r) : entity_remove(rq, entity);
}

static int delete_by_name(struct request *rq)
{
    struct json *entity;
    int r = record_by_name(rq, ENTITY, req_str(rq, "name"), &entity);

    return r < 0 ? nothing_if_absent(r) : entity_remove(rq, entity);
}

static int delete_batch(struct request *rq)
{
    struct json *entity;
    size_t n;
    struct slice *ids = req_list(rq, "entity_ids", &n);

    if (!n)
        return req_fail(rq, 400, "missing entity ids to delete");
    for (size_t i = 0; i < n; i++) {
        int r = record_load(rq, ENTITY, ids[i], &entity);
        if (r == 0)
            r = entity_remove(rq, entity);
        if (r < 0 && r != -ENOENT)
            return r;
    }
    return 0;
}

static int list_by_id(struct request *rq)
{
    return list_records(rq, ENTITY, false);
}

static int list_by_name(struct request *rq)
{
    return list_records(rq, ENTITY, true);
}

static const struct field fields[] = {
    {"id", F_STR, NULL, "ID of the entity. If set, updates the corresponding existing entity."},
    {"name", F_NAME, NULL, "Name of the entity."},
    {"metadata", F_KV, NULL, "Metadata to be associated with the entity."},
    {"policies", F_NAMES, NULL, "Policies to be tied to the entity."},
    {"disabled", F_BOOL, NULL, "If set true, tokens tied to this identity cannot be used."},
    {0},
};
static const struct field batch_fields[] = {
    {"entity_ids", F_LIST, NULL, "Entity IDs to delete."},
    {0},
};

const struct route entity_routes[] = {
    {"entity", .write = write_entity, .fields = fields, .help = "Create a new entity."},
    {"entity/batch-delete", .write = delete_batch, .fields = batch_fields,
     .help = "Delete all of the entities provided."},
    {"entity/id/?", .list = list_by_id, .help = "List all the entity IDs."},
    {"entity/id/:id", .read = read_by_id, .write = write_entity, .del = delete_by_id,
     .fields = fields, .help = "Update, read or delete an entity using entity ID."},
    {"entity/name/?", .list = list_by_name, .help = "List all the entity names."},
    {"entity/name/*name", .read = read_by_name, .write = write_entity, .del = delete_by_name,
     .fields = fields, .help = "Update, read or delete an entity using entity name."},
    {0},
};
