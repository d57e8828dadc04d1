#include "etcd/v2/dump.h"

#include "base/rfc3339.h"
#include "etcd/v2/answer.h"
#include "etcd/v2/history.h"
#include "wire/json/json.h"

#define NEVER          "0001-01-01T00:00:00Z"
#define HUB            "\"WatcherHub\":"
#define USED           "\"SteadUsed\"" /* Upstream ignores names that it does not know. */
#define NODE_BYTES_MAX (1u << 30)      /* far above the largest request */
#define COMMIT_CHANGES 4000u           /* gathered in memory between two commits, */
#define COMMIT_BYTES   (4u << 20)      /* or so many bytes */

/* --- writing --- */

struct dumping {
    struct v2_text t;
    bool at_head; /* of a directory: no child was written yet */
};

static int enter(void *ctx, struct slice path, struct slice name, const struct v2_node *n)
{
    struct dumping *d = ctx;
    char when[RFC3339_CHARS] = NEVER;

    if (n->expires_ns)
        rfc3339_write((uint64_t)MAX(n->expires_ns, (int64_t)1), when);
    v2_text_raw(&d->t, d->at_head ? "" : ",");
    v2_text_string(&d->t, name);
    v2_text_raw(&d->t, ":{\"Path\":");
    v2_text_string(&d->t, path);
    v2_text_number(&d->t, ",\"CreatedIndex\":", n->created);
    v2_text_number(&d->t, ",\"ModifiedIndex\":", n->modified);
    v2_text_raw(&d->t, ",\"ExpireTime\":");
    v2_text_string(&d->t, slice_str(when));
    v2_text_raw(&d->t, ",\"Value\":");
    v2_text_string(&d->t, n->value);
    v2_text_raw(&d->t, n->dir ? ",\"Children\":{" : ",\"Children\":null}");
    d->at_head = n->dir;
    return d->t.failure ? d->t.failure : n->dir;
}

static int leave(void *ctx, const struct v2_node *dir)
{
    struct dumping *d = ctx;

    v2_text_raw(&d->t, "}}");
    d->at_head = false;
    return d->t.failure;
}

static int dump_below(const struct table_reader *r, struct dumping *d, struct slice path)
{
    struct v2_found f;
    int rc = v2_find(r, path, &f);

    if (rc == 0 && path.n)
        rc = MIN(enter(d, path, slice_skip(path, 1), &f.node), 0);
    if (rc == 0)
        rc = v2_walk(r, path, &f.node, &(struct v2_visitor){enter, leave, d});
    return rc ? rc : leave(d, &f.node);
}

/* Upstream would keep the history it has, which no longer fits the index. */
static void empty_history(struct v2_text *t, uint64_t index)
{
    v2_text_raw(t, "," HUB "{\"EventHistory\":{\"Queue\":{\"Events\":[null");
    for (int i = 1; i < V2_HISTORY_INDEXES; i++)
        v2_text_raw(t, ",null");
    v2_text_number(t, "],\"Size\":0,\"Front\":0,\"Back\":0,\"Capacity\":", V2_HISTORY_INDEXES);
    v2_text_number(t, "},\"StartIndex\":", index + 1);
    v2_text_number(t, ",\"LastIndex\":", index);
    v2_text_raw(t, "}}");
}

int v2_dump_write(const struct table_reader *r, struct slice cluster, struct buf *out)
{
    struct dumping d = {.t.out = out};
    struct v2_state s;
    int rc = v2_state_read(r, &s);

    v2_text_raw(&d.t, "{\"Root\":{\"Path\":\"/\",\"Children\":{\"0\":");
    if (rc >= 0)
        rc = buf_append_slice(out, cluster);
    if (rc == 0)
        rc = dump_below(r, &d, SLICE_LIT(V2_KEYS));
    if (rc == 0)
        rc = dump_below(r, &d, SLICE_EMPTY);
    empty_history(&d.t, s.index);
    v2_text_number(&d.t, ",\"CurrentIndex\":", s.index);
    if (s.used) /* An empty tree does not show it, and it decides how the next write counts. */
        v2_text_raw(&d.t, "," USED ":1");
    v2_text_raw(&d.t, ",\"CurrentVersion\":2}");
    return rc < 0 ? rc : d.t.failure;
}

/* --- reading ---
 * Directories may lie deeper, and be larger, than a tree of wire/json/json.h. So only strings and
 * numbers go to that reader, and the brackets are counted here. Each node names its whole path. */

bool v2_dump_is(struct slice text)
{
    return text.n && memmem(text.p, text.n, HUB, strlen(HUB));
}

struct loading {
    struct slice rest;
    size_t depth; /* 1: the whole; within the root, even: a node, odd: its children */
    bool in_root, has_index;
    struct arena arena; /* of one node */
    struct slice path;  /* p NULL: no node waits to be made */
    struct v2_node node;

    struct db *db;
    struct v2_tree tree;
    v2_dump_cluster *cluster;
    void *ctx;
    struct err *e;
};

static int commit_maybe(struct loading *x)
{
    if (db_changes(x->db) < COMMIT_CHANGES && db_change_bytes(x->db) < COMMIT_BYTES)
        return 0;
    int rc = mvcc_flush(x->tree.m);
    if (rc == 0)
        rc = db_checkpoint(x->db, x->e);
    x->tree.r = rows_reader(x->tree.m);
    return rc;
}

