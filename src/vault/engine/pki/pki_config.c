#include "vault/engine/pki/pki_config.h"

#include "base/util.h"
#include "vault/core/field.h"
#include "vault/engine/pki/pki_crl.h"

/* One setting, stored under a key as an object; an empty object when nothing was set. */
int pki_config_get(const struct view *v, const char *key, const struct json **ret)
{
    int r = memo_get_json(v, slice_str(key), ret);

    if (r == -ENOENT) {
        *ret = json_obj(v->arena);
        r = 0;
    }
    return r;
}

static int config_default(const struct view *v, const char *key, struct slice *ret)
{
    const struct json *o;
    int r = pki_config_get(v, key, &o);

    if (r < 0)
        return r;
    *ret = json_get_str(o, "default");
    return ret->n ? 0 : -ENOENT;
}

static int config_set(struct request *rq, const char *key, const char *name, struct json *value)
{
    const struct json *old;
    int r = pki_config_get(&rq->view, key, &old);
    struct json *o;

    if (r < 0)
        return r;
    o = json_clone(rq->arena, old);
    json_set_cstr(o, name, value);
    return view_put_json(&rq->view, slice_str(key), o);
}

int pki_default_issuer(const struct view *v, struct slice *ret)
{
    return config_default(v, "config/issuers", ret);
}

int pki_default_key(const struct view *v, struct slice *ret)
{
    return config_default(v, "config/keys", ret);
}

int pki_default_issuer_set(struct request *rq, struct slice id)
{
    return config_set(rq, "config/issuers", "default", json_str(rq->arena, id));
}

int pki_default_key_set(struct request *rq, struct slice id)
{
    return config_set(rq, "config/keys", "default", json_str(rq->arena, id));
}

int pki_default_issuer_follow(struct request *rq, struct slice id, bool has_key)
{
    const struct json *o;
    int r = pki_config_get(&rq->view, "config/issuers", &o);
    bool follows = r == 0 && has_key && json_get_bool(o, "default_follows_latest_issuer", false);

    if (r < 0 || (json_get_str(o, "default").n && !follows))
        return r;
    return pki_default_issuer_set(rq, id);
}

int pki_default_key_first(struct request *rq, struct slice id)
{
    struct slice old;
    int r = pki_default_key(&rq->view, &old);

    return r == -ENOENT ? pki_default_key_set(rq, id) : r;
}

/* --- endpoints: each reads its object with defaults filled in, and writes what was given. --- */

/* The stored object with the schema's defaults for what is not there. */
int pki_config_answer(struct request *rq, const char *key, const struct field *fields)
{
    const struct json *o;
    int r = pki_config_get(&rq->view, key, &o);

    if (r < 0)
        return r;
    for (const struct field *f = fields; f->name; f++) {
        struct json *v = json_get(o, f->name);

        if (v)
            out_json(rq, f->name, v);
        else if (f->type == F_LIST)
            out_strs(rq, f->name, NULL, 0);
        else if (f->type == F_BOOL)
            out_bool(rq, f->name, f->def && strcmp(f->def, "true") == 0);
        else if (f->type == F_SECONDS || f->type == F_INT)
            out_i64(rq, f->name, f->def ? strtol(f->def, NULL, 10) : 0);
        else
            out_cstr(rq, f->name, f->def ? f->def : "");
    }
    return 0;
}

static struct json *given_json(struct request *rq, const struct field *f)
{
    struct slice *l;
    size_t n;

    switch (f->type) {
    case F_BOOL:
        return json_bool(rq->arena, req_bool(rq, f->name));
    case F_INT:
        return json_i64(rq->arena, req_int(rq, f->name));
    case F_SECONDS:
        return json_i64(rq->arena, req_seconds(rq, f->name));
    case F_LIST:
        l = req_list(rq, f->name, &n);
        return json_strs(rq->arena, l, n);
    default:
        return json_str(rq->arena, req_str(rq, f->name));
    }
}

int pki_config_merge(struct request *rq, const char *key, const struct field *fields,
                     struct json **ret)
{
    const struct json *old;
    int r = pki_config_get(&rq->view, key, &old);

