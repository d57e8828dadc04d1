/* The file has a block for each chunk: a struct page_summary for each page, and then for each sound
 * leaf a struct leaf_head, its first and last key, and its big nodes. */
#include "etcd/store/db_summary.h"

#include <fcntl.h>

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/file.h"
#include "base/lmdb_pages.h"
#include "etcd/store/db_internal.h"
#include "etcd/store/db_walk.h"
#include "etcd/store/pace.h"

/* The summary's file is written back after this many bytes. More dirty data would hold up the log's
 * syncs. */
#define WRITE_BACK_BYTES (512u << 10)
#define VALUE_HEAD_BYTES (PAGE_HEADER + TABLE_HEAD)
#define NO_CHUNK         UINT64_MAX

/* Any page but a valid leaf may be part of a large value, so its summary has the checksum of its
 * bytes. */
enum page_kind { KIND_OTHER, KIND_VALUE_BEGINS, KIND_LEAF };
#define NUMBER_BITS 30

struct page_summary {
    unsigned kind : 2;
    /* For a value's first page, its number of pages. For a leaf, its offset in the block. */
    unsigned number : NUMBER_BITS;
    /* The checksum of the page, or for a value's first page, of all after the head. */
    uint32_t crc;
    uint32_t record_crc; /* This is the checksum that a value begins with. */
};

struct leaf_head {
    uint64_t inline_sum;
    uint32_t inline_count, big_bytes;
    uint32_t first_key_bytes, last_key_bytes;
};

struct block_place {
    uint64_t offset;
    /* the length and checksum of a chunk's block; bytes is 0 if it has no block */
    uint32_t bytes, crc;
};

struct block {
    uint64_t chunk;
    struct buf bytes;
};

struct db_summary {
    int fd;
    uint64_t file_bytes, written_bytes;
    uint32_t page_bytes;
    struct block_place *places;
    struct block leaves,
        /* Two cached blocks, so that a leaf's block stays in memory while its values are looked
         * up. */
        values;
    struct buf new_block;
    uint8_t *chunk, *scratch, *zeros;
    /* The checksums of as many zero bytes as page_summary.crc covers for a page and for a value. */
    uint32_t zero_page_crc, zero_value_crc;
};

struct db_summary *db_summary_new(const char *dir, uint64_t file_bytes, uint32_t page_bytes)
{
    struct db_summary *s = xmalloc(sizeof *s);
    const struct buf empty = {.max = 4 * DB_SUMMARY_CHUNK_BYTES};

    assert(DB_SUMMARY_CHUNK_BYTES % page_bytes == 0);
    *s = (struct db_summary){.fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600),
                             .file_bytes = file_bytes,
                             .page_bytes = page_bytes,
                             .leaves = {NO_CHUNK, empty},
                             .values = {NO_CHUNK, empty},
                             .new_block = empty};
    s->places = xcalloc(file_bytes / DB_SUMMARY_CHUNK_BYTES + 1, sizeof *s->places);
    s->scratch = xmalloc(LMDB_SCRATCH_BYTES(page_bytes));
    s->zeros = xcalloc(1, page_bytes);
    s->zero_page_crc = crc32c(0, s->zeros, page_bytes);
    s->zero_value_crc = crc32c(0, s->zeros, page_bytes - VALUE_HEAD_BYTES);
    return s;
}

int db_summary_free(struct db_summary *s)
{
    if (!s)
        return -1;
    const int fd = s->fd;
    buf_deinit(&s->leaves.bytes);
    buf_deinit(&s->values.bytes);
    buf_deinit(&s->new_block);
    free(s->places);
    db_read_buffer_free(s->chunk, DB_SUMMARY_CHUNK_BYTES);
    free(s->scratch);
    free(s->zeros);
    free(s);
    return fd;
}

uint32_t db_summary_page_bytes(const struct db_summary *s)
{
    return s->page_bytes;
}

/* --- adding chunks --- */

static struct node leaf_node(const struct db_summary *s, const uint8_t *page, size_t i)
{
    return node_parse(node_head(page, i), false, s->page_bytes);
}

/* Returns whether the node is a record that the walk would accept, and counts it. */
static bool count_record(const struct node *node, struct slice previous_key, struct leaf_head *head)
{
    if (node->key.n > DB_KEY_BYTES_MAX || slice_cmp(node->key, previous_key) <= 0)
        return false;
    if (node->flags == NODE_TABLE || node->bytes < TABLE_HEAD)
        return false;
    if (node->pages) {
        head->big_bytes += (uint32_t)big_node_bytes(node);
        return true;
    }
    const struct slice payload = slice_of(node->data + TABLE_HEAD, node->bytes - TABLE_HEAD);
    const uint32_t crc = get_le32(node->data);
    head->inline_count++;
    head->inline_sum += crc;
    return table_crc(node->key, payload) == crc;
}

