/* kv_data: values of version 2: data, subkeys, delete, undelete, destroy. */
#include "base/clock.h"
#include "vault/core/field.h"
#include "vault/engine/kv.h"

static struct slice path_of(struct request *rq)
{
    return req_str(rq, "path");
}

static int data_exists(struct request *rq)
{
    struct kv_meta m;
    int r = kv_meta_load(rq, path_of(rq), &m);

    if (r == 0)
        rq->existing = arena_dup(rq->arena, &m, sizeof m);
    return r == -ENOENT ? 0 : r < 0 ? r : m.current > 0;
}

/*
 * Reading.
 */

/* The version asked for. 0 with the value's text, or REQ_NOTHING: absent, or gone and said so. */
static int fetch(struct request *rq, struct kv_meta *m, struct kv_version **v, struct slice *text)
{
    int r = kv_meta_load(rq, path_of(rq), m);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    *v = kv_meta_find(m, req_int(rq, "version"));
    if (!*v)
        return REQ_NOTHING;
    json_set_cstr(out(rq), "metadata", kv_version_describe(rq, m, *v));
    if (kv_version_gone(*v, rq->now_ns))
        return REQ_NOTHING;
    r = view_get(&rq->view, kv_value_key(rq, (*v)->n, path_of(rq)), text);
    return r == -ENOENT ? ERR_DATA_DAMAGED : r;
}

static int read_data(struct request *rq)
{
    struct kv_meta m;
    struct kv_version *v;
    struct slice text;
    int r = fetch(rq, &m, &v, &text);

    if (r == REQ_NOTHING && rq->resp.data)
        out_null(rq, "data");
    if (r == 0)
        json_set_cstr(out(rq), "data", json_raw(rq->arena, text));
    return r;
}

/* The tree with its leaves taken out; below depth everything is a leaf. 0: no bound. */
static struct json *without_values(struct arena *a, const struct json *v, int64_t depth)
{
    if (v->kind != JSON_OBJ || !v->n || depth == 1)
        return json_null(a);
    struct json *o = json_obj(a);
    json_each (m, v) {
        struct json *leaf = without_values(a, m, depth ? depth - 1 : 0);
        if (leaf)
            leaf->key = m->key;
        json_add(o, leaf); /* json_set would look for each among all before it */
    }
    return o;
}

static int read_subkeys(struct request *rq)
{
    struct kv_meta m;
    struct kv_version *v;
    struct slice text;
    struct json *tree;
    int64_t depth = req_int(rq, "depth");
    int r = fetch(rq, &m, &v, &text);

    if (r == REQ_NOTHING && rq->resp.data)
        out_null(rq, "subkeys");
    if (r != 0)
        return r;
    r = json_parse_object(rq->arena, text, &tree, NULL);
    if (r == 0)
        json_set_cstr(out(rq), "subkeys",
                      without_values(rq->arena, tree, depth > 0 ? depth + 1 : 0));
    return r;
}

/*
 * Writing.
 */

static int check_cas(struct request *rq, const struct kv_meta *m, const struct kv_config *c)
{
    const struct json *cas = json_get(req_json(rq, "options"), "cas");
    int64_t want;

    if (!cas || cas->kind == JSON_NULL) {
        if (m->cas_required || c->cas_required)
            return req_fail(rq, 400, "check-and-set parameter required for this call");
        return 0;
    }
    if ((cas->kind != JSON_NUM || json_to_i64(cas, &want) < 0) &&
        (cas->kind != JSON_STR || field_i64(cas->text, &want) < 0))
        return req_fail(rq, 400, "error parsing check-and-set parameter");
    if (want != m->current)
        return req_fail(rq, 400, "check-and-set parameter did not match the current version");
    return 0;
}

/* The sooner of the secret's and the mount's, where both say something; 0: never. A negative time
 * of the mount turns deletion off for all its secrets. */
static int64_t delete_after(const struct kv_meta *m, const struct kv_config *c)
{
    if (c->delete_after_s < 0)
        return 0;
    if (m->delete_after_s && c->delete_after_s)
        return MIN(m->delete_after_s, c->delete_after_s);
    return m->delete_after_s ? m->delete_after_s : c->delete_after_s;
}

