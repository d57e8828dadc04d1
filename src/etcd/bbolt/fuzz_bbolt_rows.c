/*
 * fuzz_bbolt_rows: any bytes as a pair of each bucket of upstream's. First byte: length of the key.
 */
#include "etcd/bbolt/facts.h"
#include "etcd/bbolt/kept.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define ARENA_BYTES_MAX (1u << 20)

static int nowhere(void *ctx, uint64_t offset, struct slice bytes)
{
    return 0;
}

static void check_facts(struct arena *a, const struct bbolt_pair *pair)
{
    static const char *const buckets[] = {"alarm",   "auth",    "authRoles",       "authUsers",
                                          "cluster", "members", "members_removed", "meta"};

    for (size_t i = 0; i < ARRAY_LEN(buckets); i++) {
        struct facts f = {0};
        struct bbolt_writer w;
        uint64_t bytes;
        arena_reset(a);
        if (facts_read(&f, a, slice_str(buckets[i]), pair))
            continue;
        /* What was taken can be written. */
        bbolt_writer_init(&w, nowhere, NULL);
        facts_write_first(&w, a, &f);
        facts_write_last(&w, a, &f);
        int r = bbolt_writer_finish(&w, &bytes);
        assert(r == 0 || arena_failed(a));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;
    struct row_key k;
    struct row_lease l;
    struct kept_row kept;

    size_t n = size ? MIN((size_t)data[0], size - 1) : 0;
    if (n == 0) /* the reader gives no pair without a key */
        return 0;
    struct bbolt_pair pair = {.key = {data + 1, n}, .value = {data + 1 + n, size - 1 - n}};
    arena_init(&a, ARENA_BYTES_MAX);
    if (!row_key_get(&pair, &a, &k))
        assert(k.main > 0 && k.sub >= 0 && (k.tombstone || !k.key.n || k.create > 0));
    if (!row_lease_get(&pair, &a, &l))
        assert(l.id != 0);
    if (!kept_get(&pair, &a, &kept))
        assert(kept.revs[0].main > 0 && kept.revs[kept.n - 1].main >= kept.revs[0].main);
    check_facts(&a, &pair);
    arena_deinit(&a);
    return 0;
}
