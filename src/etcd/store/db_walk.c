#include "etcd/store/db_walk.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/lmdb_pages.h"
#include "etcd/store/db_internal.h"
#include "etcd/store/db_summary.h"
#include "etcd/store/pace.h"
#include "etcd/store/table.h"

/* The largest single read. On a cloud volume, a sync waits 2 ms behind a read of this size. */
#define WINDOW_BYTES (256u << 10)
#define GAP_BYTES    (64u << 10) /* Reading over a gap up to this size is cheaper than a new read. */

/* The pages that were last read for one level of a tree. So a page stays in memory while the walk
 * is below it. */
struct window {
    uint8_t *data;
    uint64_t first, n;
};

struct tree {
    uint64_t root, pages, records;
};

struct db_walk {
    const struct db_source *source;
    struct err *e;
    int direct_fd; /* negative if the file system has no O_DIRECT */
    uint32_t page_bytes;
    uint64_t pages;
    uint8_t *owned;   /* a bit for each page, set once a tree or the free list has referred to it */
    uint8_t *scratch; /* See lmdb_page_valid. */
    struct window windows[DEPTH_MAX + 1];
    struct tree trees[DB_TABLES_ALL];
    uint64_t pages_checked, operations;

    /* These describe the tree that is being walked. */
    enum { TREE_OF_TABLES, TREE_OF_FREE_PAGES, TREE_OF_RECORDS } kind;
    enum db_table table;
    struct slice after;
    db_record_fn *each;
    void *ctx;
    uint64_t records;
    struct db_summary *summary; /* NULL if all pages of this tree have to be read from the file */
    struct table_sum summarized;
};

/* A node among its siblings, whose pages will be needed next. The root has no parent. */
struct place {
    const uint8_t *parent;
    size_t index;
    unsigned level;
};

int db_source_of_view(struct db *db, MDB_txn *view, struct db_source *ret)
{
    DB_LOCKED(db);
    *ret = (struct db_source){.fd = db->fd, .root = db->last, .db = db};
    /* The root is read from the file only if another thread is committing; otherwise the copy in
     * memory is the view's. */
    return ret->root.root.txnid == mdb_txn_id(view) ? 0 : db_view_root(db, view, &ret->root);
}

int db_source_of_file(int fd, struct db_source *ret, struct err *e)
{
    struct db_root_page pages[2];
    struct stat st;
    const int r = fstat(fd, &st) < 0 ? -errno : db_root_read(fd, pages);

    if (r < 0)
        return err_set(e, r, "read the store's first pages");
    const struct db_root_page *root = db_root_newest(pages);
    if (!root)
        return err_say(e, ERR_DATA_DAMAGED, "the file has no root page");
    /* This length check is not made for a view of a live store: LMDB does not write free pages at
     * the end of the file, and the committing thread may have yet to extend it. */
    if (root->last_page >= (uint64_t)st.st_size / root->page_bytes)
        return err_say(e, ERR_DATA_DAMAGED, "the file is cut short");
    *ret = (struct db_source){.fd = fd, .root = *root};
    return 0;
}

/* --- pages --- */

static int damaged(const struct db_walk *w, uint64_t page, const char *what)
{
    const char *name = w->kind == TREE_OF_TABLES       ? "of tables"
                       : w->kind == TREE_OF_FREE_PAGES ? "of free pages"
                                                       : db_table_name(w->table);

    err_say(w->e, ERR_DATA_DAMAGED, "table %s, page %" PRIu64 ": %s", name, page, what);
    return ERR_DATA_DAMAGED;
}

/* Returns a node of a page, which must have passed lmdb_page_valid. */
static struct node node_at(const struct db_walk *w, const uint8_t *page, size_t i)
{
    return node_parse(node_head(page, i), word(page + PAGE_FLAGS) == BRANCH, w->page_bytes);
}

static int take_pages(struct db_walk *w, uint64_t first, uint64_t n)
{
    if (first < 2 || first >= w->pages || n > w->pages - first)
        return damaged(w, first, "it lies outside the file");
    for (uint64_t page = first; page < first + n; page++) {
        const uint8_t bit = (uint8_t)(1u << page % 8);
        if (w->owned[page / 8] & bit)
            return damaged(w, page, "it has two owners");
        w->owned[page / 8] |= bit;
    }
    return 0;
}