/* Returns whether the page is a sound leaf, and has been appended to the new block. */
static bool append_leaf(struct db_summary *s, const uint8_t *page, uint64_t number)
{
    struct leaf_head head = {0};
    struct slice last_key = SLICE_EMPTY;

    if (word(page + PAGE_FLAGS) != LEAF ||
        !lmdb_page_valid(page, number, s->page_bytes, s->scratch) || count_nodes(page) == 0)
        return false;
    for (size_t i = 0; i < count_nodes(page); i++) {
        const struct node node = leaf_node(s, page, i);
        if (!count_record(&node, last_key, &head))
            return false;
        last_key = node.key;
    }
    const struct slice first_key = leaf_node(s, page, 0).key;
    head.first_key_bytes = (uint32_t)first_key.n;
    head.last_key_bytes = (uint32_t)last_key.n;
    int r = buf_append(&s->new_block, &head, sizeof head);
    r = r ?: buf_append_slice(&s->new_block, first_key);
    r = r ?: buf_append_slice(&s->new_block, last_key);
    for (size_t i = 0; r == 0 && head.big_bytes && i < count_nodes(page); i++) {
        const struct node node = leaf_node(s, page, i);
        if (node.pages)
            r = buf_append(&s->new_block, node_head(page, i), big_node_bytes(&node));
    }
    return r == 0;
}

static struct page_summary summarize(struct db_summary *s, const uint8_t *page, uint64_t number)
{
    const uint32_t offset = (uint32_t)s->new_block.n, pages = get_le32(page + PAGE_LOWER);
    const bool begins_value = get_le64(page) == number && word(page + PAGE_FLAGS) == OVERFLOWS;
    const uint32_t mask = (1u << NUMBER_BITS) - 1;

    if (append_leaf(s, page, number))
        return (struct page_summary){.kind = KIND_LEAF, .number = offset & mask};
    if (!begins_value || pages > mask)
        return (struct page_summary){.kind = KIND_OTHER, .crc = crc32c(0, page, s->page_bytes)};
    return (struct page_summary){
        .kind = KIND_VALUE_BEGINS,
        .number = pages & mask,
        .crc = crc32c(0, page + VALUE_HEAD_BYTES, s->page_bytes - VALUE_HEAD_BYTES),
        .record_crc = get_le32(page + PAGE_HEADER)};
}

static void write_new_block(struct db_summary *s, struct block_place *ret)
{
    const struct slice block = buf_slice(&s->new_block);

    if (pwrite(s->fd, block.p, block.n, (off_t)s->written_bytes) != (ssize_t)block.n)
        return;
    *ret = (struct block_place){s->written_bytes, (uint32_t)block.n, crc32c(0, block.p, block.n)};
    /* Write errors need no handling: a block that the disk has lost fails its checksum when it is
     * read. */
    if (s->written_bytes % WRITE_BACK_BYTES + block.n >= WRITE_BACK_BYTES)
        (void)file_write_back(s->fd);
    s->written_bytes += block.n;
}

static size_t chunk_bytes(const struct db_summary *s, uint64_t offset)
{
    assert(offset < s->file_bytes && offset % DB_SUMMARY_CHUNK_BYTES == 0);
    return MIN(s->file_bytes - offset, (uint64_t)DB_SUMMARY_CHUNK_BYTES);
}

void db_summary_add(struct db_summary *s, uint64_t offset, struct slice chunk)
{
    const size_t pages = chunk.n / s->page_bytes;

    assert(chunk.n == chunk_bytes(s, offset));
    buf_clear(&s->new_block);
    if (s->fd < 0 || buf_reserve(&s->new_block, pages * sizeof(struct page_summary)) < 0)
        return;
    s->new_block.n = pages * sizeof(struct page_summary);
    for (size_t i = 0; i < pages; i++) {
        const struct page_summary page =
            summarize(s, chunk.p + i * s->page_bytes, offset / s->page_bytes + i);
        memcpy(s->new_block.p + i * sizeof page, &page, sizeof page);
    }
    write_new_block(s, &s->places[offset / DB_SUMMARY_CHUNK_BYTES]);
}

static bool is_missing(const struct db_summary *s, uint64_t offset)
{
    return s->fd >= 0 && s->places[offset / DB_SUMMARY_CHUNK_BYTES].bytes == 0;
}