static int add_node(struct loading *x, uint8_t *path, size_t n)
{
    struct v2_found f;
    struct slice clean = slice_of(path, v2_path_clean(path, n));

    if (v2_path_within(clean, SLICE_LIT(V2_CLUSTER))) {
        if (x->cluster && !x->node.dir)
            x->cluster(x->ctx, clean, x->node.value);
        return 0;
    }
    /* Names that were no UTF-8 may have become one; upstream then keeps one of them, too. */
    int rc = v2_find(&x->tree.r, clean, &f);
    if (rc != V2_NOT_FOUND)
        return MIN(rc, 0);
    x->tree.s.used = true;
    rc = v2_add(&x->tree, clean, &f, &x->node);
    return rc < 0 ? rc : commit_maybe(x);
}

static int make_node(struct loading *x, bool dir)
{
    uint8_t *path = x->path.n ? arena_dup(&x->arena, x->path.p, x->path.n) : NULL;
    int rc = 0;

    x->node.dir = dir;
    if (x->path.p)
        rc = path && path[0] == '/' ? add_node(x, path, x->path.n) : ERR_MALFORMED;
    x->path = SLICE_EMPTY;
    x->node = (struct v2_node){0};
    arena_reset(&x->arena);
    return rc;
}

static uint8_t next_byte(struct loading *x)
{
    while (x->rest.n && x->rest.p[0] <= ' ')
        x->rest = slice_skip(x->rest, 1);
    return x->rest.n ? x->rest.p[0] : 0;
}

/* A string with its quotes, or a word or number. Empty: neither is there. */
static struct slice take_scalar(struct loading *x)
{
    bool quoted = next_byte(x) == '"';
    struct slice s = x->rest;
    size_t n = quoted;

    while (n < s.n && (quoted ? s.p[n] != '"' : !memchr(",:{}[]\"", s.p[n], 7)))
        n += s.p[n] == '\\' ? 2 : 1;
    s.n = MIN(n + quoted, s.n);
    x->rest = slice_skip(x->rest, s.n);
    return s;
}

static int take_value(struct loading *x, struct slice *ret_text, uint64_t *ret_number)
{
    struct json *v;

    if (json_parse(&x->arena, take_scalar(x), &v, NULL) < 0 ||
        (ret_text ? v->kind != JSON_STR : json_to_u64(v, ret_number) < 0))
        return ERR_MALFORMED;
    if (ret_text)
        *ret_text = v->text;
    return 0;
}

static int take_expiry(struct loading *x)
{
    struct slice text;
    uint64_t ns = 0;
    int rc = take_value(x, &text, NULL);

    if (rc == 0 && !slice_eq_str(text, NEVER) && rfc3339_read(text, &ns) < 0)
        ns = 1; /* before 1970, by a time to live that overflowed: it is over */
    x->node.expires_ns = (int64_t)MIN(ns, (uint64_t)INT64_MAX);
    return rc;
}

/* Behind a name and its colon. Values that are not taken here are passed over by the caller. */
static int take_member(struct loading *x, struct slice name)
{
    if (x->depth == 1) {
        x->in_root = slice_eq_str(name, "\"Root\"");
        x->tree.s.used |= slice_eq_str(name, USED);
        if (!slice_eq_str(name, "\"CurrentIndex\""))
            return 0;
        x->has_index = true;
        return take_value(x, NULL, &x->tree.s.index);
    }
    if (!x->in_root || x->depth % 2)
        return 0;
    if (slice_eq_str(name, "\"Path\""))
        return take_value(x, &x->path, NULL);
    if (slice_eq_str(name, "\"Value\""))
        return take_value(x, &x->node.value, NULL);
    if (slice_eq_str(name, "\"CreatedIndex\""))
        return take_value(x, NULL, &x->node.created);
    if (slice_eq_str(name, "\"ModifiedIndex\""))
        return take_value(x, NULL, &x->node.modified);
    if (slice_eq_str(name, "\"ExpireTime\""))
        return take_expiry(x);
    return slice_eq_str(name, "\"Children\"") ? make_node(x, next_byte(x) == '{') : 0;
}

static int take_token(struct loading *x)
{
    uint8_t c = next_byte(x);

    if (!c || c == ':' || (!x->depth && c != '{'))
        return ERR_MALFORMED;
    if (strchr("{[]},", c)) {
        x->rest = slice_skip(x->rest, 1);
        x->depth += (size_t)((c == '{' || c == '[') - (c == '}' || c == ']'));
        return c == '}' && x->path.p ? make_node(x, false) : 0;
    }
    struct slice s = take_scalar(x);
    if (next_byte(x) != ':')
        return 0;
    x->rest = slice_skip(x->rest, 1);
    return take_member(x, s);
}

int v2_dump_read(struct slice text, struct db *db, struct mvcc *m, v2_dump_cluster *cluster,
                 void *ctx, struct err *e)
{
    struct loading x = {.rest = text, .db = db, .cluster = cluster, .ctx = ctx, .e = e};
    int rc = MIN(v2_begin(&x.tree, m), 0);

    arena_init(&x.arena, NODE_BYTES_MAX);
    while (rc == 0 && (rc = take_token(&x)) == 0 && x.depth)
        ;
    arena_deinit(&x.arena);
    if (rc == ERR_MALFORMED || (rc == 0 && !x.has_index))
        return err_set(e, ERR_DATA_DAMAGED, "offset %zu of the v2 keys: no JSON of etcd",
                       text.n - x.rest.n);
    x.tree.s.history_first = x.tree.s.index + 1;
    x.tree.s.counted = true;
    if (rc == 0)
        rc = v2_end(&x.tree);
    return rc < 0 ? err_set(e, rc, "write the v2 keys") : 0;
}
