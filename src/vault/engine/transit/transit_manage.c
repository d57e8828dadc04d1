/* Keys made, read, configured, rotated, trimmed, deleted. */
#include "base/clock.h"
#include "vault/engine/transit/transit_handlers.h"
#include "vault/engine/transit/transit_store.h"

#define CACHE_SIZE_MIN 10 /* upstream's bound; ours is memo's and needs none */

int transit_keys_list(struct request *rq)
{
    struct json *keys;
    int r = view_list(&rq->view, SLICE_LIT("policy/"), SLICE_EMPTY, 0, &keys);

    return r < 0 ? r : out_keys(rq, keys);
}

int transit_key_exists(struct request *rq)
{
    const struct transit_key *k;
    int r = transit_get(rq, req_str(rq, "name"), &k);

    return r == -ENOENT ? 0 : r < 0 ? r : 1;
}

int transit_key_read(struct request *rq)
{
    const struct transit_key *k;
    struct slice context;
    int r = transit_field_base64(rq, "context", &context);

    if (r < 0)
        return r;
    r = transit_get(rq, req_str(rq, "name"), &k);
    if (r == -ENOENT)
        return REQ_NOTHING;
    return r < 0 ? r : transit_info(rq, k, context);
}

static int read_spec(struct request *rq, struct transit_spec *ret)
{
    struct err e = {0};
    int r;

    *ret = (struct transit_spec){
        .type = transit_type_find(req_str(rq, "type")),
        .name = req_str(rq, "name"),
        .derived = req_bool(rq, "derived"),
        .convergent = req_bool(rq, "convergent_encryption"),
        .exportable = req_bool(rq, "exportable"),
        .allow_plaintext_backup = req_bool(rq, "allow_plaintext_backup"),
        .auto_rotate_s = req_seconds(rq, "auto_rotate_period"),
        .key_size = req_int(rq, "key_size"),
    };
    if (!ret->type)
        return req_fail(rq, 400, "unknown key type %s", req_cstr(rq, "type"));
    r = transit_spec_check(ret, &e);
    return r < 0 ? transit_fail(rq, r, &e) : 0;
}

int transit_key_write(struct request *rq)
{
    const struct transit_key *k;
    struct transit_spec spec;
    int r = read_spec(rq, &spec);

    if (r < 0)
        return r;
    r = transit_get(rq, spec.name, &k);
    if (r == 0)
        req_warn(rq, "key %s already existed", k->name);
    if (r == -ENOENT) {
        r = transit_create(rq, &spec);
        if (r == 0)
            r = transit_get(rq, spec.name, &k);
    }
    return r < 0 ? r : transit_info(rq, k, SLICE_EMPTY);
}

int transit_key_del(struct request *rq)
{
    struct slice name = req_str(rq, "name");
    const struct transit_key *k;
    int r = transit_get(rq, name, &k);

    if (r == -ENOENT)
        return req_fail(rq, 400, "error deleting policy %s: could not delete key; not found",
                        req_cstr(rq, "name"));
    if (r < 0)
        return r;
    if (!k->deletion_allowed)
        return req_fail(rq, 400, "error deleting policy %s: deletion is not allowed for this key",
                        k->name);
    return transit_delete(rq, name);
}

static void set_i64(struct request *rq, struct json *tree, const char *name, int64_t v)
{
    json_set_cstr(tree, name, json_i64(rq->arena, v));
}

static int config_minimum(struct request *rq, struct json *tree, const char *field,
                          const char *what)
{
    int64_t v = req_int(rq, field), latest = json_get_i64(tree, "latest_version", 0);

    if (!req_given(rq, field))
        return 0;
    if (v < 0)
        return req_fail(rq, 400, "min %s version cannot be negative", what);
    if (v > latest)
        return req_fail(rq, 400,
                        "cannot set min %s version of %" PRId64 ", latest key version is %" PRId64,
                        what, v, latest);
    if (v == 0 && !strcmp(what, "decryption")) {
        v = 1;
        req_warn(rq, "since Vault 0.3, transit key numbering starts at 1; forcing minimum to 1");
    }
    set_i64(rq, tree, field, v);
    return 0;
}

/* The minimums together; an encryption minimum of 0 means: the latest only, or anything. */
static int check_minimums(struct request *rq, const struct json *tree)
{
    int64_t dec = json_get_i64(tree, "min_decryption_version", 1);
    int64_t enc = json_get_i64(tree, "min_encryption_version", 0);
    int64_t available = json_get_i64(tree, "min_available_version", 0);

    if (enc > 0 && enc < dec)
        return req_fail(rq, 400,
                        "cannot set min encryption/decryption values; min encryption version of "
                        "%" PRId64 " must be greater than or equal to min decryption version of "
                        "%" PRId64,
                        enc, dec);
    if (available > enc)
        return req_fail(rq, 400,
                        "min encryption version should not be less than min available version");
    if (available > dec)
        return req_fail(rq, 400,
                        "min decryption version should not be less then min available version");
    return 0;
}

/* These two can be switched on only. */
static void config_forever(struct request *rq, struct json *tree, const char *field)
{
    if (req_given(rq, field) && req_bool(rq, field))
        json_set_cstr(tree, field, json_bool(rq->arena, true));
}

static int config_period(struct request *rq, struct json *tree)
{
    int64_t s = req_seconds(rq, "auto_rotate_period");

    if (!req_given(rq, "auto_rotate_period"))
        return 0;
    if (s != 0 && s < TRANSIT_AUTO_ROTATE_MIN)
        return req_fail(rq, 400, "auto rotate period must be 0 to disable or at least an hour");
    set_i64(rq, tree, "auto_rotate_period", s);
    return 0;
}

