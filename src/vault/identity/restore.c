#include "vault/identity/restore.h"

#include "vault/identity/internal.h"

static int restore_alias(struct request *rq, enum owner kind, const struct json *record,
                         struct json *alias, bool any_case)
{
    json_set_cstr(alias, "canonical_id", json_str(rq->arena, json_get_str(record, "id")));
    if (any_case)
        json_set_cstr(alias, "any_case", json_bool(rq->arena, true));
    return alias_index(rq, kind, alias);
}

int identity_restore_entity(struct request *rq, struct json *entity, bool any_case)
{
    int r = 0;

    json_each (alias, json_get(entity, "aliases"))
        if (r == 0)
            r = restore_alias(rq, ENTITY, entity, alias, any_case);
    json_each (merged, json_get(entity, "merged_entity_ids"))
        if (r == 0 && identity_id_valid(merged->text))
            r = entity_forward(rq, merged->text, json_get_str(entity, "id"));
    return r < 0 ? r : record_restore(rq, ENTITY, entity);
}

int identity_restore_group(struct request *rq, struct json *group, bool any_case)
{
    struct json *alias = json_get(group, "alias");
    int r = alias ? restore_alias(rq, GROUP, group, alias, any_case) : 0;

    return r < 0 ? r : record_restore(rq, GROUP, group);
}