/* Returns how many pages to read when n are needed, so that the read also covers the siblings that
 * follow. */
static uint64_t pages_to_read(const struct db_walk *w, struct place at, uint64_t first, uint64_t n)
{
    const uint64_t limit = MIN(w->pages, first + WINDOW_BYTES / w->page_bytes);
    uint64_t end = first + n;

    for (size_t i = at.index + 1; at.parent && i < count_nodes(at.parent) && end < limit; i++) {
        const struct node sibling = node_at(w, at.parent, i);
        if (sibling.pages && sibling.page <= end + GAP_BYTES / w->page_bytes)
            end = MAX(end, sibling.page + sibling.pages);
    }
    return MIN(end, limit) - first;
}

/* Returns 0, a negated errno, or -EIO also if the file ends too early. */
static int read_pages(const struct db_walk *w, uint8_t *ret, uint64_t first, uint64_t n)
{
    const ssize_t bytes = (ssize_t)(n * w->page_bytes);
    const off_t offset = (off_t)(first * w->page_bytes);

    if (w->direct_fd >= 0) {
        const ssize_t got = pread(w->direct_fd, ret, (size_t)bytes, offset);
        if (got == bytes)
            return 0;
        /* EIO is not retried without O_DIRECT, because the page cache would hide the disk's
         * error. */
        if (got < 0 && errno == EIO)
            return -EIO;
    }
    const ssize_t got = pread(w->source->fd, ret, (size_t)bytes, offset);
    return got == bytes ? 0 : got < 0 ? -errno : -EIO;
}

/* Reads the pages that are needed now, and the neighbours that will be needed next. */
static int read_window(struct db_walk *w, struct place at, uint64_t first, uint64_t needed)
{
    const struct db_source *source = w->source;
    const uint64_t began_ns = clock_mono_ns(&clock_system);
    struct window *window = &w->windows[at.level];
    uint64_t n = pages_to_read(w, at, first, needed);

    if ((source->db && db_views_stopped(source->db)) || (source->gone && *source->gone))
        return ERR_STOPPED;
    window->data = window->data ?: db_read_buffer(WINDOW_BYTES);
    window->n = 0;
    int r = read_pages(w, window->data, first, n);
    /* An error says nothing about the data if the disk fails as a whole, or for a moment, or in a
     * free page. So the needed pages are tried again, once the file's first page could be read. */
    if (r == -EIO && read_pages(w, window->data, 0, 1) == 0) {
        n = needed;
        r = read_pages(w, window->data, first, n);
        if (r == -EIO)
            return damaged(w, first, "the disk cannot read it");
    }
    if (r < 0)
        return err_set(w->e, r, "read page %" PRIu64, first);
    window->first = first;
    window->n = n;
    const uint64_t operations = 1 + n * w->page_bytes / PACE_OP_BYTES;
    w->operations += operations;
    (void)pace_wait(PACE_READ, operations, began_ns);
    return 0;
}

/* Gives the n pages from `first` on, which lie within the file, or as many as fit a window. */
static int load(struct db_walk *w, struct place at, uint64_t first, uint64_t n, struct slice *ret)
{
    const struct window *window = &w->windows[at.level];

    n = MIN(n, (uint64_t)WINDOW_BYTES / w->page_bytes);
    if (first < window->first || first + n > window->first + window->n) {
        const int r = read_window(w, at, first, n);
        if (r != 0)
            return r;
    }
    w->pages_checked += n;
    *ret = slice_of(window->data + (first - window->first) * w->page_bytes, n * w->page_bytes);
    return 0;
}

/* --- values --- */

/* Gives the piece of a node's value that begins at the offset, where the last piece has ended. */
static int load_value(struct db_walk *w, struct place at, const struct node *node, uint64_t offset,
                      struct slice *ret)
{
    const uint64_t skipped = (PAGE_HEADER + offset) / w->page_bytes;
    struct slice pages;