    if (r < 0)
        return r;
    *ret = json_clone(rq->arena, old);
    for (const struct field *f = fields; f->name; f++)
        if (req_given(rq, f->name))
            json_set_cstr(*ret, f->name, given_json(rq, f));
    return *ret ? 0 : -ENOMEM;
}

int pki_config_put(struct request *rq, const char *key, const struct field *fields,
                   const struct json *o)
{
    int r = view_put_json(&rq->view, slice_str(key), o);

    return r < 0 ? r : pki_config_answer(rq, key, fields);
}

static const struct field crl_fields[] = {
    {"expiry", F_STR, "72h", "How long a CRL is good"},
    {"disable", F_BOOL, NULL, "No entries in CRLs any more"},
    {"ocsp_disable", F_BOOL, NULL, "OCSP answers unauthorized"},
    {"ocsp_expiry", F_STR, "12h", "How long an OCSP answer is good"},
    {"auto_rebuild", F_BOOL, NULL, "CRLs are built before they expire rather than at revocations"},
    {"auto_rebuild_grace_period", F_STR, "12h", "How long before"},
    {"enable_delta", F_BOOL, NULL, "Delta CRLs list what was revoked since; needs auto_rebuild"},
    {"delta_rebuild_interval", F_STR, "15m", "How often they are built"},
    {"max_crl_entries", F_INT, "-1", "A CRL with more entries is not built; -1: no limit"},
    {"cross_cluster_revocation", F_BOOL, NULL, "Always false: one cluster"},
    {"unified_crl", F_BOOL, NULL, "Always false: one cluster"},
    {"unified_crl_on_existing_paths", F_BOOL, NULL, "Always false: one cluster"},
    {0},
};

static int64_t seconds_of(const struct json *o, const char *name, int64_t def)
{
    int64_t s;

    return field_seconds(json_get_str(o, name), &s) == 0 && s > 0 ? s : def;
}

int pki_crl_config_get(const struct view *v, struct pki_crl_config *ret)
{
    const struct json *o;
    int r = pki_config_get(v, "config/crl", &o);

    if (r < 0)
        return r;
    ret->disable = json_get_bool(o, "disable", false);
    ret->ocsp_disable = json_get_bool(o, "ocsp_disable", false);
    ret->auto_rebuild = json_get_bool(o, "auto_rebuild", false);
    ret->enable_delta = json_get_bool(o, "enable_delta", false);
    ret->expiry_s = seconds_of(o, "expiry", 72 * 3600);
    if (field_seconds(json_get_str(o, "ocsp_expiry"), &ret->ocsp_expiry_s) < 0)
        ret->ocsp_expiry_s = 12 * 3600;
    ret->delta_interval_s = seconds_of(o, "delta_rebuild_interval", 15 * 60);
    ret->max_entries = json_get_i64(o, "max_crl_entries", -1);
    ret->grace_s = seconds_of(o, "auto_rebuild_grace_period", 12 * 3600);
    return 0;
}

static int crl_read(struct request *rq)
{
    return pki_config_answer(rq, "config/crl", crl_fields);
}

static int crl_fields_check(struct request *rq)
{
    static const char *const of_clusters[] = {"cross_cluster_revocation", "unified_crl",
                                              "unified_crl_on_existing_paths"};
    int64_t s;

    for (const struct field *f = crl_fields; f->name; f++)
        if (f->type == F_STR && req_str(rq, f->name).n &&
            (field_seconds(req_str(rq, f->name), &s) < 0 || s < 0))
            return req_fail(rq, 400,
                            "given %s could not be decoded: expected a duration such as "
                            "72h, found \"%s\"",
                            f->name, req_cstr(rq, f->name));
    for (size_t i = 0; i < ARRAY_LEN(of_clusters); i++)
        if (req_bool(rq, of_clusters[i]))
            return req_fail(rq, 400, "%s can not be enabled: it needs several clusters",
                            of_clusters[i]);
    return 0;
}