/* When a version that is written or brought back now is deleted; 0: never. */
static uint64_t deletion_time(const struct request *rq, const struct kv_meta *m,
                              const struct kv_config *c)
{
    int64_t after = delete_after(m, c);

    return after > 0 ? rq->now_ns + (uint64_t)after * NS_PER_S : 0;
}

static int64_t kept(const struct kv_meta *m, const struct kv_config *c)
{
    int64_t n = MAX(m->max_versions, c->max_versions);

    return n > 0 ? MIN(n, KV_VERSIONS_MAX) : KV_VERSIONS_DEFAULT;
}

static int add_version(struct request *rq, struct kv_meta *m, const struct kv_config *c,
                       const struct json *value)
{
    struct kv_version v = {
        .n = m->current + 1, .created_ns = rq->now_ns, .deletion_ns = deletion_time(rq, m, c)};
    struct slice path = path_of(rq);

    if (!m->created_ns)
        m->created_ns = rq->now_ns;
    m->updated_ns = rq->now_ns;
    m->updated_by = v.created_by = kv_author(rq, vault_op_name(rq->op));
    int r = view_put(&rq->view, kv_value_key(rq, v.n, path), json_text(rq->arena, value));
    if (r == 0)
        r = kv_meta_add(rq, path, m, v, kept(m, c));
    if (r == 0)
        r = kv_meta_save(rq, path, m);
    if (r < 0)
        return r;
    rq->resp.data = kv_version_describe(rq, m, &v);
    return 0;
}

static int load_for_write(struct request *rq, struct kv_meta *m, struct kv_config *c)
{
    int r = kv_config_load(rq, c);

    if (r == 0 && rq->existing)
        *m = *(struct kv_meta *)take_ptr(&rq->existing);
    else if (r == 0)
        r = kv_meta_load(rq, path_of(rq), m);
    if (r == -ENOENT) {
        m->versions = arena_alloc(rq->arena, sizeof *m->versions);
        r = m->versions ? 0 : -ENOMEM;
    }
    return r;
}

static int write_data(struct request *rq)
{
    const struct json *value = req_json(rq, "data");
    struct kv_meta m;
    struct kv_config c;

    if (!value)
        return req_fail(rq, 400, "no data provided");
    int r = load_for_write(rq, &m, &c);
    if (r == 0)
        r = check_cas(rq, &m, &c);
    return r == 0 ? add_version(rq, &m, &c, value) : r;
}

static int patch_data(struct request *rq)
{
    const struct json *patch = req_json(rq, "data");
    struct kv_meta m;
    struct kv_config c;
    struct slice text;
    struct json *old;

    if (!patch)
        return req_fail(rq, 400, "no data provided");
    int r = load_for_write(rq, &m, &c);
    if (r < 0)
        return r;
    const struct kv_version *v = kv_meta_find(&m, 0);
    if (!v || kv_version_gone(v, rq->now_ns)) {
        if (v) { /* Vault has the metadata at the top; older releases of ours had it as a read has.
                  */
            rq->resp.data = kv_version_describe(rq, &m, v);
            json_set_cstr(out(rq), "metadata", kv_version_describe(rq, &m, v));
            out_null(rq, "data");
        }
        rq->resp.status = 404;
        return 0;
    }
    r = check_cas(rq, &m, &c);
    if (r == 0)
        r = view_get(&rq->view, kv_value_key(rq, v->n, path_of(rq)), &text);
    if (r == 0)
        r = json_parse_object(rq->arena, text, &old, NULL);
    if (r == 0 && !kv_patch_affordable(old, patch))
        return req_fail(rq, 413, "the patch has too many members for a secret of this size");
    return r == 0 ? add_version(rq, &m, &c, kv_merge_patch(rq->arena, old, patch)) : r;
}

/*
 * Taking away and bringing back.
 */

