/* alias: identity/entity-alias, and its older names alias and persona. */
#include "vault/identity/internal.h"

#define CUSTOM_METADATA_MAX   64 /* pairs; upstream's bounds */
#define CUSTOM_METADATA_KEY   128
#define CUSTOM_METADATA_VALUE 512

static struct slice canonical_id(struct request *rq)
{
    struct slice id = req_str(rq, "canonical_id");

    return id.n ? id : req_str(rq, "entity_id");
}

int identity_check_custom_metadata(struct request *rq, const struct json *m)
{
    if (m && m->n > CUSTOM_METADATA_MAX)
        return req_fail(rq, 400, "custom_metadata must contain at most %d keys, provided %zu",
                        CUSTOM_METADATA_MAX, m->n);
    json_each (pair, m) {
        if (!pair->key.n || pair->key.n > CUSTOM_METADATA_KEY)
            return req_fail(rq, 400, "the length of a custom_metadata key must be 1 to %d",
                            CUSTOM_METADATA_KEY);
        if (!pair->text.n || pair->text.n > CUSTOM_METADATA_VALUE)
            return req_fail(rq, 400, "the length of a custom_metadata value must be 1 to %d",
                            CUSTOM_METADATA_VALUE);
    }
    return 0;
}

static void set_metadata(struct request *rq, struct json *alias)
{
    const struct json *sent = req_json(rq, "custom_metadata");

    if (req_given(rq, "custom_metadata") && sent)
        json_set_cstr(alias, "custom_metadata", json_clone(rq->arena, sent));
}

static void out_ids(struct request *rq, const struct json *alias)
{
    out_str(rq, "id", json_get_str(alias, "id"));
    out_str(rq, "canonical_id", json_get_str(alias, "canonical_id"));
}

static int create(struct request *rq, struct slice accessor, struct slice name)
{
    struct slice owner = canonical_id(rq);
    struct json *entity;
    int r = owner.n ? record_load(rq, ENTITY, owner, &entity) : record_new(rq, ENTITY, &entity);

    if (r == -ENOENT)
        return req_fail(rq, 400, "invalid canonical ID");
    if (r < 0)
        return r;
    if (alias_by_accessor(entity, accessor))
        return req_fail(rq, 400, "Alias already exists for requested entity and mount accessor");
    struct json *alias = alias_new(rq, json_get_str(entity, "id"), accessor, name);
    set_metadata(rq, alias);
    json_add(list_of(rq, entity, "aliases"), alias);
    r = alias_index(rq, ENTITY, alias);
    if (r == 0)
        r = record_save(rq, ENTITY, entity);
    if (r == 0)
        out_ids(rq, alias);
    return r;
}

static int move(struct request *rq, struct json *from, struct json *alias, struct slice to_id)
{
    struct json *to;
    int r = record_load(rq, ENTITY, to_id, &to);

    if (r == -ENOENT)
        return req_fail(rq, 400, "given 'canonical_id' is not associated with an entity");
    if (r < 0)
        return r;
    if (alias_by_accessor(to, json_get_str(alias, "mount_accessor")))
        return req_fail(
            rq, 400,
            "Alias cannot be updated as the given entity already has an alias for this mount ");
    alias_unlink(from, alias);
    json_set_cstr(alias, "canonical_id", json_str(rq->arena, json_get_str(to, "id")));
    json_add(list_of(rq, to, "aliases"), alias);
    r = record_save(rq, ENTITY, from);
    return r < 0 ? r : record_save(rq, ENTITY, to);
}

/* Another name or mount: nobody else may have it. */
static int check_free(struct request *rq, const struct json *entity, const struct json *alias,
                      struct slice accessor, struct slice name)
{
    struct json *other;
    bool other_mount = !slice_eq(accessor, json_get_str(alias, "mount_accessor"));
    int r = check_accessor(rq, accessor);

    if (r < 0)
        return r;
    if (other_mount && alias_by_accessor(entity, accessor))
        return req_fail(rq, 400,
                        "Alias cannot be updated as the entity already has an alias for "
                        "the given 'mount_accessor' ");
    if (!other_mount && slice_eq(name, json_get_str(alias, "name")))
        return 0;
    r = record_by_alias(rq, ENTITY, accessor, name, &other);
    /* An imported alias finds itself under another case of its name. */
    if (r == 0 && !slice_eq(json_get_str(other, "id"), json_get_str(entity, "id")))
        return req_fail(rq, 400,
                        "alias with combination of mount accessor and name already exists");
    return r == -ENOENT ? 0 : r;
}

