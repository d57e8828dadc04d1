#include "wire/bbolt/reader.h"

#include <stdio.h>

static int told(const struct bbolt_file *f, int r)
{
    return r < 0 && f->name ? err_wrap(f->e, r, "'%s'", f->name) : r;
}

int bbolt_damaged(struct bbolt_file *f, uint64_t page, const char *what)
{
    if (page == 0)
        return told(f, err_set(f->e, ERR_DATA_DAMAGED, "inline bucket: %s", what));
    return told(f, err_set(f->e, ERR_DATA_DAMAGED, "page %llu (offset %llu): %s",
                           (unsigned long long)page,
                           (unsigned long long)(page * f->meta.page_bytes), what));
}

static int entry_damaged(struct bbolt_file *f, uint64_t page, unsigned entry, const char *what)
{
    char text[128];

    snprintf(text, sizeof text, "entry %u: %s", entry, what);
    return bbolt_damaged(f, page, text);
}

/* --- root records --- */

/* The root record in the page at that offset: NULL when whole. */
static const char *meta_at(struct slice bytes, uint64_t offset, struct bbolt_meta *ret)
{
    *ret = (struct bbolt_meta){0};
    if (offset + BBOLT_HEAD_BYTES + BBOLT_META_BYTES > bytes.n)
        return "the file ends before it";
    const char *what = bbolt_meta_get(bytes.p + offset + BBOLT_HEAD_BYTES, ret);
    if (!what &&
        (ret->page_bytes < BBOLT_PAGE_BYTES_MIN || ret->page_bytes > BBOLT_PAGE_BYTES_MAX ||
         (ret->page_bytes & (ret->page_bytes - 1))))
        return "the size of its pages makes no sense";
    return what;
}

/* The second record stands one page behind the first, whose size may be known by nobody else. */
static const char *second_meta(struct slice bytes, uint32_t page_bytes, struct bbolt_meta *ret)
{
    if (page_bytes)
        return meta_at(bytes, page_bytes, ret);
    for (uint32_t n = BBOLT_PAGE_BYTES_MIN; n <= BBOLT_PAGE_BYTES_MAX; n *= 2)
        if (!meta_at(bytes, n, ret) && ret->page_bytes == n)
            return NULL;
    return "missing";
}

static int find_meta(struct bbolt_file *f)
{
    struct bbolt_meta first, second;
    const char *what = meta_at(f->bytes, 0, &first);
    const char *what_second = second_meta(f->bytes, what ? 0 : first.page_bytes, &second);

    if (what && what_second)
        return err_set(f->e, ERR_FORMAT, "no whole root record: %s", what);
    bool is_second = what || (!what_second && second.txid > first.txid);
    f->meta = is_second ? second : first;
    return 0;
}

static int open_pages(struct bbolt_file *f)
{
    int r = find_meta(f);

    if (r < 0)
        return r;
    if (f->meta.end > f->bytes.n / f->meta.page_bytes)
        return err_set(f->e, ERR_DATA_DAMAGED,
                       "cut short: %zu bytes, but %llu pages of %u bytes are in use", f->bytes.n,
                       (unsigned long long)f->meta.end, f->meta.page_bytes);
    f->visited = calloc(1, f->meta.end / 8 + 1);
    return f->visited ? 0 : err_set(f->e, -ENOMEM, "%llu pages", (unsigned long long)f->meta.end);
}

int bbolt_open(struct bbolt_file *f, const char *name, struct slice bytes, struct err *e)
{
    *f = (struct bbolt_file){.name = name, .bytes = bytes, .e = e};
    return told(f, open_pages(f));
}

void bbolt_close(struct bbolt_file *f)
{
    free(f->visited);
    f->visited = NULL;
}

void bbolt_rewind(struct bbolt_file *f)
{
    memset(f->visited, 0, f->meta.end / 8 + 1);
}

/* --- pages --- */

static bool visit(struct bbolt_file *f, uint64_t page)
{
    uint8_t bit = (uint8_t)(1u << (page & 7)), *byte = &f->visited[page / 8];
    bool is_new = !(*byte & bit);

    *byte |= bit;
    return is_new;
}

/* One level down, to a branch or leaf with that head in bytes, which is all of it. */
static int push_node(struct bbolt_cursor *c, const struct bbolt_head *h, struct slice bytes,
                     uint64_t page)
{
    struct bbolt_file *f = c->f;

    if (h->kind != BBOLT_LEAF && h->kind != BBOLT_BRANCH)
        return bbolt_damaged(f, page, "neither branch nor leaf");
    if (h->count > (bytes.n - BBOLT_HEAD_BYTES) / BBOLT_ELEMENT_BYTES)
        return bbolt_damaged(f, page, "holds more entries than fit");
    if (h->kind == BBOLT_BRANCH && h->count == 0)
        return bbolt_damaged(f, page, "a branch that leads nowhere");
    c->path[c->depth++] = (struct bbolt_node){
        .bytes = bytes, .page = page, .count = h->count, .is_leaf = h->kind == BBOLT_LEAF};
    return 0;
}

