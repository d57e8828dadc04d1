#include "etcd/v2/tree.h"

#include "crypto/digest.h"

/* The first byte of a row's key; 'e' is history.c's. Numbers in keys have 8 bytes. Times are
 * nanoseconds since 1970, or 0 for none, with the top bit flipped in keys. A node's payload is
 * NODE_HEAD, its name if that is longer than V2_NAME_KEPT, and its value. An expiry row whose
 * path no longer leads to its node is dropped without an event. v2_end shows the state's layout. */
#define ROW_GARBAGE 'g' /* number of a directory that was removed */
#define ROW_NODE    'n' /* number of its directory, name */
#define ROW_STATE   "s"
#define ROW_EXPIRY  'x' /* time, key of the node's row; holds the path */

#define NODE_KEY_HEAD  9
#define NODE_HEAD      37 /* is_dir 1, created, modified, expires, number 8 each, name's length 4 */
#define EXPIRY_HEAD    9
#define STATE_BYTES    33
#define PATH_BYTES_MAX (64u << 20) /* no entry of the log holds more */
#define SIGN           (1ULL << 63)

/* The root and V2_KEYS are always there, and have no rows. */
#define ROOT_NUMBER 0
#define KEYS_NUMBER 1

static int no_sense(const struct table_reader *r, struct slice key)
{
    return table_damaged(r->e, DB_V2, key, "record makes no sense");
}

/* --- the state --- */

int v2_state_read(const struct table_reader *r, struct v2_state *ret)
{
    struct slice raw;
    int rc = rows_get(r, SLICE_LIT(ROW_STATE), &raw);

    *ret = (struct v2_state){.last_number = KEYS_NUMBER, .history_first = 1};
    if (rc < 0)
        return rc == ERR_KEY_NOT_FOUND ? 1 : rc;
    if (raw.n != STATE_BYTES)
        return no_sense(r, SLICE_LIT(ROW_STATE));
    *ret = (struct v2_state){.index = get_le64(raw.p),
                             .last_number = get_le64(raw.p + 8),
                             .history_first = get_le64(raw.p + 16),
                             .history_bytes = get_le64(raw.p + 24),
                             .used = raw.p[32] & 1,
                             .counted = raw.p[32] & 2};
    return 0;
}

int v2_begin(struct v2_tree *t, struct mvcc *m)
{
    *t = (struct v2_tree){.m = m, .r = rows_reader(m)};
    return v2_state_read(&t->r, &t->s);
}

int v2_end(struct v2_tree *t)
{
    uint8_t raw[STATE_BYTES];

    put_le64(raw, t->s.index);
    put_le64(raw + 8, t->s.last_number);
    put_le64(raw + 16, t->s.history_first);
    put_le64(raw + 24, t->s.history_bytes);
    raw[32] = (uint8_t)(t->s.used | t->s.counted << 1);
    return rows_put(t->m, SLICE_LIT(ROW_STATE), &(struct slice){raw, sizeof raw}, 1);
}

/* --- rows of nodes --- */

/* What the keys of a directory's children, or of its garbage mark, begin with. */
static struct slice numbered(uint8_t kind, uint64_t number, uint8_t out[NODE_KEY_HEAD])
{
    out[0] = kind;
    put_be64(out + 1, number);
    return slice_of(out, NODE_KEY_HEAD);
}

static struct slice key_of(const struct v2_found *f)
{
    return slice_of(f->key, f->key_n);
}

static void set_key(struct v2_found *f, uint64_t dir, struct slice name)
{
    size_t kept = MIN(name.n, (size_t)V2_NAME_KEPT);

    numbered(ROW_NODE, dir, f->key);
    memcpy(f->key + NODE_KEY_HEAD, name.p, kept);
    f->key_n = NODE_KEY_HEAD + kept;
    if (kept == name.n)
        return;
    sha256(name, f->key + f->key_n);
    f->key_n += SHA256_BYTES;
}

