/* kv version 1: one value a path. */
#include "vault/core/mount.h"
#include "vault/core/page.h"
#include "vault/engine/kv.h"
#include "vault/engine/kv_ttl.h"

static struct slice key_of(struct request *rq)
{
    struct slice path = req_str(rq, "path");

    return view_keyf(&rq->view, "data/%.*s", (int)path.n, (const char *)path.p);
}

static int exists(struct request *rq)
{
    struct slice v;
    int r = view_get(&rq->view, key_of(rq), &v);

    return r == 0 ? 1 : r == -ENOENT ? 0 : r;
}

static int read_secret(struct request *rq)
{
    struct slice text;
    int r = view_get(&rq->view, key_of(rq), &text);

    if (r == -ENOENT)
        return REQ_NOTHING;
    if (r < 0)
        return r;
    rq->resp.data = json_raw(rq->arena, text);
    rq->resp.lease_duration_s = kv_ttl(rq, text);
    return 0;
}

static int write_secret(struct request *rq)
{
    if (!rq->data->n)
        return req_fail(rq, 400, "missing data fields");
    struct slice text = json_text(rq->arena, rq->data);
    return view_put(&rq->view, key_of(rq), text);
}

static int delete_secret(struct request *rq)
{
    return view_delete(&rq->view, key_of(rq));
}

static int list_root(struct request *rq)
{
    return page_list(rq, &rq->view, slice_str("data/"));
}

static int list_secrets(struct request *rq)
{
    return page_list(rq, &rq->view, key_of(rq));
}

static const struct field root_fields[] = {PAGE_FIELDS, {NULL, F_END}};

static const struct route routes[] = {
    {"", .list = list_root, .fields = root_fields, .help = "Names at the root"},
    {"*path", .read = read_secret, .list = list_secrets, .write = write_secret,
     .del = delete_secret, .exists = exists, .free_form = true,
     .help = "A secret: any JSON object"},
    {NULL}};

const struct engine kv1_engine = {
    .type = "kv", .version = 1, .description = "Key/value secrets", .routes = routes};
