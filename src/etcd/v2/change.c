#include "etcd/v2/change.h"

#include <inttypes.h>
#include <stdio.h>

#define YEAR_2000_NS                                                                               \
    946684800000000000LL /* upstream makes a node that expires before it lasting                   \
                          */
#define IN_ORDER_CHARS (sizeof "/00000000000000000004")
#define PATH_BYTES_MAX (64u << 20) /* no entry of the log holds more */

/* One operation at one path. Each step returns 0, an error of the API, or a failure. */
struct op {
    struct v2_change *x;
    const struct v2_request *r;
    struct slice path;
    struct v2_found at;
    int found;           /* what v2_find has said */
    struct v2_event *ev; /* its prev is the node that was found */
};

static int refuse(struct op *o, enum v2_error error, struct slice cause)
{
    o->x->outcome.cause = cause;
    return error;
}

static int refuse_missing(struct op *o)
{
    return refuse(o, o->found, slice_of(o->path.p, o->at.end));
}

static int refuse_saying(struct op *o, enum v2_error error, const struct buf *text)
{
    const uint8_t *copy = arena_dup(o->x->arena, text->p, text->n);

    return copy ? refuse(o, error, slice_of(copy, text->n)) : ERR_LIMIT;
}

static int compare(struct op *o)
{
    cleanup_buf struct buf text = {.max = 2 * PATH_BYTES_MAX};
    const struct v2_request *r = o->r;
    const struct v2_node *n = &o->ev->prev;

    if (n->dir)
        return refuse(o, V2_NOT_A_FILE, o->path);
    if (r->prev_value.n && !slice_eq(r->prev_value, n->value)) {
        const struct slice parts[] = {SLICE_LIT("["), r->prev_value, SLICE_LIT(" != "), n->value,
                                      SLICE_LIT("]")};
        for (size_t i = 0; i < ARRAY_LEN(parts); i++)
            buf_append_slice(&text, parts[i]);
    }
    if (r->prev_index && r->prev_index != n->modified)
        buf_printf(&text, "%s[%" PRIu64 " != %" PRIu64 "]", text.n ? " " : "", r->prev_index,
                   n->modified);
    return text.n ? refuse_saying(o, V2_COMPARE_FAILED, &text) : 0;
}

/* --- the operations --- */

static struct slice new_value(const struct op *o)
{
    return o->r->refresh ? o->ev->prev.value : o->r->value;
}

/* A node that is new, also where one stood. */
static int make(struct op *o, struct slice value)
{
    struct v2_node *n = &o->ev->node;
    const struct v2_request *r = o->r;

    n->dir = r->dir;
    n->created = n->modified;
    n->value = r->dir ? SLICE_EMPTY : value;
    n->expires_ns = r->expires_ns < YEAR_2000_NS ? 0 : r->expires_ns;
    n->number = o->found == 0 && n->dir ? ++o->x->tree->s.last_number : 0;
    return o->found ? v2_add(o->x->tree, o->path, &o->at, n)
                    : v2_replace(o->x->tree, o->path, &o->at, n);
}

static int do_set(struct op *o)
{
    if (o->found == V2_NOT_A_DIR || (o->found && o->r->refresh))
        return refuse_missing(o);
    return o->ev->prev.dir ? refuse(o, V2_NOT_A_FILE, o->path) : make(o, new_value(o));
}

static int do_create(struct op *o)
{
    if (o->found == V2_NOT_A_DIR)
        return refuse_missing(o);
    return o->found ? make(o, o->r->value) : refuse(o, V2_EXISTS, o->path);
}

/* The node that stands there gets another value and time. A directory keeps its index. */
static int alter(struct op *o)
{
    struct v2_node *n = &o->ev->node, kept = o->ev->prev;

    n->dir = kept.dir;
    n->value = kept.value = new_value(o);
    n->expires_ns = kept.expires_ns = o->r->expires_ns;
    kept.modified = kept.dir ? kept.modified : n->modified;
    return v2_replace(o->x->tree, o->path, &o->at, &kept);
}

static int do_update(struct op *o)
{
    if (o->ev->prev.dir && o->r->value.n)
        return refuse(o, V2_NOT_A_FILE, o->path);
    if (o->ev->prev.dir && o->x->like_3_5)
        return refuse(
            o, V2_RAFT_INTERNAL,
            SLICE_LIT("a directory cannot be updated while a member is, or may be, etcd 3.5"));
    return alter(o);
}

static int do_swap(struct op *o)
{
    int rc = compare(o);

    return rc ? rc : alter(o);
}

static int do_expire(struct op *o)
{
    o->ev->node.dir = o->ev->prev.dir;
    return v2_remove(o->x->tree, &o->at);
}

static int do_delete(struct op *o)
{
    bool needs_look = o->ev->prev.dir && !o->r->recursive;

    if (needs_look && !o->r->dir)
        return refuse(o, V2_NOT_A_FILE, o->path);
    int full = needs_look ? v2_has_children(&o->x->tree->r, &o->at.node) : 0;
    if (full)
        return full < 0 ? full : refuse(o, V2_NOT_EMPTY, o->path);
    return do_expire(o);
}

