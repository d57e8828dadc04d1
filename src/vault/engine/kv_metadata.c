/* kv_metadata: what version 2 tells and keeps of secrets beside their values, and the mount's
 * settings. */
#include "base/clock.h"
#include "vault/core/page.h"
#include "vault/engine/kv.h"

static struct slice path_of(struct request *rq)
{
    return req_str(rq, "path");
}

static int metadata_exists(struct request *rq)
{
    struct kv_meta m;
    int r = kv_meta_load(rq, path_of(rq), &m);

    return r == -ENOENT ? 0 : r < 0 ? r : 1;
}

static struct json *versions_shown(struct request *rq, const struct kv_meta *m)
{
    struct arena *a = rq->arena;
    struct json *all = json_obj(a);

    for (size_t i = 0; i < m->nversions; i++) {
        const struct kv_version *v = &m->versions[i];
        struct json *o = json_obj(a);
        json_set_cstr(o, "created_time", json_str(a, time_rfc3339(a, v->created_ns)));
        json_set_cstr(o, "deletion_time", json_str(a, time_rfc3339(a, v->deletion_ns)));
        json_set_cstr(o, "destroyed", json_bool(a, v->destroyed));
        json_set_cstr(o, "created_by", kv_author_describe(a, v->created_by));
        json_set_cstr(o, "deleted_by", kv_author_describe(a, v->deleted_by));
        json_set(all, arena_fmt(a, "%" PRId64, v->n), o);
    }
    return all;
}

static int read_metadata(struct request *rq)
{
    struct kv_meta m;
    int r = kv_meta_load(rq, path_of(rq), &m);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    out_bool(rq, "cas_required", m.cas_required);
    out_str(rq, "created_time", time_rfc3339(rq->arena, m.created_ns));
    out_i64(rq, "current_version", m.current);
    json_set_cstr(out(rq), "custom_metadata",
                  m.custom ? json_clone(rq->arena, m.custom) : json_null(rq->arena));
    out_str(rq, "delete_version_after", duration_text(rq->arena, m.delete_after_s));
    json_set_cstr(out(rq), "last_updated_by", kv_author_describe(rq->arena, m.updated_by));
    out_i64(rq, "max_versions", m.max_versions);
    out_i64(rq, "oldest_version", m.oldest);
    out_str(rq, "updated_time", time_rfc3339(rq->arena, m.updated_ns));
    json_set_cstr(out(rq), "versions", versions_shown(rq, &m));
    return 0;
}

static int check_custom(struct request *rq, const struct json *custom)
{
    if (custom->n > KV_CUSTOM_KEYS_MAX)
        return req_fail(rq, 400,
                        "custom_metadata validation failed: payload must contain at most %d keys, "
                        "provided %zu",
                        KV_CUSTOM_KEYS_MAX, custom->n);
    json_each (m, custom) {
        if (!m->key.n || m->key.n > KV_CUSTOM_KEY_BYTES)
            return req_fail(rq, 400,
                            "custom_metadata validation failed: length of key is %zu, expected 1 "
                            "to %d",
                            m->key.n, KV_CUSTOM_KEY_BYTES);
        if (m->kind != JSON_STR || m->text.n > KV_CUSTOM_VALUE_BYTES)
            return req_fail(rq, 400,
                            "custom_metadata validation failed: expected strings of at most %d "
                            "bytes",
                            KV_CUSTOM_VALUE_BYTES);
    }
    return 0;
}

static int take_custom(struct request *rq, struct kv_meta *m, bool patch)
{
    const struct json *sent = json_get(rq->data, "custom_metadata");

    if (!sent)
        return 0;
    if (sent->kind == JSON_NULL) {
        m->custom = NULL;
        return 0;
    }
    sent = req_json(rq, "custom_metadata");
    m->custom = patch ? kv_merge_patch(rq->arena, m->custom, sent) : json_clone(rq->arena, sent);
    if (!m->custom)
        return -ENOMEM;
    json_each (v, m->custom) { /* Numbers and booleans become text, as in Vault. */
        if (v->kind == JSON_BOOL)
            v->text = slice_str(v->truth ? "1" : "0");
        if (v->kind == JSON_BOOL || v->kind == JSON_NUM)
            v->kind = JSON_STR;
    }
    int r = check_custom(rq, m->custom);
    if (!m->custom->n)
        m->custom = NULL;
    return r;
}

static int save_metadata(struct request *rq, struct kv_meta *m, bool patch)
{
    int64_t max = req_int(rq, "max_versions");

    if (max < 0 || max > KV_VERSIONS_MAX)
        return req_fail(rq, 400, "max_versions: expected 0 to %d", KV_VERSIONS_MAX);
    if (req_given(rq, "max_versions"))
        m->max_versions = max;
    if (req_given(rq, "cas_required"))
        m->cas_required = req_bool(rq, "cas_required");
    if (req_given(rq, "delete_version_after"))
        m->delete_after_s = MAX(req_seconds(rq, "delete_version_after"), (int64_t)0);
    int r = take_custom(rq, m, patch);
    if (r < 0)
        return r;
    if (!m->created_ns)
        m->created_ns = rq->now_ns;
    m->updated_ns = rq->now_ns;
    return kv_meta_save(rq, path_of(rq), m);
}

static int write_metadata(struct request *rq)
{
    struct kv_meta m;
    int r = kv_meta_load(rq, path_of(rq), &m);

    return r < 0 && r != -ENOENT ? r : save_metadata(rq, &m, false);
}

