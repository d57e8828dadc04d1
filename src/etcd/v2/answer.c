#include "etcd/v2/answer.h"

#include "base/clock.h"
#include "base/json_write.h"
#include "base/rfc3339.h"

#define ESCAPE_ROOM 64 /* far above the longest escape */

/* --- text --- */

static void append(struct v2_text *t, const void *p, size_t n)
{
    if (!t->failure)
        t->failure = buf_append(t->out, p, n);
}

void v2_text_raw(struct v2_text *t, const char *s)
{
    append(t, s, strlen(s));
}

void v2_text_string(struct v2_text *t, struct slice s)
{
    struct buf *out = t->out;

    v2_text_raw(t, "\"");
    while (s.n && !t->failure && !(t->failure = buf_reserve(out, s.n + ESCAPE_ROOM)))
        out->n += json_escape(&s, JSON_HTML, (char *)out->p + out->n, s.n + ESCAPE_ROOM);
    v2_text_raw(t, "\"");
}

void v2_text_number(struct v2_text *t, const char *before, uint64_t v)
{
    char digits[20];
    size_t at = sizeof digits;

    do
        digits[--at] = (char)('0' + v % 10);
    while (v /= 10);
    v2_text_raw(t, before);
    append(t, digits + at, sizeof digits - at);
}

/* --- nodes: a head, perhaps children, a tail --- */

struct writing {
    struct v2_text t;
    int64_t now_ns;
    bool recursive;
    bool at_head; /* of a directory: no child was written yet */
};

static void expiry(struct writing *w, int64_t expires_ns)
{
    char when[RFC3339_CHARS];
    int64_t left_ns = MAX(expires_ns, (int64_t)0) - MAX(w->now_ns, (int64_t)0);
    int64_t ttl = left_ns / (int64_t)NS_PER_S + (left_ns % (int64_t)NS_PER_S > 0);

    v2_text_raw(&w->t, ",\"expiration\":");
    v2_text_string(&w->t,
                   slice_of(when, rfc3339_write((uint64_t)MAX(expires_ns, (int64_t)0), when)));
    if (ttl)
        v2_text_number(&w->t, ttl < 0 ? ",\"ttl\":-" : ",\"ttl\":", (uint64_t)llabs(ttl));
}

static void head(struct writing *w, struct slice key, const struct v2_node *n, bool with_value)
{
    v2_text_raw(&w->t, key.n ? "{\"key\":" : "{");
    if (key.n)
        v2_text_string(&w->t, key);
    if (n->dir) {
        v2_text_raw(&w->t, key.n ? ",\"dir\":true" : "\"dir\":true");
    } else if (with_value) {
        v2_text_raw(&w->t, ",\"value\":");
        v2_text_string(&w->t, n->value);
    }
    if (n->expires_ns)
        expiry(w, n->expires_ns);
    w->at_head = true;
}

static int tail(void *writing, const struct v2_node *n)
{
    struct writing *w = writing;

    if (!w->at_head)
        v2_text_raw(&w->t, "]");
    if (n->modified)
        v2_text_number(&w->t, ",\"modifiedIndex\":", n->modified);
    if (n->created)
        v2_text_number(&w->t, ",\"createdIndex\":", n->created);
    v2_text_raw(&w->t, "}");
    w->at_head = false;
    return w->t.failure;
}

static int child(void *writing, struct slice path, struct slice name, const struct v2_node *n)
{
    struct writing *w = writing;

    if (name.p[0] == '_')
        return 0;
    v2_text_raw(&w->t, w->at_head ? ",\"nodes\":[" : ",");
    head(w, slice_skip(path, strlen(V2_KEYS)), n, true);
    return n->dir && w->recursive ? 1 : tail(w, n);
}

