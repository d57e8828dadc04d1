/*
 * test_pages: a bbolt database made by hand, page by page, so that a test can have what our writer
 * never makes: inline and nested buckets, other page sizes, damage.
 */
#ifndef WIRE_BBOLT_TEST_PAGES_H
#define WIRE_BBOLT_TEST_PAGES_H

#include "wire/bbolt/page.h"

struct test_pages {
    uint8_t *p;
    size_t n;
    uint32_t page_bytes;
};
struct test_entry {
    const char *key;
    struct slice value; /* of a leaf */
    bool is_bucket;
    uint64_t child; /* of a branch */
};

static inline uint8_t *test_page(const struct test_pages *t, uint64_t id)
{
    return t->p + id * t->page_bytes;
}

static inline void test_root(struct test_pages *t, unsigned which, uint64_t root, uint64_t txid)
{
    struct bbolt_head h = {.id = which, .kind = BBOLT_META};
    struct bbolt_meta m = {t->page_bytes, root, BBOLT_NO_FREELIST, t->n / t->page_bytes, txid};

    bbolt_head_put(test_page(t, which), &h);
    bbolt_meta_put(test_page(t, which) + BBOLT_HEAD_BYTES, &m);
}

/* pages: in all. Both root records point at page 2. */
static inline void test_pages_init(struct test_pages *t, uint32_t page_bytes, size_t pages)
{
    *t = (struct test_pages){xcalloc(pages, page_bytes), pages * page_bytes, page_bytes};
    test_root(t, 0, 2, 6);
    test_root(t, 1, 2, 5);
}

/* Entries at p, which may be a page or an inline one; the bytes used. */
static inline size_t test_fill(uint8_t *p, uint64_t id, enum bbolt_page_kind kind,
                               const struct test_entry *entries, unsigned n)
{
    struct bbolt_head h = {.id = id, .kind = (uint16_t)kind, .count = (uint16_t)n};
    size_t at = BBOLT_HEAD_BYTES + n * (size_t)BBOLT_ELEMENT_BYTES;

    bbolt_head_put(p, &h);
    for (unsigned i = 0; i < n; i++) {
        size_t element = BBOLT_HEAD_BYTES + i * (size_t)BBOLT_ELEMENT_BYTES;
        bool is_leaf = kind == BBOLT_LEAF;
        size_t key_bytes = strlen(entries[i].key);
        uint8_t *place = p + element + (is_leaf ? 4 : 0);
        put_le32(place, (uint32_t)(at - element));
        put_le32(place + 4, (uint32_t)key_bytes);
        memcpy(p + at, entries[i].key, key_bytes);
        at += key_bytes;
        if (!is_leaf) {
            put_le64(p + element + 8, entries[i].child);
            continue;
        }
        put_le32(p + element, entries[i].is_bucket ? BBOLT_LEAF_BUCKET : 0);
        put_le32(p + element + 12, (uint32_t)entries[i].value.n);
        if (entries[i].value.n)
            memcpy(p + at, entries[i].value.p, entries[i].value.n);
        at += entries[i].value.n;
    }
    return at;
}

/* The value of a bucket whose pairs begin at that page. */
struct test_bucket {
    uint8_t raw[BBOLT_BUCKET_BYTES];
};
static inline struct test_bucket test_bucket_at(uint64_t page)
{
    struct test_bucket b = {{0}};

    put_le64(b.raw, page);
    return b;
}

#endif