static int update(struct request *rq, struct json *entity, struct json *alias)
{
    struct slice accessor = req_str(rq, "mount_accessor");
    struct slice name = req_str(rq, "name");
    struct slice owner = canonical_id(rq);

    accessor = accessor.n ? accessor : json_get_str(alias, "mount_accessor");
    name = name.n ? name : json_get_str(alias, "name");
    int r = check_free(rq, entity, alias, accessor, name);
    if (r == 0)
        r = alias_forget(rq, ENTITY, alias);
    if (r < 0)
        return r;
    json_set_cstr(alias, "name", json_str(rq->arena, name));
    json_set_cstr(alias, "mount_accessor", json_str(rq->arena, accessor));
    json_set_cstr(alias, "last_update_time",
                  json_str(rq->arena, time_rfc3339(rq->arena, rq->now_ns)));
    set_metadata(rq, alias);
    if (owner.n && !slice_eq(owner, json_get_str(entity, "id")))
        r = move(rq, entity, alias, owner);
    else
        r = record_save(rq, ENTITY, entity);
    if (r == 0)
        r = alias_index(rq, ENTITY, alias);
    if (r == 0)
        out_ids(rq, alias);
    return r;
}

static int update_by_id(struct request *rq, struct slice id)
{
    struct json *entity;
    int r = record_by_alias_id(rq, ENTITY, id, &entity);
    struct json *alias = r == 0 ? alias_by_id(entity, id) : NULL;

    if (r == -ENOENT || (r == 0 && !alias))
        return req_fail(rq, 400, "invalid alias ID provided");
    return r < 0 ? r : update(rq, entity, alias);
}

static int write_alias(struct request *rq)
{
    struct slice id = req_str(rq, "id");
    struct slice accessor = req_str(rq, "mount_accessor");
    struct slice name = req_str(rq, "name");
    struct json *entity;
    int r = identity_check_custom_metadata(rq, req_json(rq, "custom_metadata"));

    if (r < 0)
        return r;
    if (id.n)
        return update_by_id(rq, id);
    if (!accessor.n || !name.n)
        return req_fail(rq, 400, "'id' or 'mount_accessor' and 'name' must be provided");
    r = check_accessor(rq, accessor);
    if (r < 0)
        return r;
    r = record_by_alias(rq, ENTITY, accessor, name, &entity);
    if (r == -ENOENT)
        return create(rq, accessor, name);
    struct json *alias = r == 0 ? alias_by_accessor(entity, accessor) : NULL;
    if (r < 0 || !alias)
        return r < 0 ? r : ERR_DATA_DAMAGED;
    return update(rq, entity, alias);
}

static int find(struct request *rq, struct json **ret_entity, struct json **ret_alias)
{
    struct slice id = req_str(rq, "id");
    int r = record_by_alias_id(rq, ENTITY, id, ret_entity);

    *ret_alias = r == 0 ? alias_by_id(*ret_entity, id) : NULL;
    return r == 0 && !*ret_alias ? -ENOENT : r;
}

static int read_alias(struct request *rq)
{
    struct json *entity;
    struct json *alias;
    int r = find(rq, &entity, &alias);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    rq->resp.data = alias_view(rq, alias);
    out_cstr(rq, "namespace_id", "root");
    return 0;
}

static int delete_alias(struct request *rq)
{
    struct json *entity;
    struct json *alias;
    int r = find(rq, &entity, &alias);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    r = alias_forget(rq, ENTITY, alias);
    alias_unlink(entity, alias);
    return r < 0 ? r : record_save(rq, ENTITY, entity);
}

static int list(struct request *rq)
{
    return list_aliases(rq, ENTITY);
}

static const struct field fields[] = {
    {"id", F_STR, NULL, "ID of the entity alias. If set, updates the corresponding alias."},
    {"entity_id", F_STR, NULL, "Entity ID to which this alias belongs; deprecated: canonical_id.",
     .newer = "canonical_id"},
    {"canonical_id", F_STR, NULL, "Entity ID to which this alias belongs."},
    {"mount_accessor", F_STR, NULL, "Accessor of the mount to which the alias belongs."},
    {"name", F_STR, NULL, "Name of the alias."},
    {"custom_metadata", F_KV, NULL, "User provided key-value pairs."},
    {"metadata", F_KV, NULL, "Accepted for the older names of this path; without effect."},
    {0},
};

#define ALIAS_ROUTES(name)                                                                         \
    {name, .write = write_alias, .fields = fields, .help = "Create a new alias."},                 \
        {name "/id/?", .list = list, .help = "List all the alias IDs."},                           \
        {name "/id/:id",      .read = read_alias, .write = write_alias,                            \
         .del = delete_alias, .fields = fields,   .help = "Update, read or delete an alias ID."}

const struct route alias_routes[] = {
    ALIAS_ROUTES("entity-alias"),
    ALIAS_ROUTES("alias"),
    ALIAS_ROUTES("persona"),
    {0},
};
