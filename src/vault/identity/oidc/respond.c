#include "vault/identity/oidc/respond.h"

int oidc_respond(struct request *rq, int status, const struct json *body)
{
    rq->resp.status = status;
    rq->resp.raw_type = "application/json";
    rq->resp.raw = json_text(rq->arena, body);
    return rq->resp.raw.p && !arena_failed(rq->arena) ? 0 : -ENOMEM;
}

int oidc_respond_cached(struct request *rq, const struct json *body, int64_t max_age_s)
{
    if (max_age_s > 0)
        resp_header(rq, "Cache-Control", arena_fmt(rq->arena, "max-age=%" PRId64, max_age_s));
    return oidc_respond(rq, 200, body);
}

int oidc_respond_keys(struct request *rq, const struct key_set *set, int64_t max_age_s)
{
    struct json *body = json_obj(rq->arena);

    json_set_cstr(body, "keys", set->keys);
    return oidc_respond_cached(rq, body, max_age_s);
}

int oidc_refuse(struct request *rq, int status, struct json *body, const char *code,
                const char *description)
{
    body = body ?: json_obj(rq->arena);
    json_set_cstr(body, "error", json_cstr(rq->arena, code));
    json_set_cstr(body, "error_description", json_cstr(rq->arena, description));
    return oidc_respond(rq, status, body) ?: OIDC_REFUSED;
}

struct slice oidc_authorization(const struct request *rq)
{
    return rq->http ? http_header_get(rq->http, "authorization") : SLICE_EMPTY;
}