void db_summary_add_from(struct db_summary *s, uint64_t offset, int fd)
{
    const size_t n = chunk_bytes(s, offset);

    if (!is_missing(s, offset))
        return;
    cleanup_close int direct_fd = db_open_direct(fd);
    s->chunk = s->chunk ?: db_read_buffer(DB_SUMMARY_CHUNK_BYTES);
    if (pread(direct_fd >= 0 ? direct_fd : fd, s->chunk, n, (off_t)offset) == (ssize_t)n)
        db_summary_add(s, offset, slice_of(s->chunk, n));
}

void db_summary_complete(struct db_summary *s, int fd, struct db *db)
{
    for (uint64_t offset = 0; offset < s->file_bytes; offset += DB_SUMMARY_CHUNK_BYTES) {
        if (!is_missing(s, offset))
            continue;
        if (db_views_stopped(db) || db_copy_fits(db, 0) < 0)
            return;
        const uint64_t began_ns = clock_mono_ns(&clock_system);
        db_summary_add_from(s, offset, fd);
        (void)pace_wait(PACE_READ, DB_SUMMARY_CHUNK_BYTES / PACE_OP_BYTES, began_ns);
    }
}

/* --- looking pages up --- */

static bool load_block(const struct db_summary *s, uint64_t chunk, struct block *block)
{
    const struct block_place *place = &s->places[chunk];

    if (block->chunk == chunk)
        return true;
    block->chunk = NO_CHUNK;
    buf_clear(&block->bytes);
    if (place->bytes == 0 || buf_reserve(&block->bytes, place->bytes) < 0)
        return false;
    const ssize_t got = pread(s->fd, block->bytes.p, place->bytes, (off_t)place->offset);
    pace_mapped_read();
    if (got != (ssize_t)place->bytes || crc32c(0, block->bytes.p, place->bytes) != place->crc)
        return false;
    block->chunk = chunk;
    return true;
}

static bool find_page(const struct db_summary *s, uint64_t page, struct block *block,
                      struct page_summary *ret)
{
    const uint64_t chunk_pages = DB_SUMMARY_CHUNK_BYTES / s->page_bytes;

    if (page >= s->file_bytes / s->page_bytes || !load_block(s, page / chunk_pages, block))
        return false;
    memcpy(ret, block->bytes.p + page % chunk_pages * sizeof *ret, sizeof *ret);
    return true;
}

bool db_summary_leaf(struct db_summary *s, uint64_t page, struct db_leaf_summary *ret)
{
    struct page_summary found;
    struct leaf_head head;

    if (!find_page(s, page, &s->leaves, &found) || found.kind != KIND_LEAF)
        return false;
    const uint8_t *at = s->leaves.bytes.p + found.number;
    memcpy(&head, at, sizeof head);
    ret->first_key = slice_of(at + sizeof head, head.first_key_bytes);
    ret->last_key = slice_of(ret->first_key.p + ret->first_key.n, head.last_key_bytes);
    ret->big_nodes = slice_of(ret->last_key.p + ret->last_key.n, head.big_bytes);
    ret->inline_records = (struct table_sum){.count = head.inline_count, .sum = head.inline_sum};
    return true;
}

/* A CRC is linear: crc32c(c, bytes) is crc32c(c, zeros) ^ crc32c(0, zeros) ^ crc32c(0, bytes). So
 * the key's checksum can be continued over pages of which only their own checksums are known. */
static uint32_t continue_crc(const struct db_summary *s, uint32_t crc, struct page_summary page)
{
    if (page.kind == KIND_VALUE_BEGINS)
        return crc32c(crc, s->zeros, s->page_bytes - VALUE_HEAD_BYTES) ^ s->zero_value_crc ^
               page.crc;
    return crc32c(crc, s->zeros, s->page_bytes) ^ s->zero_page_crc ^ page.crc;
}

bool db_summary_value(struct db_summary *s, const struct node *node, uint32_t *ret_crc)
{
    struct page_summary first, next;

    assert(node->pages > 0 && node->bytes >= TABLE_HEAD);
    if (!find_page(s, node->page, &s->values, &first) || first.kind != KIND_VALUE_BEGINS ||
        first.number != node->pages)
        return false;
    uint32_t crc = continue_crc(s, table_crc(node->key, SLICE_EMPTY), first);
    for (uint64_t i = 1; i < node->pages; i++) {
        if (!find_page(s, node->page + i, &s->values, &next) || next.kind != KIND_OTHER)
            return false;
        crc = continue_crc(s, crc, next);
    }
    /* The rest of the last page has zeros, unless an earlier release wrote it (db_put_padded). */
    const size_t padding = node->pages * s->page_bytes - PAGE_HEADER - node->bytes;
    *ret_crc = first.record_crc;
    return crc == crc32c(first.record_crc, s->zeros, padding);
}