static int patch_metadata(struct request *rq)
{
    struct kv_meta m;
    int r = kv_meta_load(rq, path_of(rq), &m);

    if (r == -ENOENT) {
        rq->resp.status = 404;
        return 0;
    }
    return r < 0 ? r : save_metadata(rq, &m, true);
}

static int delete_metadata(struct request *rq)
{
    struct slice path = path_of(rq);
    struct kv_meta m;
    int r = kv_meta_load(rq, path, &m);

    for (size_t i = 0; r == 0 && i < m.nversions; i++)
        r = view_delete(&rq->view, kv_value_key(rq, m.versions[i].n, path));
    if (r == 0)
        r = view_delete(&rq->view,
                        view_keyf(&rq->view, "meta/%.*s", (int)path.n, (const char *)path.p));
    return r == -ENOENT ? 0 : r;
}

/* Returns whether the newest version is deleted, or an error. The metadata is read into an arena of
 * its own, because a directory may have more of it than the request's arena holds. */
static int is_deleted(const struct request *rq, struct slice dir, struct slice name)
{
    struct request reader = *rq;
    struct arena a;
    struct kv_meta m;

    arena_init(&a, REQUEST_ARENA_BYTES);
    reader.arena = reader.view.arena = &a;
    int r = kv_meta_load(&reader,
                         arena_fmt(&a, "%.*s%.*s", (int)dir.n, (const char *)dir.p, (int)name.n,
                                   (const char *)name.p),
                         &m);
    const struct kv_version *v = r < 0 ? NULL : kv_meta_find(&m, 0);
    if (v)
        r = v->deletion_ns && v->deletion_ns <= rq->now_ns;
    arena_reset_wipe(&a);
    arena_deinit(&a);
    return r;
}

/* Lists directories, and the secrets whose newest version is not deleted. */
static int list_undeleted(struct request *rq, struct slice path, struct slice dir)
{
    struct json *kept = json_arr(rq->arena), *keys = NULL;
    struct page page;
    int r = page_read(rq, &page);

    /* A page that is short means the end, so the names that are left out are made up for. */
    while (r >= 0 && (r = view_list(&rq->view, dir, page.after, page.limit, &keys)) == 0) {
        json_each (key, keys) {
            r = key->text.p[key->text.n - 1] == '/' ? 0 : is_deleted(rq, path, key->text);
            if (r < 0)
                return r;
            if (r == 0 && (!page.limit || kept->n < page.limit))
                json_add(kept, json_str(rq->arena, key->text));
            page.after = key->text;
        }
        if (!page.limit || keys->n < page.limit || kept->n == page.limit)
            return out_keys(rq, kept);
    }
    return r;
}

static int list_below(struct request *rq, struct slice path)
{
    struct slice dir = view_keyf(&rq->view, "meta/%.*s", SLICE_ARG(path));

    return req_bool(rq, "exclude_deleted") ? list_undeleted(rq, path, dir)
                                           : page_list(rq, &rq->view, dir);
}

static int list_root(struct request *rq)
{
    return list_below(rq, slice_str(""));
}

static int list_metadata(struct request *rq)
{
    return list_below(rq, path_of(rq));
}

/*
 * The mount's settings.
 */

static int read_config(struct request *rq)
{
    struct kv_config c;
    int r = kv_config_load(rq, &c);

    if (r < 0)
        return r;
    out_bool(rq, "cas_required", c.cas_required);
    out_str(rq, "delete_version_after", duration_text(rq->arena, c.delete_after_s));
    out_i64(rq, "max_versions", c.max_versions);
    return 0;
}

static int write_config(struct request *rq)
{
    struct kv_config c;
    struct json *o = json_obj(rq->arena);
    int r = kv_config_load(rq, &c);

    if (r < 0)
        return r;
    if (req_given(rq, "max_versions"))
        c.max_versions = req_int(rq, "max_versions");
    if (c.max_versions < 0 || c.max_versions > KV_VERSIONS_MAX)
        return req_fail(rq, 400, "max_versions: expected 0 to %d", KV_VERSIONS_MAX);
    if (req_given(rq, "cas_required"))
        c.cas_required = req_bool(rq, "cas_required");
    if (req_given(rq, "delete_version_after"))
        c.delete_after_s = MAX(req_seconds(rq, "delete_version_after"), (int64_t)-1);
    json_set_cstr(o, "max_versions", json_i64(rq->arena, c.max_versions));
    json_set_cstr(o, "cas_required", json_bool(rq->arena, c.cas_required));
    json_set_cstr(o, "delete_version_after", json_i64(rq->arena, c.delete_after_s));
    return view_put_json(&rq->view, slice_str("config"), o);
}

static const struct field metadata_fields[] = {
    {"max_versions", F_INT, "0", "Versions to keep; 0: the mount's"},
    {"cas_required", F_BOOL, NULL, "Writes must say which version they replace"},
    {"delete_version_after", F_SECONDS, NULL, "New versions are deleted after this"},
    {"custom_metadata", F_MAP, NULL, "Strings of the client's own"},
    {"exclude_deleted", F_BOOL, NULL, "A list leaves out secrets whose newest version is deleted"},
    PAGE_FIELDS,
    {NULL, F_END, NULL, NULL}};

const struct route kv_metadata_routes[] = {
    {"metadata/?", .list = list_root, .fields = metadata_fields, .help = "Names at the root"},
    {"metadata/*path", .read = read_metadata, .list = list_metadata, .write = write_metadata,
     .patch = patch_metadata, .del = delete_metadata, .exists = metadata_exists,
     .fields = metadata_fields, .help = "What is known of a secret"},
    {"config", .read = read_config, .write = write_config, .fields = metadata_fields,
     .help = "Settings of all secrets of the mount"},
    {NULL}};
