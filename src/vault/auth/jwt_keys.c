/* jwt_keys: whose signatures count, and where their keys come from. */
#include "base/clock.h"
#include "base/log.h"
#include "vault/auth/jwt.h"
#include "vault/core/fetch.h"
#include "vault/core/vault.h"

#define DOCUMENT   "discovery" /* a member that we add to a key set: what named it */
#define WELL_KNOWN "/.well-known/openid-configuration"

/* As a C string, for what asks for one. */
static const char *cstr(struct arena *a, struct slice s)
{
    const char *c = arena_dup(a, s.p, s.n);

    return c ? c : "";
}

static int get_object(struct request *rq, struct slice url, struct slice ca, struct json **ret,
                      struct err *e)
{
    struct fetch f = {.url = cstr(rq->arena, url), .ca_pem = ca};
    struct slice body;
    long status;
    int r = fetch_run(rq, &f, &status, &body, e);

    if (r < 0)
        return err_wrap(e, r, "%s", f.url);
    if (status != 200)
        return err_set(e, ERR_UNAVAILABLE, "%s: status %ld", f.url, status);
    if (json_parse_object(rq->arena, body, ret, NULL) < 0)
        return err_set(e, ERR_MALFORMED, "%s: no JSON object", f.url);
    return 0;
}

/* OpenID Connect Discovery 1.0: what it says of itself must be what we asked (section 4.3). */
static int discover(struct request *rq, struct slice issuer, struct slice ca, struct json **ret,
                    struct err *e)
{
    struct slice base = issuer;
    struct json *doc;

    while (base.n && base.p[base.n - 1] == '/')
        base.n--;
    int r =
        get_object(rq, arena_fmt(rq->arena, "%.*s" WELL_KNOWN, (int)base.n, (const char *)base.p),
                   ca, &doc, e);
    if (r < 0)
        return r;
    const struct slice named = json_get_str(doc, "issuer");
    if (!slice_eq(named, issuer))
        return err_set(
            e, ERR_MALFORMED, "the discovery document is of another issuer%s",
            slice_eq(slice_trim(named, "/"), base) ? ", which differs only in the last slash" : "");
    *ret = doc;
    return json_get_str(doc, "jwks_uri").n
               ? 0
               : err_set(e, ERR_MALFORMED, "the discovery document has no jwks_uri");
}

/* config is the configuration, or one of its jwks_pairs. */
static int fetch_set(struct request *rq, const struct json *config, struct json **ret,
                     struct err *e)
{
    struct slice url = json_get_str(config, "jwks_url"), ca = json_get_str(config, "jwks_ca_pem");
    struct json *doc = NULL;
    int r = 0;

    if (!url.n) {
        ca = json_get_str(config, "oidc_discovery_ca_pem");
        r = discover(rq, json_get_str(config, "oidc_discovery_url"), ca, &doc, e);
        url = json_get_str(doc, "jwks_uri");
    }
    if (r == 0)
        r = get_object(rq, url, ca, ret, e);
    if (r < 0)
        return r;
    const struct json *keys = json_get(*ret, "keys");
    if (!keys || keys->kind != JSON_ARR)
        return err_set(e, ERR_MALFORMED, "no key set: expected {\"keys\": [...]}");
    json_set_cstr(*ret, DOCUMENT, doc);
    return 0;
}

#define PAIR_INDEX "jwks_pair" /* a member that we add to each key: which pair it came from */

static int add_pair(struct request *rq, const struct json *pair, int64_t index,
                    const struct json *old, struct json *keys, struct err *e)
{
    struct json *set = NULL;
    int r = fetch_set(rq, pair, &set, e);

    if (r < 0 && (!old || r == -ENOMEM || r == REQ_ELSEWHERE))
        return r;
    if (r < 0)
        log_warn("jwt", "keys cannot be fetched", LOG_STR("error", e->msg));
    json_each (key, json_get(r < 0 ? old : set, "keys")) {
        if (key->kind != JSON_OBJ || (r < 0 && json_get_i64(key, PAIR_INDEX, -1) != index))
            continue;
        struct json *copy = json_clone(rq->arena, key);
        json_set_cstr(copy, PAIR_INDEX, json_i64(rq->arena, index));
        json_add(keys, copy);
    }
    return 0;
}

int jwt_fetch_keys(struct request *rq, const struct json *config, const struct json *old,
                   struct json **ret, struct err *e)
{
    const struct json *pairs = json_get(config, "jwks_pairs");
    int64_t index = 0;

    if (!pairs || !pairs->n)
        return fetch_set(rq, config, ret, e);
    struct json *keys = json_arr(rq->arena);
    json_each (pair, pairs) {
        int r = add_pair(rq, pair, index++, old, keys, e);
        if (r < 0)
            return r;
    }
    *ret = json_obj(rq->arena);
    json_set_cstr(*ret, "keys", keys);
    return 0;
}

/*
 * The set that is kept: {"fetched": seconds, "next": seconds, "source": [...], "set": {...}}.
 * Written in a transaction of its own, as a login that fails must not forget when it asked.
 */

struct keep {
    struct slice prefix;
    const struct json *record;
    bool failed;
};

