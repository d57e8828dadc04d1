/* common: what the handlers of entities and groups share. */
#include "vault/core/field.h"
#include "vault/core/names.h"
#include "vault/identity/internal.h"

void copy_member(struct request *rq, struct json *to, const struct json *record, const char *name)
{
    const struct json *v = json_get(record, name);

    json_set_cstr(to, name, v ? json_clone(rq->arena, v) : json_null(rq->arena));
}

static const struct mount *mount_of(struct request *rq, struct slice accessor)
{
    const struct mounts *mounts;

    return mounts_get(&rq->root, &mounts) == 0 ? mounts_by_accessor(mounts, accessor) : NULL;
}

int check_accessor(struct request *rq, struct slice accessor)
{
    if (mount_of(rq, accessor))
        return 0;
    return req_fail(rq, 400, "invalid mount accessor \"%.*s\"", (int)accessor.n,
                    (const char *)accessor.p);
}

static void add_mount(struct request *rq, struct json *view, struct slice accessor)
{
    const struct mount *m = mount_of(rq, accessor);

    if (!m)
        return;
    json_set_cstr(view, "mount_path", json_str(rq->arena, m->path));
    json_set_cstr(view, "mount_type", json_str(rq->arena, m->type));
}

struct json *alias_view(struct request *rq, const struct json *alias)
{
    static const char *const shown[] = {"id",
                                        "canonical_id",
                                        "mount_accessor",
                                        "metadata",
                                        "name",
                                        "creation_time",
                                        "last_update_time",
                                        "merged_from_canonical_ids",
                                        "custom_metadata"};
    struct json *view = json_obj(rq->arena);

    for (size_t i = 0; i < ARRAY_LEN(shown); i++)
        copy_member(rq, view, alias, shown[i]);
    json_set_cstr(view, "local", json_bool(rq->arena, json_get_bool(alias, "local", false)));
    add_mount(rq, view, json_get_str(alias, "mount_accessor"));
    return view;
}