    if (!node->pages) {
        *ret = slice_of(node->data, node->bytes);
        return 0;
    }
    int r = offset ? 0 : take_pages(w, node->page, node->pages);
    r = r ?: load(w, at, node->page + skipped, node->pages - skipped, &pages);
    if (r != 0)
        return r;
    *ret = slice_skip(pages, offset ? 0 : PAGE_HEADER);
    ret->n = MIN(ret->n, node->bytes - offset);
    if (offset)
        return 0;
    const uint64_t held = get_le32(pages.p + PAGE_LOWER);
    if (get_le64(pages.p) != node->page || word(pages.p + PAGE_FLAGS) != OVERFLOWS ||
        held < node->pages)
        return damaged(w, node->page, "it is not the beginning of a value");
    /* A value that has shrunk keeps its overflow pages, so the extra pages are marked as in use
     * too. */
    return held == node->pages ? 0 : take_pages(w, node->page + node->pages, held - node->pages);
}

static int visit_record(struct db_walk *w, struct place at, const struct node *node)
{
    struct slice piece;

    if (node->bytes < TABLE_HEAD)
        return table_damaged_at(w->e, w->table, node->key, "record is cut short");
    int r = load_value(w, at, node, 0, &piece);
    if (r != 0)
        return r;
    struct db_record record = {node->key, slice_skip(piece, TABLE_HEAD), get_le32(piece.p)};
    uint32_t crc = table_crc(record.key, record.payload);
    for (uint64_t offset = piece.n; offset < node->bytes; offset += piece.n) {
        record.payload = SLICE_EMPTY;
        r = load_value(w, at, node, offset, &piece);
        if (r != 0)
            return r;
        crc = crc32c(crc, piece.p, piece.n);
    }
    if (crc != record.crc)
        return table_damaged_at(w->e, w->table, node->key, "checksum is wrong");
    return w->each(w->ctx, &record);
}

/* A record of the free list has a count, and then that many page numbers, 8 bytes each. */
static int visit_free_pages(struct db_walk *w, struct place at, const struct node *node)
{
    const uint64_t leaf = get_le64(at.parent);
    struct slice piece;
    int r = node->bytes < 8 ? damaged(w, leaf, "a list is cut short")
                            : load_value(w, at, node, 0, &piece);

    if (r != 0)
        return r;
    const uint64_t count = get_le64(piece.p);
    if (count >= node->bytes / 8)
        return damaged(w, leaf, "a list is cut short");
    for (uint64_t i = 1; r == 0 && i <= count; i++) {
        piece = slice_skip(piece, 8);
        if (piece.n == 0)
            r = load_value(w, at, node, 8 * i, &piece);
        r = r ?: take_pages(w, get_le64(piece.p), 1);
    }
    return r;
}

static struct tree tree_of(const uint8_t table[TABLE_BYTES])
{
    return (struct tree){.root = get_le64(table + TABLE_ROOT),
                         .pages = get_le64(table + TABLE_BRANCHES) +
                                  get_le64(table + TABLE_LEAVES) +
                                  get_le64(table + TABLE_OVERFLOWS),
                         .records = get_le64(table + TABLE_RECORDS)};
}

static int visit_table(struct db_walk *w, struct place at, const struct node *node)
{
    if (word(node->data + TABLE_FLAGS) != 0)
        return damaged(w, get_le64(at.parent), "a table has unknown flags");
    for (enum db_table t = 0; t < DB_TABLES_ALL; t++)
        if (slice_eq_str(node->key, db_table_name(t)))
            w->trees[t] = tree_of(node->data);
    return 0;
}

/* --- trees --- */

/* The keys of a subtree are at least low and below high. An empty key is no bound. */
struct bounds {
    struct slice low, high;
};

static int compare_keys(const struct db_walk *w, struct slice a, struct slice b)
{
    if (w->kind != TREE_OF_FREE_PAGES || a.n != 8 || b.n != 8)
        return slice_cmp(a, b);
    return (get_le64(a.p) > get_le64(b.p)) - (get_le64(a.p) < get_le64(b.p));
}

