/* The envelope of an answer, and the four verbs that bring one. */
#include "base/percent.h"
#include "vault/cli/api.h"
#include "vault/cli/output.h"
#include "http-client/http.h"

/* A member that is neither absent nor null. */
static struct json *member(const struct json *obj, const char *key)
{
    struct json *v = json_get(obj, key);

    return v && v->kind != JSON_NULL ? v : NULL;
}

struct api_secret *secret_of(struct cli *c, struct json *json)
{
    if (!json || json->kind != JSON_OBJ)
        return NULL;
    struct api_secret *s = arena_alloc(&c->a, sizeof *s);
    if (!s)
        return NULL;
    *s = (struct api_secret){
        .root = json,
        .request_id = json_get_str(json, "request_id"),
        .lease_id = json_get_str(json, "lease_id"),
        .lease_duration = json_get_i64(json, "lease_duration", 0),
        .renewable = json_get_bool(json, "renewable", false),
        .data = member(json, "data"),
        .warnings = member(json, "warnings"),
        .auth = member(json, "auth"),
        .wrap_info = member(json, "wrap_info"),
    };
    return s;
}

static void append_param(struct buf *b, struct slice key, const struct json *v)
{
    if (b->n)
        buf_append_byte(b, '&');
    percent_encode_query(b, key);
    buf_append_byte(b, '=');
    percent_encode_query(b, v->text);
}

/* "a=1&a=2&b=3", the keys sorted. */
char *api_query(struct cli *c, const struct json *params)
{
    cleanup_buf struct buf b = {0};
    struct json *copy = params ? json_clone(&c->a, params) : NULL;

    buf_init(&b, 1024 * 1024);
    if (copy)
        json_sort(copy);
    json_each (it, copy) {
        if (it->kind != JSON_ARR) {
            append_param(&b, it->key, it);
            continue;
        }
        json_each (item, it)
            append_param(&b, it->key, item);
    }
    return cli_str(c, buf_slice(&b));
}

/* Paths such as sys/leader send their data without the envelope of a secret. */
static bool is_bare(const struct api_secret *s)
{
    return s->root->n && !json_get(s->root, "data") && !s->request_id.n && !s->lease_id.n &&
           !s->warnings && !s->auth && !s->wrap_info;
}

/* An answer with status 404 is one all the same when it brings data or warnings. */
static int take_answer(struct cli *c, int r, const struct api_answer *a, struct api_secret **ret)
{
    *ret = NULL;
    if (r < 0 && a->status != 404)
        return r;
    struct api_secret *s = secret_of(c, a->json);
    if (a->status == 404 && (!s || (!s->data && !s->warnings)))
        return 0;
    if (s && is_bare(s))
        s->data = s->root;
    *ret = s;
    return 0;
}

static int verb(struct cli *c, const struct api_call *call, struct api_secret **ret)
{
    struct api_answer a;
    int r = api_call(c, call, &a);

    return r == API_SHOWN ? r : take_answer(c, r, &a, ret);
}

int api_read(struct cli *c, const char *path, const struct json *params, struct api_secret **ret)
{
    return verb(c, &(struct api_call){"GET", path, .query = api_query(c, params)}, ret);
}

int api_list(struct cli *c, const char *path, struct api_secret **ret)
{
    return verb(c, &(struct api_call){"GET", path, .query = "list=true"}, ret);
}

/* A 404 with errors, warnings or a proxy's page means a wrong path, so what the caller meant may
 * still be there. */
static bool is_wrong_path(const struct api_answer *a)
{
    const struct json *errors = json_get(a->json, "errors");
    const struct json *warnings = json_get(a->json, "warnings");

    return a->status == 404 &&
           (a->json ? (errors && errors->first) || (warnings && warnings->first) : a->body.n > 0);
}

/* Version 2 of kv gives the reason for its 404 only as a warning. */
static int refused(struct cli *c, int r, const struct api_answer *a)
{
    if (r == API_ERROR)
        output_warnings(c, secret_of(c, a->json));
    return r;
}

int api_delete(struct cli *c, const char *path, const struct json *params, struct api_secret **ret)
{
    struct api_answer a = {0};
    int r = api_call(c, &(struct api_call){"DELETE", path, .query = api_query(c, params)}, &a);

    *ret = NULL;
    return r == API_SHOWN || is_wrong_path(&a) ? refused(c, r, &a) : take_answer(c, r, &a, ret);
}

/* A write to where nothing is fails, whatever came with the 404. */
static int write_verb(struct cli *c, const struct api_call *call, struct api_secret **ret)
{
    struct api_answer a = {0};
    int r = api_call(c, call, &a);

    *ret = r == 0 ? secret_of(c, a.json) : NULL;
    return r < 0 ? refused(c, r, &a) : 0;
}

int api_write(struct cli *c, const char *path, const struct json *body, struct api_secret **ret)
{
    return write_verb(c, &(struct api_call){"PUT", path, .body = body}, ret);
}

int api_patch(struct cli *c, const char *path, const struct json *body, struct api_secret **ret)
{
    return write_verb(c,
                      &(struct api_call){"PATCH", path, .body = body,
                                         .content_type = "application/merge-patch+json"},
                      ret);
}

int api_json(struct cli *c, const char *method, const char *path, const struct json *body,
             struct json **ret)
{
    struct api_answer a;
    int r = api_call(c, &(struct api_call){method, path, .body = body}, &a);

    *ret = a.json;
    return r;
}