static int node_read(const struct table_reader *r, struct slice key, struct slice raw,
                     struct v2_node *ret, struct slice *ret_name)
{
    if (raw.n < NODE_HEAD || key.n <= NODE_KEY_HEAD || key.n > sizeof((struct v2_found *)0)->key ||
        get_le32(raw.p + 33) > raw.n - NODE_HEAD)
        return no_sense(r, key);
    size_t long_name = get_le32(raw.p + 33);
    *ret = (struct v2_node){.dir = raw.p[0],
                            .created = get_le64(raw.p + 1),
                            .modified = get_le64(raw.p + 9),
                            .expires_ns = (int64_t)get_le64(raw.p + 17),
                            .number = get_le64(raw.p + 25),
                            .value = slice_skip(raw, NODE_HEAD + long_name)};
    *ret_name = long_name ? slice_of(raw.p + NODE_HEAD, long_name) : slice_skip(key, NODE_KEY_HEAD);
    /* Directories are younger than their parents, so that no walk goes in circles. */
    return ret->dir && ret->number <= get_be64(key.p + 1) ? no_sense(r, key) : 0;
}

static struct slice expiry_key(int64_t ns, struct slice node_key, uint8_t out[ROWS_KEY_MAX])
{
    numbered(ROW_EXPIRY, (uint64_t)ns ^ SIGN, out);
    memcpy(out + EXPIRY_HEAD, node_key.p, node_key.n);
    return slice_of(out, EXPIRY_HEAD + node_key.n);
}

static int node_write(struct mvcc *m, struct slice key, struct slice path, const struct v2_node *n)
{
    const uint8_t *slash = memrchr(path.p, '/', path.n);
    struct slice name = slice_skip(path, (size_t)(slash - path.p) + 1);
    uint8_t head[NODE_HEAD] = {n->dir}, raw[ROWS_KEY_MAX];
    struct slice parts[] = {
        {head, sizeof head}, name.n > V2_NAME_KEPT ? name : SLICE_EMPTY, n->value};

    put_le64(head + 1, n->created);
    put_le64(head + 9, n->modified);
    put_le64(head + 17, (uint64_t)n->expires_ns);
    put_le64(head + 25, n->number);
    put_le32(head + 33, (uint32_t)parts[1].n);
    int rc = rows_put(m, key, parts, ARRAY_LEN(parts));
    return rc < 0 || !n->expires_ns ? rc
                                    : rows_put(m, expiry_key(n->expires_ns, key, raw), &path, 1);
}

static int forget_expiry(struct mvcc *m, const struct v2_found *f)
{
    uint8_t raw[ROWS_KEY_MAX];

    if (!f->node.expires_ns)
        return 0;
    return rows_delete(m, expiry_key(f->node.expires_ns, key_of(f), raw), NULL);
}

static int node_delete(struct mvcc *m, const struct v2_found *f)
{
    uint8_t raw[NODE_KEY_HEAD];
    int rc = forget_expiry(m, f);

    if (rc == 0 && f->node.dir)
        rc = rows_put(m, numbered(ROW_GARBAGE, f->node.number, raw), NULL, 0);
    return rc < 0 ? rc : rows_delete(m, key_of(f), NULL);
}

/* --- reading --- */

/* The name behind the slash at `at`. */
static struct slice name_at(struct slice path, size_t at)
{
    struct slice rest = slice_skip(path, at + 1);
    const uint8_t *slash = memchr(rest.p, '/', rest.n);

    return slash ? slice_of(rest.p, (size_t)(slash - rest.p)) : rest;
}

int v2_find(const struct table_reader *r, struct slice path, struct v2_found *ret)
{
    bool of_keys = v2_path_within(path, SLICE_LIT(V2_KEYS));

    ret->node = (struct v2_node){.dir = true, .number = of_keys ? KEYS_NUMBER : ROOT_NUMBER};
    ret->there = ret->end = of_keys ? strlen(V2_KEYS) : 0;
    ret->key_n = 0;
    for (; ret->there < path.n; ret->there = ret->end) {
        struct slice name = name_at(path, ret->there), raw;
        if (!ret->node.dir)
            return V2_NOT_A_DIR;
        ret->end = ret->there + 1 + name.n;
        set_key(ret, ret->node.number, name);
        int rc = rows_get(r, key_of(ret), &raw);
        if (rc == 0)
            rc = node_read(r, key_of(ret), raw, &ret->node, &name);
        if (rc < 0)
            return rc == ERR_KEY_NOT_FOUND ? V2_NOT_FOUND : rc;
    }
    return 0;
}