int transit_key_config(struct request *rq)
{
    struct json *tree;
    int r = transit_tree_get(rq, req_str(rq, "name"), &tree);

    if (r == -ENOENT)
        return req_fail(rq, 400, "no existing key named %s could be found", req_cstr(rq, "name"));
    if (r == 0)
        r = config_minimum(rq, tree, "min_decryption_version", "decryption");
    if (r == 0)
        r = config_minimum(rq, tree, "min_encryption_version", "encryption");
    if (r == 0)
        r = check_minimums(rq, tree);
    if (r == 0)
        r = config_period(rq, tree);
    if (r < 0)
        return r;
    if (req_given(rq, "deletion_allowed"))
        json_set_cstr(tree, "deletion_allowed",
                      json_bool(rq->arena, req_bool(rq, "deletion_allowed")));
    config_forever(rq, tree, "exportable");
    config_forever(rq, tree, "allow_plaintext_backup");
    r = transit_tree_put(rq, tree);
    return r < 0 ? r : transit_info_of(rq, tree);
}

int transit_key_rotate(struct request *rq)
{
    struct json *tree;
    int r = transit_tree_get(rq, req_str(rq, "name"), &tree);

    if (r == -ENOENT)
        return req_fail(rq, 400, "key not found");
    if (r == 0)
        r = transit_rotate(rq, tree);
    return r < 0 ? r : transit_info_of(rq, tree);
}

static const char *why_not_trim(const struct transit_key *k, int64_t to)
{
    if (to < k->min_available)
        return "minimum available version cannot be decremented";
    if (k->min_encryption == 0)
        return "minimum available version cannot be set when minimum encryption version is not set";
    if (to > k->min_encryption)
        return "minimum available version cannot be greater than minmum encryption version";
    if (to > k->min_decryption)
        return "minimum available version cannot be greater than minimum decryption version";
    if (to < 0)
        return "minimum available version cannot be negative";
    return to == 0 ? "minimum available version should be positive" : NULL;
}

int transit_key_trim(struct request *rq)
{
    int64_t to = req_int(rq, "min_available_version");
    const struct transit_key *k;
    const char *why;
    struct json *tree;
    int r = transit_get_or_fail(rq, "invalid key name", &k);

    if (r < 0)
        return r;
    if (!req_given(rq, "min_available_version"))
        return req_fail(rq, 400, "missing min_available_version");
    why = why_not_trim(k, to);
    if (why)
        return req_fail(rq, 400, "%s", why);
    r = transit_tree_get(rq, req_str(rq, "name"), &tree);
    if (r < 0)
        return r;
    set_i64(rq, tree, "min_available_version", to);
    transit_tree_trim(tree);
    r = transit_tree_put(rq, tree);
    return r < 0 ? r : transit_info_of(rq, tree);
}

static bool is_due(const struct request *rq, const struct transit_key *k)
{
    const struct transit_version *latest = &k->versions[k->nversions - 1];

    return k->auto_rotate_s > 0 && (!k->imported || k->allow_rotation) &&
           rq->now_ns >= latest->created_ns &&
           (rq->now_ns - latest->created_ns) / NS_PER_S >= (uint64_t)k->auto_rotate_s;
}

static int rotate_if_due(struct request *rq, struct slice name)
{
    const struct transit_key *k;
    struct json *tree;
    int r = transit_get(rq, name, &k);

    if (r < 0 || !is_due(rq, k))
        return r == -ENOENT ? 0 : r;
    r = transit_tree_get(rq, name, &tree);
    return r < 0 ? r : transit_rotate(rq, tree);
}

int transit_tick(struct request *rq)
{
    struct json *names;
    int r = view_list(&rq->view, SLICE_LIT("rotate/"), SLICE_EMPTY, 0, &names);

    if (r < 0)
        return r;
    json_each (name, names) {
        r = rotate_if_due(rq, name->text);
        if (r < 0)
            return r;
    }
    return 0;
}

int transit_config_keys_read(struct request *rq)
{
    bool disabled;
    int r = transit_upsert_disabled(rq, &disabled);

    if (r == 0)
        out_bool(rq, "disable_upsert", disabled);
    return r;
}

int transit_config_keys_write(struct request *rq)
{
    struct json *config = json_obj(rq->arena);
    bool disabled;
    int r = transit_upsert_disabled(rq, &disabled);

    if (r < 0)
        return r;
    if (req_given(rq, "disable_upsert"))
        disabled = req_bool(rq, "disable_upsert");
    json_set_cstr(config, "disable_upsert", json_bool(rq->arena, disabled));
    out_bool(rq, "disable_upsert", disabled);
    return view_put_json(&rq->view, SLICE_LIT("config/keys"), config);
}

int transit_cache_read(struct request *rq)
{
    const struct json *config;
    int r = memo_get_json(&rq->view, SLICE_LIT("config/cache"), &config);

    if (r < 0 && r != -ENOENT)
        return r;
    out_i64(rq, "size", r == 0 ? json_get_i64(config, "size", 0) : 0);
    return 0;
}

int transit_cache_write(struct request *rq)
{
    struct json *config = json_obj(rq->arena);
    int64_t size = req_int(rq, "size");

    if (size != 0 && size < CACHE_SIZE_MIN)
        return req_fail(rq, 400, "size must be 0 or a value greater or equal to %d",
                        CACHE_SIZE_MIN);
    json_set_cstr(config, "size", json_i64(rq->arena, size));
    out_i64(rq, "size", size);
    return view_put_json(&rq->view, SLICE_LIT("config/cache"), config);
}