static const char *crl_config_conflict(const struct pki_crl_config *c)
{
    if (c->auto_rebuild && c->expiry_s <= c->grace_s)
        return "CRL auto-rebuilding grace period must be strictly shorter than CRL expiry value "
               "when auto rebuilding of CRLs is enabled";
    if (c->enable_delta && !c->auto_rebuild)
        return "Delta CRLs cannot be enabled without auto_rebuild, because the complete CRL then "
               "has every revocation";
    if (c->enable_delta && c->expiry_s <= c->delta_interval_s)
        return "delta_rebuild_interval must be strictly shorter than the CRL's expiry";
    return NULL;
}

static int crl_write(struct request *rq)
{
    int64_t max = req_int(rq, "max_crl_entries");
    struct pki_crl_config old, c;
    struct json *o;
    int r = crl_fields_check(rq);

    if (r == 0)
        r = pki_crl_config_get(&rq->view, &old);
    if (r == 0)
        r = pki_config_merge(rq, "config/crl", crl_fields, &o);
    if (r < 0)
        return r;
    if (max == 0 || max < -1) /* Upstream takes these for "not given". */
        json_set_cstr(o, "max_crl_entries", json_i64(rq->arena, old.max_entries));
    r = pki_config_put(rq, "config/crl", crl_fields, o);
    if (r == 0)
        r = pki_crl_config_get(&rq->view, &c);
    if (r < 0)
        return r;
    const char *conflict = crl_config_conflict(&c);
    return conflict ? req_fail(rq, 400, "%s", conflict) : pki_crl_rebuild_all(rq);
}

static const struct field issuers_fields[] = {
    {"default", F_STR, NULL, "Issuer of references to \"default\""},
    {"default_follows_latest_issuer", F_BOOL, NULL, "Whether a new issuer becomes the default"},
    {0},
};

static int issuers_read(struct request *rq)
{
    return pki_config_answer(rq, "config/issuers", issuers_fields);
}

/* config/issuers and root/replace. */
static int issuers_write(struct request *rq)
{
    struct slice ref = req_str(rq, "default");
    const struct pki_issuer *i;
    int r;

    if (ref.n == 0 || slice_eq_str(ref, "default"))
        return req_fail(rq, 400,
                        "Invalid issuer specification; must be non-empty and can't be "
                        "'default'.");
    r = pki_issuer_resolve(rq, ref, &i);
    if (r == 0)
        r = pki_default_issuer_set(rq, i->id);
    if (r != 0)
        return r;
    if (i->key_id.n == 0)
        req_warn(rq, "This selected default issuer has no key associated with it. Some operations "
                     "like issuing certificates and signing CRLs will be unavailable with the "
                     "requested default issuer until a key is imported or the default issuer is "
                     "changed.");
    if (req_given(rq, "default_follows_latest_issuer"))
        r = config_set(rq, "config/issuers", "default_follows_latest_issuer",
                       json_bool(rq->arena, req_bool(rq, "default_follows_latest_issuer")));
    return r < 0 ? r : issuers_read(rq);
}

static const struct field keys_fields[] = {
    {"default", F_STR, NULL, "Key of references to \"default\""},
    {0},
};

static int keys_read(struct request *rq)
{
    return pki_config_answer(rq, "config/keys", keys_fields);
}

static int keys_write(struct request *rq)
{
    struct slice ref = req_str(rq, "default");
    const struct pki_key *k;
    int r;

    if (ref.n == 0 || slice_eq_str(ref, "default"))
        return req_fail(rq, 400,
                        "Invalid key specification; must be non-empty and can't be "
                        "'default'.");
    r = pki_key_resolve(rq, ref, &k);
    if (r == 0)
        r = pki_default_key_set(rq, k->id);
    return r != 0 ? r : keys_read(rq);
}

const struct route pki_config_routes[] = {
    {"config/crl", .read = crl_read, .write = crl_write, .fields = crl_fields,
     .help = "How CRLs and OCSP answers are made."},
    {"config/issuers", .read = issuers_read, .write = issuers_write, .fields = issuers_fields,
     .help = "The default issuer."},
    {"root/replace", .write = issuers_write, .fields = issuers_fields,
     .help = "Makes another issuer the default."},
    {"config/keys", .read = keys_read, .write = keys_write, .fields = keys_fields,
     .help = "The default key."},
    {0},
};
