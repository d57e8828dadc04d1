/* merge: identity/entity/merge: several entities become one. */
#include "vault/identity/mfa_internal.h"

static bool is_kept(struct request *rq, struct slice alias_id)
{
    size_t n;
    struct slice *keep = req_list(rq, "conflicting_alias_ids_to_keep", &n);

    for (size_t i = 0; i < n; i++)
        if (slice_eq(keep[i], alias_id))
            return true;
    return false;
}

/* Two aliases of one mount: the caller says which stays. */
static int settle_conflict(struct request *rq, struct json *to, struct json *mine,
                           const struct json *theirs, bool *ret_take)
{
    struct slice my_id = json_get_str(mine, "id");
    struct slice their_id = json_get_str(theirs, "id");

    *ret_take = is_kept(rq, their_id);
    if (*ret_take == is_kept(rq, my_id))
        return req_fail(rq, 400,
                        "toEntity and at least one fromEntity have aliases with the same mount "
                        "accessor, repeat the merge request specifying exactly one alias of each "
                        "mount accessor in conflicting_alias_ids_to_keep: conflicting toEntity "
                        "alias ID: %.*s, conflicting fromEntity alias ID: %.*s",
                        (int)my_id.n, (const char *)my_id.p, (int)their_id.n,
                        (const char *)their_id.p);
    if (!*ret_take)
        return 0;
    alias_unlink(to, mine);
    return alias_forget(rq, ENTITY, mine);
}

static int take_alias(struct request *rq, struct json *to, const struct json *theirs)
{
    struct json *mine = alias_by_accessor(to, json_get_str(theirs, "mount_accessor"));
    bool take = true;
    int r = mine ? settle_conflict(rq, to, mine, theirs, &take) : 0;

    if (r < 0 || !take)
        return r;
    struct json *alias = json_clone(rq->arena, theirs);
    list_add(rq, alias, "merged_from_canonical_ids", json_get_str(theirs, "canonical_id"));
    json_set_cstr(alias, "canonical_id", json_str(rq->arena, json_get_str(to, "id")));
    json_add(list_of(rq, to, "aliases"), alias);
    return alias_index(rq, ENTITY, alias);
}

static int take_all(struct request *rq, struct json *to, const struct json *from)
{
    struct slice to_id = json_get_str(to, "id");
    int r = 0;

    json_each (alias, json_get(from, "aliases"))
        if (r == 0)
            r = take_alias(rq, to, alias);
    json_each (policy, json_get(from, "policies"))
        list_add(rq, to, "policies", policy->text);
    json_each (group, json_get(from, "group_ids")) {
        if (r < 0)
            break;
        list_add(rq, to, "group_ids", group->text);
        r = tie(rq, GROUP, group->text, "member_entity_ids", to_id);
    }
    json_each (id, json_get(from, "merged_entity_ids"))
        list_add(rq, to, "merged_entity_ids", id->text);
    list_add(rq, to, "merged_entity_ids", json_get_str(from, "id"));
    return r;
}

static int merge_one(struct request *rq, struct json *to, struct slice from_id)
{
    struct slice to_id = json_get_str(to, "id");
    struct json *from;

    if (slice_eq(from_id, to_id))
        return req_fail(rq, 400, "to_entity_id should not be present in from_entity_ids");
    int r = record_load(rq, ENTITY, from_id, &from);
    if (r == -ENOENT)
        return req_fail(rq, 400, "entity id to merge from is invalid");
    if (r == 0)
        r = mfa_totp_merge(rq, json_get_str(from, "id"), json_get_str(to, "id"),
                           req_bool(rq, "force"));
    /* Its indexes go first: those of the aliases taken over are written anew. */
    if (r == 0)
        r = entity_remove(rq, from);
    if (r == 0)
        r = take_all(rq, to, from);
    return r < 0 ? r : entity_forward(rq, from_id, to_id);
}

static int merge(struct request *rq)
{
    struct slice to_id = req_str(rq, "to_entity_id");
    struct json *to;
    size_t n;
    struct slice *from = req_list(rq, "from_entity_ids", &n);

    if (!to_id.n)
        return req_fail(rq, 400, "missing entity id to merge to");
    if (!n)
        return req_fail(rq, 400, "missing entity ids to merge from");
    int r = record_load(rq, ENTITY, to_id, &to);
    if (r == -ENOENT)
        return req_fail(rq, 400, "entity id to merge to is invalid");
    for (size_t i = 0; i < n && r == 0; i++)
        r = merge_one(rq, to, from[i]);
    return r < 0 ? r : record_save(rq, ENTITY, to);
}

static const struct field fields[] = {
    {"from_entity_ids", F_LIST, NULL, "Entity IDs which need to get merged."},
    {"to_entity_id", F_STR, NULL,
     "Entity ID into which all the other entities need to get merged."},
    {"conflicting_alias_ids_to_keep", F_LIST, NULL, "Which of two aliases of one mount stay."},
    {"force", F_BOOL, NULL,
     "Where both have a secret for an MFA method, keep that of to_entity_id."},
    {0},
};

const struct route merge_routes[] = {
    {"entity/merge/?", .write = merge, .fields = fields, .help = "Merge two or more entities."},
    {0},
};
