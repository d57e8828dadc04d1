#include "vault/identity/oidc/claims.h"

#include "jwt/jwt.h"
#include "vault/core/go_text.h"
#include "vault/core/place.h"
#include "vault/core/token_data.h"
#include "vault/identity/internal.h"
#include "vault/identity/oidc/template.h"

/*
 * The subject.
 */

static int group_ids(struct request *rq, const struct policy_subject *s, struct names *ret)
{
    *ret =
        (struct names){arena_alloc(rq->arena, (s->groups ? s->groups->n : 0) * sizeof *ret->v), 0};
    if (!ret->v)
        return -ENOMEM;
    json_each (group, s->groups)
        ret->v[ret->n++] = json_get_str(group, "id");
    ret->n = names_sort(ret->v, ret->n);
    return 0;
}

static int by_bytes(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

static int judge_assignments(struct request *rq, const struct json *names,
                             const struct policy_subject *s)
{
    struct names groups;

    if (list_has(names, SLICE_LIT(OIDC_ALLOW_ALL)))
        return OIDC_ADMITTED;
    if (group_ids(rq, s, &groups) < 0)
        return -ENOMEM;
    json_each (name, names) {
        const struct json *assignment = NULL;
        const int r = oidc_get(rq, OIDC_ASSIGNMENT, name->text, &assignment);
        if (r < 0)
            return r;
        if (list_has(json_get(assignment, "entity_ids"), s->entity_id))
            return OIDC_ADMITTED;
        json_each (id, json_get(assignment, "group_ids"))
            if (bsearch(&id->text, groups.v, groups.n, sizeof *groups.v, by_bytes))
                return OIDC_ADMITTED;
    }
    return OIDC_NOT_ASSIGNED;
}

int oidc_admit(struct request *rq, struct slice entity_id, const struct json *client,
               struct policy_subject *ret)
{
    const struct json *entity = NULL;
    int r = entity_peek(rq, entity_id, &entity);

    if (r < 0)
        return r == -ENOENT ? OIDC_ENTITY_GONE : r;
    if (!slice_eq(json_get_str(entity, "id"), entity_id))
        return OIDC_ENTITY_GONE;
    if (json_get_bool(entity, "disabled", false))
        return OIDC_ENTITY_DISABLED;
    r = identity_subject(rq, entity_id, ret);
    if (r < 0)
        return r;
    return client ? judge_assignments(rq, json_get(client, "assignments"), ret) : OIDC_ADMITTED;
}

int oidc_caller(struct request *rq, struct slice *ret)
{
    const struct json *entity = NULL;
    const int r = rq->token ? entity_peek(rq, rq->token->entity_id, &entity) : -ENOENT;

    *ret = json_get_str(entity, "id");
    return r == -ENOENT ? 0 : r;
}

/*
 * The claims.
 */

bool oidc_claims_refused(int r)
{
    return r == ERR_MALFORMED || r == ERR_LIMIT || r == -EEXIST;
}

int oidc_take_template(struct request *rq, struct json *record)
{
    struct slice decoded;
    struct err e = {0};

    if (text_base64(rq->arena, json_get_str(record, "template"), &decoded) == 0)
        json_set_cstr(record, "template", json_str(rq->arena, decoded));
    const int r = oidc_claims_add(rq, json_obj(rq->arena), record, &(struct policy_subject){0}, &e);
    return oidc_claims_refused(r) ? req_fail(rq, 400, "%s", e.msg) : r;
}

struct json *oidc_claims_new(struct request *rq, struct slice issuer, struct slice entity_id,
                             struct slice audience, int64_t ttl_s)
{
    struct arena *a = rq->arena;
    struct json *claims = json_obj(a);

    json_set_cstr(claims, "iss", json_str(a, issuer));
    json_set_cstr(claims, "sub", json_str(a, entity_id));
    json_set_cstr(claims, "aud", json_str(a, audience));
    json_set_cstr(claims, "iat", json_i64(a, oidc_now_s(rq)));
    json_set_cstr(claims, "exp", json_i64(a, oidc_now_s(rq) + ttl_s));
    json_set_cstr(claims, "namespace", json_cstr(a, "root"));
    return claims;
}

int oidc_claims_add(struct request *rq, struct json *claims, const struct json *record,
                    const struct policy_subject *subject, struct err *e)
{
    const size_t before = rq->arena->used;
    struct json *more = NULL;
    const int r = oidc_template_render(rq->arena, json_get_str(record, "template"), subject,
                                       oidc_now_s(rq), &more, e);

    if (r < 0 || !claims)
        return r ?: -ENOMEM;
    if (claims->n + more->n > JWT_MEMBERS_MAX)
        return err_set(e, ERR_LIMIT, "the scopes have more than %d claims", JWT_MEMBERS_MAX);
    json_each (claim, more) {
        if (json_get_slice(claims, claim->key))
            return err_say(e, -EEXIST,
                           "found scopes with conflicting top-level claim: claim \"%.*s\"",
                           SLICE_ARG(claim->key));
        json_set(claims, claim->key, json_clone(rq->arena, claim));
    }
    return arena_failed(rq->arena) ? -ENOMEM : place_for_bytes(rq, rq->arena->used - before);
}

int oidc_claims_add_scopes(struct request *rq, struct json *claims, const struct json *provider,
                           const struct json *scopes, const struct policy_subject *subject,
                           struct err *e)
{
    json_each (name, scopes) {
        const struct json *scope = NULL;
        if (!list_has(json_get(provider, "scopes_supported"), name->text))
            continue;
        const int r = oidc_get(rq, OIDC_SCOPE, name->text, &scope)
                          ?: oidc_claims_add(rq, claims, scope, subject, e);
        if (r < 0)
            return r;
    }
    return 0;
}