static int delete_newest(struct request *rq)
{
    struct kv_meta m;
    int r = kv_meta_load(rq, path_of(rq), &m);

    if (r < 0)
        return r == -ENOENT ? 0 : r;
    struct kv_version *v = kv_meta_find(&m, 0);
    if (!v || kv_version_gone(v, rq->now_ns))
        return 0;
    v->deletion_ns = rq->now_ns;
    m.updated_ns = rq->now_ns;
    m.updated_by = v->deleted_by = kv_author(rq, vault_op_name(rq->op));
    return kv_meta_save(rq, path_of(rq), &m);
}

/* Changes a version. deletion_ns is the end that a version would get if it were written now. */
typedef void version_change(struct request *rq, struct kv_version *v, uint64_t deletion_ns);

static void soft_delete(struct request *rq, struct kv_version *v, uint64_t deletion_ns)
{
    if (kv_version_gone(v, rq->now_ns))
        return;
    v->deletion_ns = rq->now_ns;
    v->deleted_by = kv_author(rq, vault_op_name(rq->op));
}

static void bring_back(struct request *rq, struct kv_version *v, uint64_t deletion_ns)
{
    if (v->destroyed)
        return;
    v->deletion_ns = deletion_ns;
    v->deleted_by = NULL;
}

static void destroy(struct request *rq, struct kv_version *v, uint64_t deletion_ns)
{
    v->destroyed = true;
}

/* operation is what last_updated_by shows afterwards. NULL leaves that as it is. */
static int each_version(struct request *rq, const char *operation, version_change *change)
{
    struct kv_meta m;
    struct kv_config c;
    size_t n;
    struct slice *numbers = req_list(rq, "versions", &n);

    if (!n)
        return req_fail(rq, 400, "No version number provided");
    int r = kv_config_load(rq, &c);
    if (r == 0)
        r = kv_meta_load(rq, path_of(rq), &m);
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    if (operation)
        m.updated_by = kv_author(rq, operation);
    for (size_t i = 0; i < n; i++) {
        int64_t want;
        if (field_i64(numbers[i], &want) < 0 || want < 1)
            return req_fail(rq, 400, "versions: expected whole numbers above zero");
        struct kv_version *v = kv_meta_find(&m, want);
        if (!v)
            continue;
        change(rq, v, deletion_time(rq, &m, &c));
        if (v->destroyed)
            r = view_delete(&rq->view, kv_value_key(rq, v->n, path_of(rq)));
        if (r < 0)
            return r;
    }
    return kv_meta_save(rq, path_of(rq), &m);
}

static int delete_versions(struct request *rq)
{
    return each_version(rq, "update", soft_delete);
}

static int undelete_versions(struct request *rq)
{
    return each_version(rq, "undelete", bring_back);
}

static int destroy_versions(struct request *rq)
{
    return each_version(rq, NULL, destroy);
}

static const struct field data_fields[] = {
    {"data", F_MAP, NULL, "The secret: an object"},
    {"options", F_MAP, NULL, "cas: the version that must be the newest, 0 for none"},
    {"version", F_INT, "0", "Which version to read; 0: the newest"},
    {NULL, F_END, NULL, NULL}};
static const struct field subkeys_fields[] = {
    {"version", F_INT, "0", "Which version; 0: the newest"},
    {"depth", F_INT, "0", "How deep to go; 0: all the way"},
    {NULL, F_END, NULL, NULL}};
static const struct field versions_fields[] = {{"versions", F_LIST, NULL, "Version numbers"},
                                               {NULL, F_END, NULL, NULL}};

const struct route kv_data_routes[] = {
    {"data/*path", .read = read_data, .write = write_data, .patch = patch_data,
     .del = delete_newest, .exists = data_exists, .fields = data_fields,
     .help = "Reads, writes, patches and deletes a secret"},
    {"subkeys/*path", .read = read_subkeys, .fields = subkeys_fields,
     .help = "The names within a secret, without values"},
    {"delete/*path", .write = delete_versions, .fields = versions_fields,
     .help = "Marks versions as deleted"},
    {"undelete/*path", .write = undelete_versions, .fields = versions_fields,
     .help = "Brings deleted versions back"},
    {"destroy/*path", .write = destroy_versions, .fields = versions_fields,
     .help = "Removes versions for good"},
    {NULL}};
