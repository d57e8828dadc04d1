#include "vault/sys/ui_headers.h"

#include "vault/core/vault.h"
#include "vault/sys/tables.h"

#define STORED           "sys/config/ui/headers" /* {name: [value, ...]} */
#define STORED_BYTES_MAX 8192                    /* Proxies refuse responses with more. */

static int load(struct request *rq, struct json **ret)
{
    int r = view_get_json(&rq->root, slice_str(STORED), ret);

    if (r != -ENOENT)
        return r;
    *ret = json_obj(rq->arena);
    return 0;
}

static int save(struct request *rq, const struct json *headers)
{
    return view_put_json(&rq->root, slice_str(STORED), headers);
}

/* The name is in lower case. Some headers say what the body is, and only the server knows that. */
static bool may_be_sent(struct slice name)
{
    static const char *const servers_own[] = {
        "connection", "content-encoding", "content-length",    "content-type",
        "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"};

    for (size_t i = 0; i < ARRAY_LEN(servers_own); i++)
        if (slice_eq_str(name, servers_own[i]))
            return false;
    return true;
}

size_t ui_headers_get(struct request *rq, struct http_header ret[UI_HEADERS_MAX])
{
    struct json *headers = NULL;
    size_t n = 0;

    if (load(rq, &headers) < 0)
        return 0;
    json_each (header, headers)
        json_each (value, header)
            if (n < UI_HEADERS_MAX && may_be_sent(header->key))
                ret[n++] = (struct http_header){header->key, value->text};
    return n;
}

static int list(struct request *rq)
{
    struct json *headers, *names = json_arr(rq->arena);
    int r = load(rq, &headers);

    if (r < 0)
        return r;
    json_sort(headers);
    json_each (h, headers)
        json_add(names, json_str(rq->arena, h->key));
    return out_keys(rq, names);
}

static int read_one(struct request *rq)
{
    struct json *headers;
    int r = load(rq, &headers);

    if (r < 0)
        return r;
    const struct json *values = json_get_slice(headers, req_str(rq, "header"));
    if (!values || !values->first)
        return REQ_NOTHING;
    if (req_bool(rq, "multivalue"))
        out_json(rq, "values", values);
    else
        out_str(rq, "value", values->first->text);
    return 0;
}

static int write_one(struct request *rq)
{
    struct slice name = req_str(rq, "header");
    size_t n;
    struct slice *values = req_list(rq, "values", &n);
    struct json *headers;

    if (!n)
        return req_fail(rq, 400, "values cannot be empty");
    if (slice_starts(name, SLICE_LIT("x-vault-")))
        return req_fail(rq, 400, "X-Vault headers cannot be set");
    if (!may_be_sent(name))
        return req_fail(rq, 400, "the header %.*s is set by the server alone", SLICE_ARG(name));
    int r = load(rq, &headers);
    if (r < 0)
        return r;
    json_set(headers, name, json_strs(rq->arena, values, n));
    n = 0;
    json_each (header, headers)
        n += header->n;
    if (n > UI_HEADERS_MAX || json_text(rq->arena, headers).n > STORED_BYTES_MAX)
        return req_fail(rq, 400, "the web UI's headers may have %d values and %d bytes in all",
                        UI_HEADERS_MAX, STORED_BYTES_MAX);
    return save(rq, headers);
}

static int delete_one(struct request *rq)
{
    struct json *headers;
    int r = load(rq, &headers);

    if (r < 0 || !json_remove(headers, req_str(rq, "header")))
        return r;
    return save(rq, headers);
}

static const struct field header_fields[] = {
    {"header", F_LOWER, NULL, "The name of the header"},
    {"values", F_LIST, NULL, "What is sent"},
    {"multivalue", F_BOOL, NULL, "All values, not the first only"},
    {NULL, F_END}};

const struct route ui_header_routes[] = {
    {"config/ui/headers/?", .list = list, .sudo = true, .help = "Headers of the web interface"},
    {"config/ui/headers/:header", .read = read_one, .write = write_one, .del = delete_one,
     .fields = header_fields, .sudo = true, .help = "One header of the web interface"},
    {NULL}};
