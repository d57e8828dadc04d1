/* kv_meta: what version 2 knows of a secret, as stored and as shown. */
#include "base/clock.h"
#include "base/utf8.h"
#include "vault/engine/kv.h"
#include "vault/token/token.h"

#define META_USUAL_BYTES 1000 /* Enough for the default number of versions. */

static struct slice meta_key(struct request *rq, struct slice path)
{
    return view_keyf(&rq->view, "meta/%.*s", (int)path.n, (const char *)path.p);
}

struct slice kv_value_key(struct request *rq, int64_t n, struct slice path)
{
    return view_keyf(&rq->view, "vers/%" PRId64 "/%.*s", n, (int)path.n, (const char *)path.p);
}

int kv_meta_load(struct request *rq, struct slice path, struct kv_meta *ret)
{
    struct json *t;
    int r = view_get_json(&rq->view, meta_key(rq, path), &t);
    size_t i = 0;

    *ret = (struct kv_meta){0};
    if (r < 0)
        return r;
    const struct json *versions = json_get(t, "versions");
    ret->current = json_get_i64(t, "current", 0);
    ret->oldest = json_get_i64(t, "oldest", 0);
    ret->max_versions = json_get_i64(t, "max_versions", 0);
    ret->cas_required = json_get_bool(t, "cas_required", false);
    ret->delete_after_s = json_get_i64(t, "delete_after", 0);
    ret->created_ns = (uint64_t)json_get_i64(t, "created", 0);
    ret->updated_ns = (uint64_t)json_get_i64(t, "updated", 0);
    ret->custom = json_get(t, "custom");
    ret->updated_by = json_get(t, "by");
    ret->nversions = versions ? versions->n : 0;
    /* Room for the one a write adds. */
    ret->versions = arena_alloc(rq->arena, (ret->nversions + 1) * sizeof *ret->versions);
    if (!ret->versions)
        return -ENOMEM;
    json_each (v, versions)
        ret->versions[i++] = (struct kv_version){
            .n = json_get_i64(v, "n", 0),
            .created_ns = (uint64_t)json_get_i64(v, "created", 0),
            .deletion_ns = (uint64_t)json_get_i64(v, "deletion", 0),
            .destroyed = json_get_bool(v, "destroyed", false),
            .created_by = json_get(v, "by"),
            .deleted_by = json_get(v, "deleted_by"),
        };
    return 0;
}

static void write_number(struct json_writer *w, const char *key, int64_t n)
{
    json_write_key(w, slice_str(key));
    json_write_i64(w, n);
}

static void write_if_any(struct json_writer *w, const char *key, const struct json *value)
{
    if (!value)
        return;
    json_write_key(w, slice_str(key));
    json_write_tree(w, value);
}

static void write_if_true(struct json_writer *w, const char *key, bool truth)
{
    write_if_any(w, key, truth ? &(struct json){.kind = JSON_BOOL, .truth = true} : NULL);
}

static void write_version(struct json_writer *w, const struct kv_version *v)
{
    json_write_object(w);
    write_number(w, "n", v->n);
    write_number(w, "created", (int64_t)v->created_ns);
    if (v->deletion_ns)
        write_number(w, "deletion", (int64_t)v->deletion_ns);
    write_if_true(w, "destroyed", v->destroyed);
    write_if_any(w, "by", v->created_by);
    write_if_any(w, "deleted_by", v->deleted_by);
    json_write_object_end(w);
}

/* Every write saves all versions again, so no tree is built for them. */
int kv_meta_save(struct request *rq, struct slice path, const struct kv_meta *m)
{
    cleanup_buf struct buf text = {.max = REQUEST_ARENA_BYTES};
    struct json_writer w;

    (void)buf_reserve(&text, META_USUAL_BYTES);
    json_write_init(&w, &text, 0);
    json_write_object(&w);
    write_number(&w, "current", m->current);
    write_number(&w, "oldest", m->oldest);
    write_number(&w, "created", (int64_t)m->created_ns);
    write_number(&w, "updated", (int64_t)m->updated_ns);
    if (m->max_versions)
        write_number(&w, "max_versions", m->max_versions);
    write_if_true(&w, "cas_required", m->cas_required);
    if (m->delete_after_s)
        write_number(&w, "delete_after", m->delete_after_s);
    write_if_any(&w, "by", m->updated_by);
    write_if_any(&w, "custom", m->custom);
    json_write_key(&w, SLICE_LIT("versions"));
    json_write_array(&w);
    for (size_t i = 0; i < m->nversions; i++)
        write_version(&w, &m->versions[i]);
    json_write_array_end(&w);
    json_write_object_end(&w);
    if (json_write_finish(&w) < 0 || arena_failed(rq->arena))
        return -ENOMEM;
    return view_put(&rq->view, meta_key(rq, path), buf_slice(&text));
}