/* An unknown key is asked for from "next" on, which is the state of a token bucket. */
static int put_kept(struct request *rq, void *ctx)
{
    const struct keep *k = ctx;
    const int64_t now_s = (int64_t)(rq->now_ns / NS_PER_S), latest_s = now_s + JWT_FETCH_PAUSE_S;
    const int64_t full_s = now_s - (int64_t)(JWT_FETCH_BURST - 1) * JWT_FETCH_EVERY_S;
    struct view v = view_sub_slice(&rq->root, k->prefix);
    struct json *old = NULL, *record = json_clone(rq->arena, k->record);
    const int r = view_get_json(&v, slice_str("jwks"), &old);
    const int64_t next_s = MAX(json_get_i64(old, "next", 0), full_s) + JWT_FETCH_EVERY_S;

    json_set_cstr(record, "next",
                  json_i64(rq->arena, k->failed ? latest_s : MIN(next_s, latest_s)));
    return r < 0 && r != -ENOENT ? r : view_put_json(&v, slice_str("jwks"), record);
}

/* The configuration may be replaced while a set is fetched, so a set says where it is from. */
static struct json *source_of(struct arena *a, const struct json *config)
{
    static const char *const names[] = {"oidc_discovery_url", "oidc_discovery_ca_pem", "jwks_url",
                                        "jwks_ca_pem", "jwks_pairs"};
    struct json *source = json_arr(a);

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        json_add(source, json_get(config, names[i]) ? json_clone(a, json_get(config, names[i]))
                                                    : json_null(a));
    return source;
}

static int keep(struct request *rq, const struct json *config, const struct json *set, bool failed)
{
    struct json *o = json_obj(rq->arena);

    json_set_cstr(o, "fetched", json_i64(rq->arena, (int64_t)(rq->now_ns / NS_PER_S)));
    json_set_cstr(o, "source", source_of(rq->arena, config));
    json_set_cstr(o, "set", set ? json_clone(rq->arena, set) : json_obj(rq->arena));
    struct keep k = {rq->view.prefix, o, failed};
    return arena_failed(rq->arena) ? -ENOMEM : vault_internal(rq->vault, put_kept, &k);
}

/* With the old keys the issuer's absence is felt late, not at once. */
static int refresh(struct request *rq, const struct json *config, const struct json *old,
                   const struct json **ret)
{
    struct err e = {0};
    struct json *set = NULL;
    int r = jwt_fetch_keys(rq, config, old ? old : json_obj(rq->arena), &set, &e);

    if (r == -ENOMEM || r == REQ_ELSEWHERE)
        return r;
    if (r < 0)
        log_warn("jwt", "keys cannot be fetched", LOG_STR("error", e.msg));
    *ret = r < 0 ? old : set;
    return keep(rq, config, *ret, r < 0 || e.msg[0]);
}

static int kept(struct request *rq, const struct json *config, const struct json **ret_set,
                int64_t *ret_age_s)
{
    const struct json *o;
    int r = memo_get_json(&rq->view, slice_str("jwks"), &o);

    *ret_set = NULL;
    *ret_age_s = INT64_MAX;
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    /* Older releases stored no source. */
    if (json_get(o, "source") && !json_equal(json_get(o, "source"), source_of(rq->arena, config)))
        return 0;
    int64_t age = (int64_t)(rq->now_ns / NS_PER_S) - json_get_i64(o, "fetched", 0);
    *ret_set = json_get(o, "set");
    *ret_age_s = age < 0 ? INT64_MAX : age; /* the clock went back */
    return 0;
}

static bool may_fetch(struct request *rq)
{
    const struct json *record = NULL;

    return memo_get_json(&rq->view, slice_str("jwks"), &record) == 0 &&
           json_get_i64(record, "next", 0) <= (int64_t)(rq->now_ns / NS_PER_S);
}

static int check_fetched(struct request *rq, const struct json *config, const struct jwt *t)
{
    const struct json *set;
    int64_t age;
    int r = kept(rq, config, &set, &age);

    if (r < 0)
        return r;
    if (age >= JWT_KEYS_AGE_S)
        return refresh(rq, config, set, &set) ?: jwt_verify_set(t, set);
    r = jwt_verify_set(t, set);
    /* A key we have not seen; a token that does not say which may be of one too. */
    if ((r == -ENOENT || (r == -EBADMSG && !t->kid.n)) && may_fetch(rq)) {
        r = refresh(rq, config, set, &set);
        if (r == 0)
            r = jwt_verify_set(t, set);
    }
    return r;
}

int jwt_discovery_document(struct request *rq, const struct json *config, const struct json **ret)
{
    const struct json *set;
    int64_t age;
    int r = kept(rq, config, &set, &age);

    if (r == 0 && age >= (json_get(set, DOCUMENT) ? JWT_KEYS_AGE_S : JWT_FETCH_PAUSE_S))
        r = refresh(rq, config, set, &set);
    *ret = r == 0 ? json_get(set, DOCUMENT) : NULL;
    return r ?: *ret ? 0 : -ENOENT;
}

int jwt_verify_pems(const struct jwt *t, const struct json *pems)
{
    json_each (pem, pems)
        if (jwt_verify_pem(t, pem->text) == 0)
            return 0;
    return -EBADMSG;
}

int jwt_check_signature(struct request *rq, const struct json *config, const struct jwt *t)
{
    const struct json *pems = json_get(config, "jwt_validation_pubkeys");
    int r = pems && pems->n ? jwt_verify_pems(t, pems) : check_fetched(rq, config, t);

    if (r == -EBADMSG || r == -ENOENT)
        return req_fail(rq, 400,
                        "error validating token: error verifying token signature: no known key "
                        "successfully validated the token signature");
    return r;
}