static int by_name(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

/* Gives each of the sorted names in lower case the first spelling that the request has for it.
 * The field stays an F_NAMES, so that a policy's rules for parameters ignore the case. */
static int spell_as_sent(struct request *rq, struct names *lower)
{
    struct json *sent = json_get(rq->data, "policies");
    struct field_value got;
    const char *why;

    if (!sent || !lower->n || field_convert(rq->arena, F_LIST, sent, &got, &why) < 0)
        return 0;
    struct slice *spelled = arena_dup(rq->arena, lower->v, lower->n * sizeof *lower->v);
    if (!spelled)
        return -ENOMEM;
    for (size_t i = got.n; i-- > 0;) {
        const struct slice name = got.list[i];
        const struct slice key = arena_lower(rq->arena, name);
        const struct slice *at = bsearch(&key, lower->v, lower->n, sizeof key, by_name);
        if (at)
            spelled[at - lower->v] = name;
    }
    *lower = (struct names){spelled, names_sort(spelled, lower->n)};
    return 0;
}

/* Stores each name once, sorted, and as it was spelled. They apply in lower case. */
static int take_policies(struct request *rq, struct json *record)
{
    struct names sent;

    sent.v = req_list(rq, "policies", &sent.n);
    sent.n = sent.n ? names_sort(sent.v, sent.n) : 0;
    if (names_has(sent, slice_str("root")))
        return req_fail(rq, 400, "policies cannot contain root");
    int r = spell_as_sent(rq, &sent);
    if (r < 0)
        return r;
    json_set_cstr(record, "policies", json_strs(rq->arena, sent.v, sent.n));
    return 0;
}

int take_common(struct request *rq, struct json *record)
{
    int r = req_given(rq, "policies") ? take_policies(rq, record) : 0;

    if (r < 0)
        return r;
    if (req_given(rq, "metadata")) {
        const struct json *sent = req_json(rq, "metadata");
        json_set_cstr(record, "metadata",
                      sent ? json_clone(rq->arena, sent) : json_null(rq->arena));
    }
    return 0;
}

/*
 * Lists.
 */

static struct json *alias_info(struct request *rq, const struct json *alias)
{
    struct json *info = json_obj(rq->arena);

    copy_member(rq, info, alias, "id");
    copy_member(rq, info, alias, "name");
    copy_member(rq, info, alias, "mount_accessor");
    add_mount(rq, info, json_get_str(alias, "mount_accessor"));
    return info;
}

struct listing {
    enum owner kind;
    bool by_name;
    struct json *keys, *info;
};

static struct json *entity_info(struct request *rq, const struct json *record)
{
    struct json *info = json_obj(rq->arena);
    const struct json *aliases = json_get(record, "aliases");

    copy_member(rq, info, record, "name");
    if (!aliases || !aliases->n)
        return info;
    struct json *list = json_arr(rq->arena);
    json_each (alias, aliases)
        json_add(list, alias_info(rq, alias));
    json_set_cstr(info, "aliases", list);
    return info;
}

static struct json *group_info(struct request *rq, const struct json *record)
{
    struct json *info = json_obj(rq->arena);
    const struct json *members = json_get(record, "member_entity_ids");
    const struct json *parents = json_get(record, "parent_group_ids");
    const struct json *alias = json_get(record, "alias");

    copy_member(rq, info, record, "name");
    json_set_cstr(info, "num_member_entities",
                  json_i64(rq->arena, members ? (int64_t)members->n : 0));
    json_set_cstr(info, "num_parent_groups",
                  json_i64(rq->arena, parents ? (int64_t)parents->n : 0));
    if (alias && alias->kind == JSON_OBJ)
        json_set_cstr(info, "alias", alias_info(rq, alias));
    return info;
}

static int list_one(struct request *rq, void *ctx, struct json *record)
{
    struct listing *l = ctx;
    struct slice id = json_get_str(record, "id");
    struct slice key = l->by_name ? json_get_str(record, "name") : id;
    struct json *info = l->kind == ENTITY ? entity_info(rq, record) : group_info(rq, record);

    json_add(l->keys, json_str(rq->arena, key));
    /* Ids are different: no need to look for an older member of that name. */
    if (info) {
        info->key = id;
        json_add(l->info, info);
    }
    return arena_failed(rq->arena) ? -ENOMEM : 0;
}

static int out_listing(struct request *rq, const struct listing *l)
{
    int r = out_keys(rq, l->keys);

    if (r == 0)
        json_set_cstr(out(rq), "key_info", l->info);
    return r;
}

int list_records(struct request *rq, enum owner kind, bool by_name)
{
    struct listing l = {kind, by_name, json_arr(rq->arena), json_obj(rq->arena)};
    int r = record_each(rq, kind, list_one, &l);

    return r < 0 ? r : out_listing(rq, &l);
}

static void list_alias(struct request *rq, struct listing *l, const struct json *alias)
{
    struct json *info = alias_info(rq, alias);

    copy_member(rq, info, alias, "canonical_id");
    copy_member(rq, info, alias, "custom_metadata");
    json_set_cstr(info, "local", json_bool(rq->arena, json_get_bool(alias, "local", false)));
    json_add(l->keys, json_str(rq->arena, json_get_str(alias, "id")));
    if (info) {
        info->key = json_get_str(alias, "id");
        json_add(l->info, info);
    }
}

static int list_aliases_of(struct request *rq, void *ctx, struct json *record)
{
    const struct json *one = json_get(record, "alias");

    json_each (alias, json_get(record, "aliases"))
        list_alias(rq, ctx, alias);
    if (one && one->kind == JSON_OBJ)
        list_alias(rq, ctx, one);
    return arena_failed(rq->arena) ? -ENOMEM : 0;
}

int list_aliases(struct request *rq, enum owner kind)
{
    struct listing l = {kind, false, json_arr(rq->arena), json_obj(rq->arena)};
    int r = record_each(rq, kind, list_aliases_of, &l);

    return r < 0 ? r : out_listing(rq, &l);
}