static int push_page(struct bbolt_cursor *c, uint64_t page)
{
    struct bbolt_file *f = c->f;
    size_t page_bytes = f->meta.page_bytes;

    if (c->depth == BBOLT_DEPTH_MAX)
        return bbolt_damaged(f, page, "deeper in the tree than a tree can be");
    if (page < 2 || page >= f->meta.end)
        return bbolt_damaged(f, page, "pointed at, but not among the pages in use");
    const uint8_t *p = f->bytes.p + page * page_bytes;
    struct bbolt_head h = bbolt_head_get(p);
    if (h.id != page)
        return bbolt_damaged(f, page, "says it is another page");
    if (h.overflow >= f->meta.end - page)
        return bbolt_damaged(f, page, "goes on behind the last page in use");
    for (uint64_t i = 0; i <= h.overflow; i++)
        if (!visit(f, page + i))
            return bbolt_damaged(f, page + i, "pointed at twice");
    return push_node(c, &h, slice_of(p, (h.overflow + (size_t)1) * page_bytes), page);
}

/* --- entries --- */

/* n bytes at pos behind the element itself. */
static bool view(const struct bbolt_node *node, const uint8_t *element, uint64_t pos, uint32_t n,
                 struct slice *ret)
{
    size_t at = (size_t)(element - node->bytes.p);

    if (pos + n > node->bytes.n - at)
        return false;
    *ret = slice_of(element + pos, n);
    return true;
}

/* Branch: 0 pos 4, 4 key length 4, 8 page 8. Leaf: 0 flags 4, 4 pos 4, 8 key length 4, 12 value
 * length 4. */
static int read_entry(struct bbolt_file *f, const struct bbolt_node *node, struct bbolt_pair *ret,
                      uint64_t *ret_child)
{
    const uint8_t *p = node->bytes.p + BBOLT_HEAD_BYTES + node->next * (size_t)BBOLT_ELEMENT_BYTES;
    const uint8_t *place = node->is_leaf ? p + 4 : p;
    uint32_t pos = get_le32(place), key_bytes = get_le32(place + 4);

    *ret = (struct bbolt_pair){.page = node->page};
    if (!view(node, p, pos, key_bytes, &ret->key))
        return entry_damaged(f, node->page, node->next, "its key lies outside the page");
    if (!node->is_leaf) {
        *ret_child = get_le64(p + 8);
        return 0;
    }
    ret->is_bucket = get_le32(p) & BBOLT_LEAF_BUCKET;
    if (!view(node, p, (uint64_t)pos + key_bytes, get_le32(p + 12), &ret->value))
        return entry_damaged(f, node->page, node->next, "its value lies outside the page");
    if (key_bytes == 0)
        return entry_damaged(f, node->page, node->next, "has no key");
    return 0;
}

int bbolt_next(struct bbolt_cursor *c, struct bbolt_pair *ret)
{
    while (c->depth) {
        struct bbolt_node *node = &c->path[c->depth - 1];
        uint64_t child = 0;
        if (node->next == node->count) {
            c->depth--;
            continue;
        }
        int r = read_entry(c->f, node, ret, &child);
        if (r < 0)
            return r;
        node->next++;
        if (!node->is_leaf) {
            r = push_page(c, child);
            if (r < 0)
                return r;
            continue;
        }
        if (c->last.p && slice_cmp(c->last, ret->key) >= 0)
            return entry_damaged(c->f, node->page, node->next - 1, "its key is out of order");
        c->last = ret->key;
        return 1;
    }
    return 0;
}

int bbolt_buckets(struct bbolt_cursor *c, struct bbolt_file *f)
{
    c->f = f;
    c->depth = 0;
    c->last = SLICE_EMPTY;
    return push_page(c, f->meta.root);
}

int bbolt_enter(struct bbolt_cursor *c, struct bbolt_file *f, const struct bbolt_pair *bucket)
{
    struct slice in = bucket->value;

    c->f = f;
    c->depth = 0;
    c->last = SLICE_EMPTY;
    if (!bucket->is_bucket || in.n < BBOLT_BUCKET_BYTES)
        return bbolt_damaged(f, bucket->page, "a pair where a bucket should be");
    uint64_t root = get_le64(in.p);
    if (root)
        return push_page(c, root);
    in = slice_skip(in, BBOLT_BUCKET_BYTES);
    if (in.n < BBOLT_HEAD_BYTES)
        return bbolt_damaged(f, bucket->page, "an inline bucket is cut short");
    struct bbolt_head h = bbolt_head_get(in.p);
    if (h.kind != BBOLT_LEAF)
        return bbolt_damaged(f, bucket->page, "an inline bucket is no leaf");
    return push_node(c, &h, in, 0);
}
