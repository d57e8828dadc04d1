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

/* {{issuer_id}}, {{cluster_path}}, {{cluster_aia_path}} of one URL. */
static int fill_url(struct request *rq, const struct pki_issuer *i, struct slice *url)
{
    const struct json *cluster;
    const struct {
        const char *name;
        struct slice value;
    } *t, templates[] = {
              {"{{issuer_id}}", i ? i->id : SLICE_EMPTY},
              {"{{cluster_path}}", pki_config_get(&rq->view, "config/cluster", &cluster) == 0
                                       ? json_get_str(cluster, "path")
                                       : SLICE_EMPTY},
              {"{{cluster_aia_path}}", json_get_str(cluster, "aia_path")},
          };

    for (t = templates; t < templates + ARRAY_LEN(templates); t++) {
        size_t n = strlen(t->name);
        const uint8_t *at;

        while (url->n && (at = memmem(url->p, url->n, t->name, n))) {
            size_t before = (size_t)(at - url->p);

            if (t->value.n == 0)
                return req_fail(rq, 400,
                                "unable to template AIA URLs as %s is not set: see config/cluster",
                                t->name);
            *url = arena_fmt(rq->arena, "%.*s%.*s%.*s", (int)before, url->p, (int)t->value.n,
                             t->value.p, (int)(url->n - before - n), at + n);
        }
    }
    return 0;
}

static int fill_urls(struct request *rq, const struct pki_issuer *i, struct slice_list *l)
{
    struct slice *copy = arena_alloc(rq->arena, (l->n + 1) * sizeof(*copy));
    int r = copy ? 0 : -ENOMEM;

    for (size_t k = 0; r == 0 && k < l->n; k++) {
        copy[k] = l->v[k];
        r = fill_url(rq, i, &copy[k]);
    }
    l->v = copy;
    return r;
}