int v2_answer_get(const struct table_reader *r, struct slice path, const struct v2_node *node,
                  bool recursive, int64_t now_ns, struct buf *out)
{
    struct writing w = {.t.out = out, .now_ns = now_ns, .recursive = recursive};

    v2_text_raw(&w.t, "{\"action\":\"get\",\"node\":");
    head(&w, slice_skip(path, strlen(V2_KEYS)), node, true);
    int rc = node->dir ? v2_walk(r, path, node, &(struct v2_visitor){child, tail, &w}) : 0;
    if (rc < 0)
        return rc;
    tail(&w, node);
    v2_text_raw(&w.t, "}\n");
    return w.t.failure;
}

int v2_answer_event(const struct v2_event *event, int64_t now_ns, bool bare, struct buf *out)
{
    static const char *const actions[V2_ACTIONS] = {
        [V2_GET] = "get",
        [V2_SET] = "set",
        [V2_CREATE] = "create",
        [V2_UPDATE] = "update",
        [V2_SWAP] = "compareAndSwap",
        [V2_REMOVE] = "delete",
        [V2_REMOVE_IF] = "compareAndDelete",
        [V2_EXPIRE] = "expire",
    };
    struct writing w = {.t.out = out, .now_ns = event->time_ns ? event->time_ns : now_ns};

    v2_text_raw(&w.t, "{\"action\":");
    v2_text_string(&w.t, slice_str(actions[event->action]));
    if (!bare) {
        v2_text_raw(&w.t, ",\"node\":");
        head(&w, event->key, &event->node, event->action < V2_REMOVE);
        tail(&w, &event->node);
    }
    if (!bare && event->has_prev) {
        v2_text_raw(&w.t, ",\"prevNode\":");
        head(&w, event->key, &event->prev, true);
        tail(&w, &event->prev);
    }
    v2_text_raw(&w.t, "}\n");
    return w.t.failure;
}

/* --- errors --- */

static const struct known {
    enum v2_error error;
    int status;
    const char *message;
} errors[] = {
    {V2_NOT_FOUND, 404, "Key not found"},
    {V2_COMPARE_FAILED, 412, "Compare failed"},
    {V2_NOT_A_FILE, 403, "Not a file"},
    {V2_NOT_A_DIR, 400, "Not a directory"},
    {V2_EXISTS, 412, "Key already exists"},
    {V2_ROOT_READ_ONLY, 400, "Root is read only"},
    {V2_NOT_EMPTY, 403, "Directory not empty"},
    {V2_UNAUTHORIZED, 401, "The request requires user authentication"},
    {V2_PREV_VALUE_REQUIRED, 400, "PrevValue is Required in POST form"},
    {V2_TTL_NAN, 400, "The given TTL in POST form is not a number"},
    {V2_INDEX_NAN, 400, "The given index in POST form is not a number"},
    {V2_INVALID_FIELD, 400, "Invalid field"},
    {V2_INVALID_FORM, 400, "Invalid POST form"},
    {V2_REFRESH_VALUE, 400, "Value provided on refresh"},
    {V2_REFRESH_TTL, 400, "A TTL must be provided on refresh"},
    {V2_CLEARED, 400, "The event in requested index is outdated and cleared"},
    {V2_RAFT_INTERNAL, 500, "Raft Internal Error"},
};

static const struct known *known(enum v2_error error)
{
    const struct known *k = errors;

    while (k->error != error && k->error != V2_RAFT_INTERNAL)
        k++;
    return k;
}

int v2_error_status(enum v2_error error)
{
    return known(error)->status;
}

int v2_answer_error(enum v2_error error, struct slice cause, uint64_t index, struct buf *out)
{
    struct v2_text t = {out};

    if (slice_starts(cause, SLICE_LIT(V2_KEYS)))
        cause = slice_skip(cause, strlen(V2_KEYS));
    v2_text_number(&t, "{\"errorCode\":", error);
    v2_text_raw(&t, ",\"message\":");
    v2_text_string(&t, slice_str(known(error)->message));
    if (cause.n) {
        v2_text_raw(&t, ",\"cause\":");
        v2_text_string(&t, cause);
    }
    v2_text_number(&t, ",\"index\":", index);
    v2_text_raw(&t, "}\n");
    return t.failure;
}