/* moved: what rows_seek or rows_next has returned. The same, but 0 for a row of something else. */
static int at_child(const struct rows_iter *it, int moved, uint64_t dir)
{
    uint8_t raw[NODE_KEY_HEAD];

    return moved <= 0 ? moved : slice_starts(it->key, numbered(ROW_NODE, dir, raw));
}

static int first_child(struct rows_iter *it, uint64_t dir)
{
    uint8_t raw[NODE_KEY_HEAD];

    return at_child(it, rows_seek(it, numbered(ROW_NODE, dir, raw)), dir);
}

int v2_has_children(const struct table_reader *r, const struct v2_node *dir)
{
    cleanup_rows_iter struct rows_iter it = {.r = r};

    return first_child(&it, dir->number);
}

/* A directory that is being visited. They lie in a buf: a path may have thousands of names. */
struct level {
    struct v2_node dir;
    struct slice key; /* of its row */
    size_t path_n;
};

static struct level *top(const struct buf *levels)
{
    return (struct level *)(void *)(levels->p + levels->n) - 1;
}

/* Visits the child that it stands at, and goes on to the next row: as at_child. */
static int visit(struct rows_iter *it, struct buf *levels, struct buf *path,
                 const struct v2_visitor *v)
{
    struct level child = {.key = it->key};
    struct slice name;
    int rc = node_read(it->r, it->key, it->payload, &child.dir, &name);

    path->n = top(levels)->path_n;
    if (rc == 0 && (buf_append_byte(path, '/') < 0 || buf_append_slice(path, name) < 0))
        rc = ERR_LIMIT;
    if (rc == 0)
        rc = v->enter(v->ctx, buf_slice(path), name, &child.dir);
    if (rc <= 0)
        return rc < 0 ? rc : at_child(it, rows_next(it), top(levels)->dir.number);
    child.path_n = path->n;
    rc = buf_append(levels, &child, sizeof child);
    return rc < 0 ? rc : first_child(it, child.dir.number);
}

static int go_up(struct rows_iter *it, struct buf *levels, const struct v2_visitor *v)
{
    struct level left = *top(levels);
    int rc = v->leave(v->ctx, &left.dir);

    levels->n -= sizeof left;
    if (rc == 0)
        rc = rows_seek(it, left.key);
    return rc < 0 ? rc : at_child(it, rows_next(it), top(levels)->dir.number);
}

int v2_walk(const struct table_reader *r, struct slice path, const struct v2_node *dir,
            const struct v2_visitor *v)
{
    cleanup_buf struct buf levels = {.max = SIZE_MAX / 2}, below = {.max = PATH_BYTES_MAX};
    cleanup_rows_iter struct rows_iter it = {.r = r};
    const struct level first = {.dir = *dir, .path_n = path.n};

    if (buf_append(&levels, &first, sizeof first) < 0 || buf_append_slice(&below, path) < 0)
        return ERR_LIMIT;
    int rc = first_child(&it, dir->number);
    while (rc > 0 || (rc == 0 && levels.n > sizeof first))
        rc = rc ? visit(&it, &levels, &below, v) : go_up(&it, &levels, v);
    return rc;
}

/* As at_child, for a row of expiry that is due. */
static int at_expiry(const struct rows_iter *it, int moved, int64_t limit_ns, int64_t *ret_ns)
{
    if (moved <= 0 || it->key.p[0] != ROW_EXPIRY)
        return MIN(moved, 0);
    if (it->key.n <= EXPIRY_HEAD || !slice_starts(it->payload, SLICE_LIT("/")))
        return no_sense(it->r, it->key);
    *ret_ns = (int64_t)(get_be64(it->key.p + 1) ^ SIGN);
    return *ret_ns <= limit_ns;
}

static int first_expiry(struct rows_iter *it, int64_t limit_ns, int64_t *ret_ns)
{
    return at_expiry(it, rows_seek(it, slice_of((uint8_t[]){ROW_EXPIRY}, 1)), limit_ns, ret_ns);
}

