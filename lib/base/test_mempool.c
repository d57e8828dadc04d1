#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/mempool.h"
#include "base/rng.h"

static void blocks_are_aligned_and_their_own(void **state)
{
    static const size_t sizes[] = {0, 1, 31, 32, 33, 100, 480, 512, 513, 4000, 100000};
    struct mempool *p = mempool_new(1 << 20, false);
    uint8_t *blocks[ARRAY_LEN(sizes)];

    for (int round = 0; round < 3; round++) {
        for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
            blocks[i] = mempool_take(p, sizes[i]);
            assert_non_null(blocks[i]);
            assert_int_equal((uintptr_t)blocks[i] % _Alignof(max_align_t), 0);
            memset(blocks[i], (int)i, sizes[i]);
        }
        for (size_t i = 0; i < ARRAY_LEN(sizes); i++)
            for (size_t j = 0; j < sizes[i]; j++)
                assert_int_equal(blocks[i][j], i);
        for (size_t i = 0; i < ARRAY_LEN(sizes); i++)
            mempool_give(p, blocks[i]);
    }
    mempool_give(p, NULL);
    mempool_free(p);
    mempool_free(NULL);
}

static void zeroed_blocks_are_zero_also_when_used_before(void **state)
{
    struct mempool *p = mempool_new(1 << 20, false);

    for (int round = 0; round < 2; round++) {
        uint8_t *b = mempool_take_zeroed(p, 10, 10);
        for (size_t i = 0; i < 100; i++)
            assert_int_equal(b[i], 0);
        memset(b, 'x', 100);
        mempool_give(p, b);
    }
    assert_null(mempool_take_zeroed(p, SIZE_MAX / 2, 3));
    assert_null(mempool_take(p, SIZE_MAX));
    mempool_free(p);
}

static void a_pool_that_wipes_keeps_no_content(void **state)
{
    struct mempool *p = mempool_new(1 << 20, true);
    uint8_t *b = mempool_take(p, 100);

    memset(b, 'x', 100);
    mempool_give(p, b);
    uint8_t *again = mempool_take(p, 100);
    if (again == b) /* not with the address sanitizer, where nothing is kept */
        for (size_t i = 0; i < 100; i++)
            assert_int_equal(again[i], 0);
    mempool_give(p, again);
    mempool_free(p);
}

static void resized_blocks_keep_their_content(void **state)
{
    struct mempool *p = mempool_new(1 << 20, false);
    struct rng rng;
    uint8_t *b = NULL;
    size_t had = 0;

    rng_seed(&rng, 7);
    for (int i = 0; i < 1000; i++) {
        size_t n = rng_below(&rng, i % 10 ? 600 : 5000);
        b = mempool_resize(p, b, n);
        assert_non_null(b);
        for (size_t j = 0; j < MIN(n, had); j++)
            assert_int_equal(b[j], (uint8_t)j);
        for (size_t j = 0; j < n; j++)
            b[j] = (uint8_t)j;
        had = n;
    }
    assert_null(mempool_resize(p, b, SIZE_MAX));
    mempool_give(p, b);
    mempool_free(p);
}

static void a_block_given_back_is_the_next_of_its_size(void **state)
{
#ifdef __SANITIZE_ADDRESS__
    print_message("with a sanitizer, no block is kept\n");
    skip();
#endif
    struct mempool *p = mempool_new(100, false);
    void *a = mempool_take(p, 60), *b = mempool_take(p, 64);

    mempool_give(p, a);
    mempool_give(p, b); /* past the 100 bytes: not kept */
    assert_ptr_equal(mempool_take(p, 40), a);
    mempool_give(p, a);
    mempool_free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocks_are_aligned_and_their_own),
        cmocka_unit_test(zeroed_blocks_are_zero_also_when_used_before),
        cmocka_unit_test(a_pool_that_wipes_keeps_no_content),
        cmocka_unit_test(resized_blocks_keep_their_content),
        cmocka_unit_test(a_block_given_back_is_the_next_of_its_size),
    };

    return cmocka_run_group_tests_name("mempool", tests, NULL, NULL);
}
