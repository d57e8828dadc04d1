#include "etcd-client/v2_answer.h"

#include "base/gotext.h"

/* -1: there is none. */
static int64_t store_index(struct slice header, struct arena *a)
{
    const char *text = header.n ? arena_dup(a, header.p, header.n) : NULL;
    int64_t index;

    return text && go_parse_int(text, 10, &index, NULL) == 0 ? index : -1;
}

static bool is_index(int64_t n)
{
    return n >= 0 && n < INT64_MAX;
}

static bool is_outcome(int64_t code)
{
    return code == V2_NO_KEY || code == V2_COMPARE_FAILED || code == V2_NO_FOLDER ||
           code == V2_KEY_EXISTS || code == V2_FORGOTTEN;
}

static int refusal(int status, const struct json *body, struct err *e)
{
    const struct slice why = json_get_str(body, "message");

    if (status == 404 && !why.n)
        return err_say(e, ERR_UNIMPLEMENTED,
                       "this etcd has no v2 API (upstream's has it up to 3.5, with --enable-v2)");
    const int code = status >= 500   ? ERR_UNAVAILABLE
                     : status == 401 ? ERR_PERMISSION_DENIED
                                     : ERR_CONFIG;
    return err_say(e, code, "status %d%s%.*s", status, why.n ? ": " : "", (int)why.n,
                   why.n ? (const char *)why.p : "");
}

int v2_reply_read(struct arena *a, const struct v2_response *response, struct v2_reply *ret,
                  struct err *e)
{
    const struct slice text = response->body;
    const int64_t index = store_index(response->index, a);
    const void *kept = arena_dup(a, text.p, text.n);
    struct json *json = NULL;
    int r = kept ? json_parse(a, slice_of(kept, text.n), &json, NULL) : ERR_LIMIT;

    if (r == ERR_LIMIT)
        return err_say(e, r, "the answer is too large, or its folders too deep");
    *ret = (struct v2_reply){response->status, index, slice_of(kept, text.n), r == 0 ? json : NULL};
    return 0;
}

int v2_answer_read(struct arena *a, const struct v2_response *response, struct v2_answer *ret,
                   struct err *e)
{
    struct v2_reply reply = {0};
    int r = v2_reply_read(a, response, &reply, e);

    if (r < 0)
        return r;
    *ret = (struct v2_answer){.index = reply.index};
    if (reply.status >= 300) {
        const int64_t code = json_get_i64(reply.json, "errorCode", 0);
        if (!is_outcome(code))
            return refusal(reply.status, reply.json, e);
        ret->outcome = (enum v2_outcome)code;
    } else if (!reply.json) {
        return err_say(e, ERR_UNAVAILABLE, "the answer has broken off");
    } else {
        ret->node = json_get(reply.json, "node");
        ret->key = json_get_str(ret->node, "key");
        ret->value = json_get_str(ret->node, "value");
        ret->modified = json_get_i64(ret->node, "modifiedIndex", 0);
        const struct slice action = json_get_str(reply.json, "action");
        ret->removed = slice_eq_str(action, "delete") || slice_eq_str(action, "expire") ||
                       slice_eq_str(action, "compareAndDelete");
    }
    if ((ret->outcome == V2_DONE && !ret->node) || !is_index(ret->index) ||
        !is_index(ret->modified))
        return err_say(e, ERR_MALFORMED, "the answer is none of etcd's v2 API");
    return 0;
}

/* No deeper than JSON is read. */
void v2_answer_keys(const struct json *node, struct keys *k)
{
    const struct slice key = json_get_str(node, "key");

    if (key.n && !json_get_bool(node, "dir", false))
        keys_put(k, key, json_get_str(node, "value"), json_get_i64(node, "createdIndex", 0),
                 json_get_i64(node, "modifiedIndex", 0));
    json_each (it, json_get(node, "nodes"))
        v2_answer_keys(it, k);
}