int v2_expiry(const struct table_reader *r, size_t nodes, int64_t limit_ns, int64_t *ret_ns)
{
    cleanup_rows_iter struct rows_iter it = {.r = r};
    int rc = first_expiry(&it, limit_ns, ret_ns);

    if (rc <= 0)
        return rc;
    while (rc > 0 && --nodes)
        rc = at_expiry(&it, rows_next(&it), limit_ns, ret_ns);
    if (rc == 0)
        *ret_ns = limit_ns;
    return rc < 0 ? rc : 1;
}

/* --- changing --- */

int v2_add(struct v2_tree *t, struct slice path, const struct v2_found *f, struct v2_node *io_node)
{
    struct v2_node between = {
        .dir = true, .created = io_node->created, .modified = io_node->created};
    struct v2_found place;
    uint64_t dir = f->node.number;
    size_t made = 0;
    int rc = 0;

    for (size_t at = f->there; at < path.n && rc == 0; made++) {
        struct slice name = name_at(path, at);
        at += 1 + name.n;
        struct v2_node *node = at == path.n ? io_node : &between;
        set_key(&place, dir, name);
        dir = node->number = node->dir ? ++t->s.last_number : 0;
        rc = node_write(t->m, key_of(&place), slice_of(path.p, at), node);
    }
    /* Garbage goes faster than it can be made. */
    return rc < 0 ? rc : MIN(v2_sweep(t->m, 4 * made), 0);
}

int v2_replace(struct v2_tree *t, struct slice path, const struct v2_found *f,
               const struct v2_node *node)
{
    int rc = forget_expiry(t->m, f);

    return rc < 0 ? rc : node_write(t->m, key_of(f), path, node);
}

int v2_remove(struct v2_tree *t, const struct v2_found *f)
{
    return node_delete(t->m, f);
}

int v2_first_expired(struct v2_tree *t, int64_t limit_ns, struct buf *path, struct v2_found *ret)
{
    for (;;) {
        cleanup_rows_iter struct rows_iter it = {.r = &t->r};
        uint8_t raw[ROWS_KEY_MAX];
        int64_t ns;
        int rc = first_expiry(&it, limit_ns, &ns);
        if (rc <= 0)
            return rc;
        buf_clear(path);
        rc = buf_append_slice(path, it.payload);
        if (rc == 0)
            rc = v2_find(&t->r, buf_slice(path), ret);
        if (rc == 0 && ret->node.expires_ns == ns &&
            slice_eq(key_of(ret), slice_skip(it.key, EXPIRY_HEAD)))
            return 1;
        memcpy(raw, it.key.p, it.key.n); /* of a node that is garbage */
        if (rc < 0 || (rc = rows_delete(t->m, slice_of(raw, it.key.n), NULL)) < 0)
            return rc;
    }
}

/* 1, or 0: there is no garbage. */
static int sweep_row(struct mvcc *m, const struct table_reader *r)
{
    cleanup_rows_iter struct rows_iter it = {.r = r};
    uint8_t raw[NODE_KEY_HEAD];
    struct v2_found f;
    struct slice name;
    int rc = rows_seek(&it, numbered(ROW_GARBAGE, 0, raw));

    if (rc <= 0 || it.key.p[0] != ROW_GARBAGE)
        return MIN(rc, 0);
    if (it.key.n != NODE_KEY_HEAD)
        return no_sense(r, it.key);
    uint64_t dir = get_be64(it.key.p + 1);
    rc = first_child(&it, dir);
    if (rc == 0) {
        rc = rows_delete(m, numbered(ROW_GARBAGE, dir, raw), NULL);
    } else if (rc > 0 && (rc = node_read(r, it.key, it.payload, &f.node, &name)) == 0) {
        memcpy(f.key, it.key.p, f.key_n = it.key.n);
        rc = node_delete(m, &f);
    }
    return rc < 0 ? rc : 1;
}

int v2_sweep(struct mvcc *m, size_t rows)
{
    struct table_reader r = rows_reader(m);
    int rc = 1;

    while (rc > 0 && rows--)
        rc = sweep_row(m, &r);
    return rc;
}