int pki_urls_get(struct request *rq, const struct pki_issuer *i, struct x509_urls *ret)
{
    bool templating = i && i->templating;
    const struct json *o;
    int r;

    *ret = i ? i->urls : (struct x509_urls){0};
    if (!i || !i->own_urls) {
        r = pki_config_get(&rq->view, "config/urls", &o);
        if (r < 0)
            return r;
        ret->issuing = pki_strs_of(rq->arena, json_get(o, "issuing_certificates"));
        ret->crl = pki_strs_of(rq->arena, json_get(o, "crl_distribution_points"));
        ret->ocsp = pki_strs_of(rq->arena, json_get(o, "ocsp_servers"));
        templating = json_get_bool(o, "enable_templating", false);
    }
    if (!templating)
        return 0;
    r = fill_urls(rq, i, &ret->issuing);
    if (r == 0)
        r = fill_urls(rq, i, &ret->crl);
    return r == 0 ? fill_urls(rq, i, &ret->ocsp) : r;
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

int pki_config_write(struct request *rq, const char *key, const struct field *fields)
{
    const struct json *old;
    struct json *o;
    int r = pki_config_get(&rq->view, key, &old);

    if (r < 0)
        return r;
    o = json_clone(rq->arena, old);
    for (const struct field *f = fields; f->name; f++)
        if (req_given(rq, f->name))
            json_set_cstr(o, f->name, given_json(rq, f));
    r = view_put_json(&rq->view, slice_str(key), o);
    return r < 0 ? r : pki_config_answer(rq, key, fields);
}

static const struct field url_fields[] = {
    {"issuing_certificates", F_LIST, NULL, "URLs of the issuing certificate"},
    {"crl_distribution_points", F_LIST, NULL, "URLs of the CRL"},
    {"ocsp_servers", F_LIST, NULL, "URLs of the OCSP server"},
    {"enable_templating", F_BOOL, NULL, "Whether the URLs hold {{issuer_id}} and the like"},
    {0},
};

static int urls_read(struct request *rq)
{
    return pki_config_answer(rq, "config/urls", url_fields);
}

static int urls_check(struct request *rq, const char *name)
{
    size_t n;
    const struct slice *l = req_list(rq, name, &n);

    for (size_t i = 0; i < n; i++)
        if (!pki_contains(l[i], "://") && !pki_contains(l[i], "{{"))
            return req_fail(rq, 400, "invalid URL found in %s: %.*s", name, (int)l[i].n, l[i].p);
    return 0;
}

static int urls_write(struct request *rq)
{
    int r = 0;

    for (const struct field *f = url_fields; r == 0 && f->type == F_LIST; f++)
        r = urls_check(rq, f->name);
    return r != 0 ? r : pki_config_write(rq, "config/urls", url_fields);
}

static const struct field crl_fields[] = {
    {"expiry", F_STR, "72h", "How long a CRL is good"},
    {"disable", F_BOOL, NULL, "No entries in CRLs any more"},
    {"ocsp_disable", F_BOOL, NULL, "OCSP answers unauthorized"},
    {"ocsp_expiry", F_STR, "12h", "How long an OCSP answer is good"},
    {"auto_rebuild", F_BOOL, NULL, "CRLs are built before they expire rather than at revocations"},
    {"auto_rebuild_grace_period", F_STR, "12h", "How long before"},
    {"enable_delta", F_BOOL, NULL, "Delta CRLs between"},
    {"delta_rebuild_interval", F_STR, "15m", "How often"},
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
    ret->ocsp_expiry_s = seconds_of(o, "ocsp_expiry", 12 * 3600);
    ret->grace_s = seconds_of(o, "auto_rebuild_grace_period", 12 * 3600);
    return 0;
}

static int crl_read(struct request *rq)
{
    return pki_config_answer(rq, "config/crl", crl_fields);
}

static int crl_write(struct request *rq)
{
    struct pki_crl_config c;
    int64_t s;
    int r;

    for (const struct field *f = crl_fields; f->name; f++)
        if (f->type == F_STR && req_given(rq, f->name) &&
            (field_seconds(req_str(rq, f->name), &s) < 0 || s < 0))
            return req_fail(rq, 400,
                            "given %s could not be decoded: expected a duration such as "
                            "72h, found \"%s\"",
                            f->name, req_cstr(rq, f->name));
    for (const struct field *f = crl_fields + 8; f->name; f++)
        if (req_bool(rq, f->name))
            return req_fail(rq, 400, "%s can not be enabled: it needs several clusters", f->name);
    if (req_bool(rq, "enable_delta"))
        return req_fail(rq, 400,
                        "Delta CRLs cannot be enabled: every revocation builds the "
                        "complete CRL, or auto_rebuild does");
    r = pki_config_write(rq, "config/crl", crl_fields);
    if (r == 0)
        r = pki_crl_config_get(&rq->view, &c);
    if (r == 0 && c.auto_rebuild && c.expiry_s <= c.grace_s)
        return req_fail(rq, 400,
                        "CRL auto-rebuilding grace period must be strictly shorter than "
                        "CRL expiry value when auto rebuilding of CRLs is enabled");
    return r == 0 ? pki_crl_rebuild_all(rq) : r;
}

static const struct field cluster_fields[] = {
    {"path", F_STR, NULL, "This mount's address, for templates and ACME"},
    {"aia_path", F_STR, NULL, "This mount's address over plain HTTP, for templates"},
    {0},
};

static int cluster_read(struct request *rq)
{
    return pki_config_answer(rq, "config/cluster", cluster_fields);
}

static int cluster_write(struct request *rq)
{
    return pki_config_write(rq, "config/cluster", cluster_fields);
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
    {"config/urls", .read = urls_read, .write = urls_write, .fields = url_fields,
     .help = "Addresses written into certificates."},
    {"config/crl", .read = crl_read, .write = crl_write, .fields = crl_fields,
     .help = "How CRLs and OCSP answers are made."},
    {"config/cluster", .read = cluster_read, .write = cluster_write, .fields = cluster_fields,
     .help = "Where this mount is reached."},
    {"config/issuers", .read = issuers_read, .write = issuers_write, .fields = issuers_fields,
     .help = "The default issuer."},
    {"root/replace", .write = issuers_write, .fields = issuers_fields,
     .help = "Makes another issuer the default."},
    {"config/keys", .read = keys_read, .write = keys_write, .fields = keys_fields,
     .help = "The default key."},
    {0},
};