static bool is_in_order(const struct db_walk *w, struct slice key, struct slice previous,
                        struct bounds bounds)
{
    const bool follows =
        previous.n ? compare_keys(w, key, previous) > 0 : compare_keys(w, key, bounds.low) >= 0;

    return follows && (bounds.high.n == 0 || compare_keys(w, key, bounds.high) < 0);
}

static int walk_leaf(struct db_walk *w, struct place at, struct bounds bounds)
{
    struct slice previous = SLICE_EMPTY;
    int r = 0;

    for (; r == 0 && at.index < count_nodes(at.parent); at.index++) {
        const struct node node = node_at(w, at.parent, at.index);
        const bool is_table = node.flags == NODE_TABLE;
        if (node.key.n == 0 || node.key.n > DB_KEY_BYTES_MAX ||
            is_table != (w->kind == TREE_OF_TABLES))
            return damaged(w, get_le64(at.parent), "a record has an impossible form");
        if (!is_in_order(w, node.key, previous, bounds))
            return damaged(w, get_le64(at.parent), "its keys are out of order");
        previous = node.key;
        w->records++;
        if (w->kind == TREE_OF_TABLES)
            r = visit_table(w, at, &node);
        else if (w->kind == TREE_OF_FREE_PAGES)
            r = visit_free_pages(w, at, &node);
        else if (slice_cmp(node.key, w->after) > 0)
            r = visit_record(w, at, &node);
    }
    return r;
}

static bool is_within(const struct db_walk *w, const struct db_leaf_summary *leaf,
                      struct bounds bounds)
{
    return is_in_order(w, leaf->first_key, SLICE_EMPTY, bounds) &&
           is_in_order(w, leaf->last_key, SLICE_EMPTY, bounds);
}

static struct node next_big_node(const struct db_walk *w, struct slice *io_nodes)
{
    const struct node node = node_parse(io_nodes->p, false, w->page_bytes);

    *io_nodes = slice_skip(*io_nodes, big_node_bytes(&node));
    return node;
}

/* Returns whether the summary shows all of the leaf's values to be sound, and gives its sum. */
static bool sum_leaf(const struct db_walk *w, const struct db_leaf_summary *leaf,
                     struct table_sum *ret)
{
    *ret = leaf->inline_records;
    for (struct slice rest = leaf->big_nodes; rest.n > 0;) {
        const struct node node = next_big_node(w, &rest);
        uint32_t crc;
        if (!db_summary_value(w->summary, &node, &crc))
            return false;
        ret->count++;
        ret->sum += crc;
    }
    return true;
}

/* Returns 1 if the summary has made reading the page unnecessary, 0 if the page must be read, or a
 * failure. */
static int walk_summarized(struct db_walk *w, uint64_t number, struct bounds bounds)
{
    struct db_leaf_summary leaf;
    struct table_sum sum;

    if (!w->summary || !db_summary_leaf(w->summary, number, &leaf))
        return 0;
    if (!is_within(w, &leaf, bounds) || !sum_leaf(w, &leaf, &sum))
        return 0;
    w->records += sum.count;
    w->summarized.count += sum.count;
    w->summarized.sum += sum.sum;
    for (struct slice rest = leaf.big_nodes; rest.n > 0;) {
        const struct node node = next_big_node(w, &rest);
        const int r = take_pages(w, node.page, node.pages);
        if (r < 0)
            return r;
    }
    return 1;
}