struct kv_version *kv_meta_find(const struct kv_meta *m, int64_t n)
{
    if (!n)
        n = m->current;
    for (size_t i = m->nversions; i > 0; i--)
        if (m->versions[i - 1].n == n)
            return &m->versions[i - 1];
    return NULL;
}

int kv_meta_add(struct request *rq, struct slice path, struct kv_meta *m, struct kv_version v,
                int64_t keep)
{
    m->versions[m->nversions++] = v;
    m->current = v.n;
    while ((int64_t)m->nversions > keep) {
        int r = view_delete(&rq->view, kv_value_key(rq, m->versions[0].n, path));
        if (r < 0)
            return r;
        memmove(m->versions, m->versions + 1, --m->nversions * sizeof *m->versions);
        m->oldest = m->versions[0].n;
    }
    return 0;
}

bool kv_version_gone(const struct kv_version *v, uint64_t now_ns)
{
    return v->destroyed || (v->deletion_ns && v->deletion_ns <= now_ns);
}

struct json *kv_version_describe(struct request *rq, const struct kv_meta *m,
                                 const struct kv_version *v)
{
    struct arena *a = rq->arena;
    struct json *o = json_obj(a);

    json_set_cstr(o, "created_time", json_str(a, time_rfc3339(a, v->created_ns)));
    json_set_cstr(o, "custom_metadata", m->custom ? json_clone(a, m->custom) : json_null(a));
    json_set_cstr(o, "deletion_time", json_str(a, time_rfc3339(a, v->deletion_ns)));
    json_set_cstr(o, "destroyed", json_bool(a, v->destroyed));
    json_set_cstr(o, "version", json_i64(a, v->n));
    return o;
}

#define AUTHOR_NAME_MAX 256 /* bytes of a display name: it is stored with each version */

struct json *kv_author(struct request *rq, const char *operation)
{
    const struct token *t = rq->token;
    struct slice name = t ? t->display_name : SLICE_EMPTY;
    struct slice parts[] = {slice_str(operation),
                            slice_of(name.p, utf8_prefix_len(name, AUTHOR_NAME_MAX)),
                            t ? t->entity_id : SLICE_EMPTY};

    return json_strs(rq->arena, parts, parts[2].n ? 3 : 2);
}

struct json *kv_author_describe(struct arena *a, const struct json *author)
{
    if (!author || author->n < 2)
        return json_null(a);
    const struct json *operation = author->first, *name = operation->next, *entity = name->next;
    struct json *o = json_obj(a);
    json_set_cstr(o, "actor", json_str(a, name->text));
    /* An imported author without an entity has Vault's id of the client as a fourth item. */
    if (entity)
        json_set_cstr(o, "client_id", json_str(a, author->last->text));
    if (entity && entity->text.n)
        json_set_cstr(o, "entity_id", json_str(a, entity->text));
    json_set_cstr(o, "operation", json_str(a, operation->text));
    return o;
}

int kv_config_load(struct request *rq, struct kv_config *ret)
{
    const struct json *t = NULL;
    int r = memo_get_json(&rq->view, slice_str("config"), &t);

    if (r < 0 && r != -ENOENT)
        return r;
    *ret = (struct kv_config){.max_versions = json_get_i64(t, "max_versions", 0),
                              .delete_after_s = json_get_i64(t, "delete_version_after", 0),
                              .cas_required = json_get_bool(t, "cas_required", false)};
    return 0;
}

static bool afford(const struct json *target, const struct json *patch, uint64_t *left)
{
    uint64_t n = target && target->kind == JSON_OBJ ? target->n : 0;
    uint64_t cost = (n + patch->n) * patch->n;

    if (cost > *left)
        return false;
    *left -= cost;
    json_each (p, patch)
        if (p->kind == JSON_OBJ && !afford(n ? json_get_slice(target, p->key) : NULL, p, left))
            return false;
    return true;
}

bool kv_patch_affordable(const struct json *target, const struct json *patch)
{
    uint64_t left = KV_PATCH_COMPARISONS_MAX;

    return patch->kind != JSON_OBJ || afford(target, patch, &left);
}

struct json *kv_merge_patch(struct arena *a, const struct json *target, const struct json *patch)
{
    if (patch->kind != JSON_OBJ)
        return json_clone(a, patch);
    struct json *merged = target && target->kind == JSON_OBJ ? json_clone(a, target) : json_obj(a);
    json_each (p, patch) {
        if (p->kind == JSON_NULL)
            json_remove(merged, p->key);
        else
            json_set(merged, p->key, kv_merge_patch(a, json_get_slice(merged, p->key), p));
    }
    return merged;
}
