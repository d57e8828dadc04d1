/* password_routes: password policies as they are kept, and passwords by their names. */
#include "base/base64.h"
#include "crypto/digest.h"
#include "vault/core/field.h"
#include "vault/core/vault.h"
#include "vault/policy/password.h"

#define STORED "sys/policies/password/" /* NAME: {"policy": text} */

static int load(struct request *rq, struct slice name, struct slice *ret_text)
{
    struct json *o;
    int r = view_get_json(
        &rq->root, view_keyf(&rq->root, STORED "%.*s", (int)name.n, (const char *)name.p), &o);

    if (r == 0)
        *ret_text = json_get_str(o, "policy");
    return r;
}

int password_by_policy(struct request *rq, struct slice name, struct slice *ret)
{
    struct password_policy p;
    struct field_value stored;
    struct slice text;
    const char *why;
    int r = field_convert(rq->arena, F_LOWER, json_str(rq->arena, name), &stored, &why);

    if (r == 0)
        r = load(rq, stored.str, &text);
    if (r == 0)
        r = password_policy_parse(rq->arena, text, &p, NULL);
    return r == 0 ? password_generate(rq->arena, &p, crypto_random, ret) : r;
}

static int list(struct request *rq)
{
    struct json *names;
    int r = view_list(&rq->root, slice_str(STORED), SLICE_EMPTY, 0, &names);

    return r < 0 ? r : out_keys(rq, names);
}

static int read_policy(struct request *rq)
{
    struct slice text;
    int r = load(rq, req_str(rq, "name"), &text);

    if (r == -ENOENT)
        return REQ_NOTHING;
    if (r == 0)
        out_str(rq, "policy", text);
    return r;
}

/* The text, or what it is the base64 of. */
static struct slice sent_text(struct request *rq)
{
    struct slice text = req_str(rq, "policy");
    uint8_t *plain = arena_alloc(rq->arena, base64_decoded_max(text.n));
    size_t n;

    return plain && base64_decode(text, plain, &n) == 0 ? slice_of(plain, n) : text;
}

static int write_policy(struct request *rq)
{
    struct slice text = sent_text(rq), one;
    struct json *o = json_obj(rq->arena);
    struct password_policy p;
    struct err e = {0};

    if (!text.n)
        return req_fail(rq, 400, "missing policy");
    int r = password_policy_parse(rq->arena, text, &p, &e);
    if (r == -ENOMEM)
        return r;
    if (r < 0)
        return req_fail(rq, 400, "invalid password policy: %s", e.msg);
    r = password_generate(rq->arena, &p, crypto_random, &one);
    if (r == -EAGAIN)
        return req_fail(rq, 400,
                        "unable to generate password from provided policy: hardly any "
                        "password keeps its rules");
    if (r < 0)
        return r;
    json_set_cstr(o, "policy", json_str(rq->arena, text));
    return view_put_json(&rq->root, view_keyf(&rq->root, STORED "%s", req_cstr(rq, "name")), o);
}

static int delete_policy(struct request *rq)
{
    return view_delete(&rq->root, view_keyf(&rq->root, STORED "%s", req_cstr(rq, "name")));
}

static int generate(struct request *rq)
{
    struct slice password;
    int r = password_by_policy(rq, req_str(rq, "name"), &password);

    if (r == -ENOENT)
        return req_fail(rq, 400, "policy does not exist");
    if (r == -EAGAIN)
        return req_fail(rq, 500, "failed to generate password from policy");
    if (r == 0)
        out_str(rq, "password", password);
    return r;
}

static const struct field password_fields[] = {
    {"name", F_LOWER, NULL, "The name of the password policy"},
    {"policy", F_STR, NULL, "Its text, or the base64 of it"},
    {NULL, F_END}};

const struct route password_routes[] = {
    {"policies/password/?", .list = list, .help = "Names of password policies"},
    {"policies/password/:name/generate", .read = generate, .fields = password_fields,
     .help = "A password made by the policy"},
    {"policies/password/:name", .read = read_policy, .write = write_policy, .del = delete_policy,
     .fields = password_fields, .help = "Rules for passwords"},
    {NULL}};