static int do_delete_if(struct op *o)
{
    int rc = compare(o);

    return rc ? rc : do_expire(o);
}

static const struct {
    int (*run)(struct op *o);
    enum v2_counter counter;
    bool needs_node;
} operations[V2_ACTIONS] = {
    [V2_SET] = {do_set, V2_COUNT_SET, false},
    [V2_CREATE] = {do_create, V2_COUNT_CREATE, false},
    [V2_UPDATE] = {do_update, V2_COUNT_UPDATE, true},
    [V2_SWAP] = {do_swap, V2_COUNT_SWAP, true},
    [V2_REMOVE] = {do_delete, V2_COUNT_DELETE, true},
    [V2_REMOVE_IF] = {do_delete_if, V2_COUNT_DELETE_IF, true},
    [V2_EXPIRE] = {do_expire, V2_COUNT_EXPIRE, true},
};

static enum v2_action action_of(const struct v2_request *r)
{
    bool compares = r->prev_index || r->prev_value.n;

    if (r->method == V2_DELETE)
        return compares ? V2_REMOVE_IF : V2_REMOVE;
    if (r->method == V2_POST || (r->has_prev_exist && !r->prev_exist))
        return V2_CREATE;
    return compares ? V2_SWAP : r->has_prev_exist ? V2_UPDATE : V2_SET;
}

/* --- what all have in common --- */

static int tell(struct v2_change *x, const struct v2_event *ev)
{
    struct v2_news *news = arena_alloc(x->arena, sizeof *news);

    if (!news)
        return ERR_LIMIT;
    *news = (struct v2_news){*ev, NULL};
    *(x->last_news ? &x->last_news->next : &x->news) = news;
    x->last_news = news;
    return 0;
}

/* The value is copied, for the database's memory does not outlast a change. */
static int keep_prev(struct op *o)
{
    struct v2_node *prev = &o->ev->prev;

    o->ev->has_prev = true;
    *prev = o->at.node;
    prev->value.p = arena_dup(o->x->arena, prev->value.p, prev->value.n);
    o->ev->node.created = prev->created;
    return prev->value.p ? 0 : ERR_LIMIT;
}

static int try(struct op *o, enum v2_action action)
{
    bool is_root = !o->path.n || slice_eq_str(o->path, V2_KEYS);

    if (is_root && action != V2_REMOVE_IF)
        return refuse(o, V2_ROOT_READ_ONLY, SLICE_LIT("/"));
    if (o->found && operations[action].needs_node)
        return refuse_missing(o);
    int rc = o->found ? 0 : keep_prev(o);
    return rc < 0 ? rc : operations[action].run(o);
}

static int perform(struct op *o, enum v2_action action)
{
    struct v2_change *x = o->x;
    bool is_key = v2_path_within(o->path, SLICE_LIT(V2_KEYS));

    o->ev = &x->outcome.event;
    *o->ev = (struct v2_event){.action = action,
                               .key = is_key ? slice_skip(o->path, strlen(V2_KEYS)) : o->path,
                               .node.modified = x->tree->s.index + 1,
                               .time_ns = o->r->time_ns};
    int rc = try(o, action);
    if (rc < 0)
        return rc;
    if (x->stats)
        (rc ? x->stats->refused : x->stats->done)[operations[action].counter]++;
    x->outcome.error = rc;
    if (rc)
        return 0;
    bool is_news = is_key && !(o->r->refresh && action != V2_CREATE && action < V2_REMOVE);
    rc = v2_history_add(x->tree, is_news ? o->ev : NULL);
    return rc == 0 && is_news ? tell(x, o->ev) : rc;
}

static int expire(struct v2_change *x, const struct v2_request *r)
{
    cleanup_buf struct buf path = {.max = PATH_BYTES_MAX};
    struct op o = {.x = x, .r = r};
    int rc;

    while ((rc = v2_first_expired(x->tree, r->time_ns, &path, &o.at)) > 0) {
        o.path = slice_of(arena_dup(x->arena, path.p, path.n), path.n);
        if ((rc = o.path.p ? perform(&o, V2_EXPIRE) : ERR_LIMIT) < 0)
            break;
    }
    return rc;
}

static int write_node(struct v2_change *x, const struct v2_request *r)
{
    uint8_t *path = arena_alloc(x->arena, 1 + r->path.n + IN_ORDER_CHARS);
    struct op o = {.x = x, .r = r};
    size_t n = 1 + r->path.n;

    if (!path)
        return ERR_LIMIT;
    path[0] = '/';
    if (r->path.n)
        memcpy(path + 1, r->path.p, r->path.n);
    if (r->method == V2_POST)
        n += (size_t)snprintf((char *)path + n, IN_ORDER_CHARS, "/%020" PRIu64,
                              x->tree->s.index + 1);
    o.path = slice_of(path, v2_path_clean(path, n));
    o.found = v2_find(&x->tree->r, o.path, &o.at);
    return o.found < 0 ? o.found : perform(&o, action_of(r));
}

int v2_change(struct v2_change *x, const struct v2_request *r)
{
    int rc = r->method == V2_QGET ? 0 : r->method == V2_SYNC ? expire(x, r) : write_node(x, r);

    x->outcome.index = x->tree->s.index;
    return rc;
}
