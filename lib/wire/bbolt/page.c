#include "wire/bbolt/page.h"

#define MAGIC   0xed0cdaedu
#define VERSION 2u
#define SUM_AT  56 /* of the root record: FNV-1a of what stands before */

struct bbolt_head bbolt_head_get(const uint8_t *p)
{
    struct bbolt_head h = {.id = get_le64(p), .overflow = get_le32(p + 12)};

    memcpy(&h.kind, p + 8, 2);
    memcpy(&h.count, p + 10, 2);
    return h;
}

void bbolt_head_put(uint8_t *p, const struct bbolt_head *h)
{
    put_le64(p, h->id);
    memcpy(p + 8, &h->kind, 2);
    memcpy(p + 10, &h->count, 2);
    put_le32(p + 12, h->overflow);
}

static uint64_t fnv1a(const uint8_t *p, size_t n)
{
    uint64_t h = 0xcbf29ce484222325u;

    for (size_t i = 0; i < n; i++)
        h = (h ^ p[i]) * 0x100000001b3u;
    return h;
}

/*  0 magic 4, 4 version 4, 8 page bytes 4, 12 flags 4,
 * 16 root page 8, 24 sequence of the root bucket 8, 32 freelist 8, 40 end 8, 48 txid 8, 56 sum 8 */
const char *bbolt_meta_get(const uint8_t *p, struct bbolt_meta *ret)
{
    *ret = (struct bbolt_meta){.page_bytes = get_le32(p + 8),
                               .root = get_le64(p + 16),
                               .freelist = get_le64(p + 32),
                               .end = get_le64(p + 40),
                               .txid = get_le64(p + 48)};
    if (get_be32(p) == MAGIC)
        return "written on a big-endian machine";
    if (get_le32(p) != MAGIC)
        return "not a bbolt database";
    if (get_le32(p + 4) != VERSION)
        return "of an unknown version of the format";
    if (get_le64(p + SUM_AT) != fnv1a(p, SUM_AT))
        return "its checksum is wrong";
    return NULL;
}

void bbolt_meta_put(uint8_t *p, const struct bbolt_meta *m)
{
    memset(p, 0, BBOLT_META_BYTES);
    put_le32(p, MAGIC);
    put_le32(p + 4, VERSION);
    put_le32(p + 8, m->page_bytes);
    put_le64(p + 16, m->root);
    put_le64(p + 32, m->freelist);
    put_le64(p + 40, m->end);
    put_le64(p + 48, m->txid);
    put_le64(p + SUM_AT, fnv1a(p, SUM_AT));
}
