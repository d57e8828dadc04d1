#include "vault/server/dev.h"

#include "base/base64.h"
#include "vault/seal/seal.h"

/* One request, as a client would send it. body: a JSON text. */
static int call(struct vault *v, struct arena *a, struct request *rq, const char *path,
                const char *token, const char *body, struct err *e)
{
    static const struct peer self = {.addr = "127.0.0.1"};
    struct json *data;
    int r = json_parse_object(a, slice_str(body), &data, e);

    if (r < 0)
        return r;
    *rq = (struct request){.arena = a,
                           .op = OP_UPDATE,
                           .path = slice_str(path),
                           .data = data,
                           .peer = &self,
                           .token_id = slice_str(token)};
    vault_handle(v, rq);
    memo_release(v->memo, &rq->held);
    if (rq->resp.status < 400)
        return 0;
    const struct json *why = rq->resp.errors ? rq->resp.errors->first : NULL;
    return err_set(e, ERR_INTERNAL, "%s: %s", path, why ? (const char *)why->text.p : "failed");
}

static char *dup_text(struct slice s)
{
    return xasprintf("%.*s", (int)s.n, (const char *)s.p);
}

static int init(struct vault *v, struct arena *a, char **ret_key, char **ret_token, struct err *e)
{
    struct request rq;
    bool recovery = seal_has_recovery_keys(v->seal);
    int r = call(v, a, &rq, "sys/init", "",
                 recovery ? "{\"recovery_shares\":1,\"recovery_threshold\":1}"
                          : "{\"secret_shares\":1,\"secret_threshold\":1}",
                 e);

    if (r < 0)
        return r;
    const struct json *keys =
        json_get(rq.resp.data, recovery ? "recovery_keys_base64" : "keys_base64");
    *ret_key = dup_text(keys && keys->first ? keys->first->text : slice_str(""));
    *ret_token = dup_text(json_get_str(rq.resp.data, "root_token"));
    cleanup_free char *body = xasprintf("{\"key\":\"%s\"}", *ret_key);
    return call(v, a, &rq, "sys/unseal", "", body, e);
}

/* The token that was asked for instead of the one that was made. */
static int name_root(struct vault *v, struct arena *a, const char *id, char **token, struct err *e)
{
    struct request rq;
    struct json *data = json_obj(a);

    json_set_cstr(data, "id", json_cstr(a, id));
    json_set_cstr(data, "policies", json_strs(a, &(struct slice){SLICE_LIT("root").p, 4}, 1));
    json_set_cstr(data, "no_parent", json_bool(a, true));
    json_set_cstr(data, "no_default_policy", json_bool(a, true));
    json_set_cstr(data, "display_name", json_cstr(a, "root"));
    struct slice body = json_text(a, data);
    int r = call(v, a, &rq, "auth/token/create", *token, (const char *)body.p, e);
    if (r == 0)
        r = call(v, a, &rq, "auth/token/revoke-self", *token, "{}", e);
    if (r < 0)
        return r;
    free(*token);
    *token = xstrdup(id);
    return 0;
}

int dev_start(struct vault *v, const struct dev_conf *c, char **ret_unseal_key,
              char **ret_root_token, struct err *e)
{
    struct arena a;
    struct request rq;

    arena_init(&a, REQUEST_ARENA_BYTES);
    *ret_unseal_key = *ret_root_token = NULL;
    int r = init(v, &a, ret_unseal_key, ret_root_token, e);
    if (r == 0 && c->root_token_id)
        r = name_root(v, &a, c->root_token_id, ret_root_token, e);
    if (r == 0)
        r = call(v, &a, &rq, "sys/mounts/secret", *ret_root_token,
                 c->kv_v1 ? "{\"type\":\"kv\",\"description\":\"key/value secret storage\","
                            "\"options\":{\"version\":\"1\"}}"
                          : "{\"type\":\"kv\",\"description\":\"key/value secret storage\","
                            "\"options\":{\"version\":\"2\"}}",
                 e);
    arena_deinit(&a);
    return r;
}
