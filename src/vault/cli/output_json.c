/* The object upstream's client makes of an answer, member by member in its order. */
#include "vault/cli/output.h"

static void copy(struct cli *c, struct json *to, const struct json *from, const char *key,
                 struct json *absent)
{
    struct json *v = json_get(from, key);

    json_set_cstr(to, key, v ? json_clone(&c->a, v) : absent);
}

static struct json *auth_json(struct cli *c, const struct json *auth)
{
    struct arena *a = &c->a;
    struct json *o = json_obj(a);

    copy(c, o, auth, "client_token", json_cstr(a, ""));
    copy(c, o, auth, "accessor", json_cstr(a, ""));
    copy(c, o, auth, "policies", json_null(a));
    copy(c, o, auth, "token_policies", json_null(a));
    copy(c, o, auth, "identity_policies", json_null(a));
    copy(c, o, auth, "metadata", json_null(a));
    copy(c, o, auth, "orphan", json_bool(a, false));
    copy(c, o, auth, "entity_id", json_cstr(a, ""));
    copy(c, o, auth, "lease_duration", json_i64(a, 0));
    copy(c, o, auth, "renewable", json_bool(a, false));
    copy(c, o, auth, "mfa_requirement", json_null(a));
    return o;
}

static struct json *wrap_json(struct cli *c, const struct json *wrap)
{
    struct arena *a = &c->a;
    struct json *o = json_obj(a);

    copy(c, o, wrap, "token", json_cstr(a, ""));
    copy(c, o, wrap, "accessor", json_cstr(a, ""));
    copy(c, o, wrap, "ttl", json_i64(a, 0));
    copy(c, o, wrap, "creation_time", json_null(a));
    copy(c, o, wrap, "creation_path", json_cstr(a, ""));
    copy(c, o, wrap, "wrapped_accessor", json_cstr(a, ""));
    return o;
}

struct json *output_secret_json(struct cli *c, const struct api_secret *s)
{
    struct arena *a = &c->a;
    struct json *o = json_obj(a), *data = s->data ? json_clone(a, s->data) : json_null(a);

    output_sort(data);
    copy(c, o, s->root, "request_id", json_cstr(a, ""));
    copy(c, o, s->root, "lease_id", json_cstr(a, ""));
    copy(c, o, s->root, "lease_duration", json_i64(a, 0));
    copy(c, o, s->root, "renewable", json_bool(a, false));
    json_set_cstr(o, "data", data);
    copy(c, o, s->root, "warnings", json_null(a));
    if (s->auth)
        json_set_cstr(o, "auth", auth_json(c, s->auth));
    if (s->wrap_info)
        json_set_cstr(o, "wrap_info", wrap_json(c, s->wrap_info));
    if (json_get_str(s->root, "mount_type").n)
        copy(c, o, s->root, "mount_type", NULL);
    return o;
}
