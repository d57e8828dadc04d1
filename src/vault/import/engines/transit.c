/* transit: imports the keys of a transit mount with all their versions, and its settings. */
#include "vault/engine/transit/transit_store.h"
#include "vault/engine/transit/transit_upstream.h"
#include "vault/import/engines/engines.h"
#include "vault/import/objects.h"

#define WRAPPING_KEY "import/wrapping-key"

static int import_key(struct import_record *record)
{
    struct request *rq = record->rq;
    struct json *policy, *archive = NULL, *tree;
    struct err e = {0};
    int r = import_json(record, &policy);

    if (r < 0)
        return r;
    r = import_get_json(record, import_key_below(record, "archive/"), &archive);
    if (r < 0 && r != -ENOENT)
        return r;
    r = transit_tree_from_upstream(rq->arena, policy, archive, &tree, &e);
    if (r < 0)
        return r == ERR_USAGE ? import_omit_record(record, "policy/", e.msg) : r;
    if (slice_eq_str(record->key, WRAPPING_KEY))
        return transit_wrapping_put(rq, json_get_str(json_get(tree, "versions")->last, "key"));
    json_set_cstr(tree, "name", json_str(rq->arena, record->key));
    return transit_tree_put(rq, tree);
}

static const struct member keys_members[] = {{"disable_upsert", MEMBER_BOOL}, {NULL}};
static const struct member cache_members[] = {{"size", MEMBER_INT}, {NULL}};

static const struct import_kind kinds[] = {
    {"policy/", .handler = import_key},
    {"archive/"},
    {"config/keys", keys_members, "config/keys"},
    {"config/cache", cache_members, "cache-config"},
    {NULL},
};

int import_transit(const struct import_mount *m)
{
    return import_objects(m, kinds, NULL);
}