static int walk_page(struct db_walk *w, struct place at, uint64_t number, struct bounds bounds)
{
    struct slice page;

    if (at.level == DEPTH_MAX)
        return damaged(w, number, "the tree is too deep");
    int r = take_pages(w, number, 1) ?: walk_summarized(w, number, bounds);
    if (r != 0)
        return MIN(r, 0);
    r = load(w, at, number, 1, &page);
    if (r != 0)
        return r;
    if (!lmdb_page_valid(page.p, number, w->page_bytes, w->scratch) || count_nodes(page.p) == 0)
        return damaged(w, number, "it is no page of a tree");
    struct place below = {.parent = page.p, .level = at.level + 1};
    if (word(page.p + PAGE_FLAGS) == LEAF)
        return walk_leaf(w, below, bounds);
    for (const size_t n = count_nodes(page.p); r == 0 && below.index < n; below.index++) {
        const struct node child = node_at(w, page.p, below.index);
        const bool is_first = below.index == 0, is_last = below.index + 1 == n;
        const struct bounds inner = {is_first ? bounds.low : child.key,
                                     is_last ? bounds.high
                                             : node_at(w, page.p, below.index + 1).key};
        if (!is_first && child.key.n == 0)
            return damaged(w, number, "a key is missing");
        if (is_last || slice_cmp(inner.high, w->after) > 0)
            r = walk_page(w, below, child.page, inner);
    }
    return r;
}

static int walk_tree(struct db_walk *w, struct tree tree)
{
    const struct bounds none = {SLICE_EMPTY, SLICE_EMPTY};

    w->records = 0;
    const int r = tree.root == NO_PAGE ? 0 : walk_page(w, (struct place){0}, tree.root, none);
    if (r == 0 && w->after.n == 0 && w->records != tree.records)
        return damaged(w, tree.root, "the tree does not have as many records as it should");
    return r;
}

static struct db_summary *summary_for(const struct db_walk *w, enum db_table t, struct slice after)
{
    struct db_summary *summary = w->source->summary;

    if (!summary || t == DB_META || after.n > 0)
        return NULL;
    return db_summary_page_bytes(summary) == w->page_bytes ? summary : NULL;
}

int db_walk_table(struct db_walk *w, enum db_table t, struct slice after, db_record_fn *each,
                  void *ctx)
{
    assert(t < DB_TABLES_ALL);
    w->kind = TREE_OF_RECORDS;
    w->table = t;
    w->after = after;
    w->each = each;
    w->ctx = ctx;
    w->summary = summary_for(w, t, after);
    w->summarized = (struct table_sum){0};
    return walk_tree(w, w->trees[t]);
}

int db_walk_free_list(struct db_walk *w)
{
    w->kind = TREE_OF_FREE_PAGES;
    w->after = SLICE_EMPTY;
    w->summary = NULL;
    return walk_tree(w, tree_of(w->source->root.raw + FREE_TABLE));
}

/* --- life --- */

int db_walk_new(const struct db_source *source, struct db_walk **ret, struct err *e)
{
    const struct db_root_page *root = &source->root;
    struct db_walk *w = *ret = xmalloc(sizeof *w);

    assert(root->ok && root->page_bytes <= WINDOW_BYTES);
    *w = (struct db_walk){.source = source,
                          .e = e,
                          .direct_fd = db_open_direct(source->fd),
                          .page_bytes = root->page_bytes,
                          .pages = root->last_page + 1,
                          .kind = TREE_OF_TABLES};
    w->owned = xcalloc(w->pages / 8 + 1, 1);
    w->scratch = xmalloc(LMDB_SCRATCH_BYTES(w->page_bytes));
    for (enum db_table t = 0; t < DB_TABLES_ALL; t++)
        w->trees[t].root = NO_PAGE;
    return walk_tree(w, tree_of(root->raw + MAIN_TABLE));
}

void db_walk_free(struct db_walk *w)
{
    if (!w)
        return;
    if (w->direct_fd >= 0)
        close(w->direct_fd);
    for (size_t i = 0; i < ARRAY_LEN(w->windows); i++)
        db_read_buffer_free(w->windows[i].data, WINDOW_BYTES);
    free(w->owned);
    free(w->scratch);
    free(w);
}

uint64_t db_walk_table_bytes(const struct db_walk *w, enum db_table t)
{
    return MIN(w->trees[t].pages, w->pages) * w->page_bytes;
}

struct table_sum db_walk_summarized(const struct db_walk *w)
{
    return w->summarized;
}

uint64_t db_walk_bytes(const struct db_walk *w)
{
    return w->pages_checked * w->page_bytes;
}

uint64_t db_walk_operations(const struct db_walk *w)
{
    return w->operations;
}
