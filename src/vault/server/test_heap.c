#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <malloc.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/util.h"
#include "vault/server/heap.h"

enum { THREADS = 4, BLOCKS = 400, BYTES = 4000, KEPT_EACH = 100 }; /* within 8 MiB of locks */

static uint8_t *blocks[THREADS][BLOCKS];
static pthread_barrier_t all_have_an_arena;

static void *fill(void *arg)
{
    uint8_t **mine = arg;

    for (int i = 0; i < BLOCKS; i++) {
        mine[i] = memset(xmalloc(BYTES), 7, BYTES);
        (void)mlock(mine[i], BYTES);
    }
    pthread_barrier_wait(&all_have_an_arena);
    return NULL;
}

static bool is_resident(void *p)
{
    unsigned char in = 0;

    return mincore((void *)((uintptr_t)p & -(uintptr_t)getpagesize()), 1, &in) == 0 && in & 1;
}

/* Not with another allocator, an old kernel, large pages, or an emulator that takes no advice. */
static bool can_discard(void)
{
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    return false;
#endif
    static uint8_t page[4096] __attribute__((aligned(4096)));

    page[0] = 1;
    return getpagesize() == sizeof page && madvise(page, sizeof page, MADV_DONTNEED_LOCKED) == 0 &&
           page[0] == 0;
}

static void locked_free_pages_of_every_arena_go_back(void **state)
{
    pthread_t threads[THREADS];

    if (!can_discard()) {
        print_message(
            "with a sanitizer, or if the kernel or the emulator has no way, no page goes back\n");
        skip();
    }
    mallopt(M_PERTURB, 0); /* meson has free() write to all it gets */
    heap_setup();
    pthread_barrier_init(&all_have_an_arena, NULL, THREADS);
    for (int t = 0; t < THREADS; t++)
        assert_int_equal(pthread_create(&threads[t], NULL, fill, blocks[t]), 0);
    for (int t = 0; t < THREADS; t++) {
        pthread_join(threads[t], NULL);
        for (int i = 0; i < BLOCKS; i++)
            if (i % KEPT_EACH)
                free(blocks[t][i]);
    }
    heap_give_back();
    for (int t = 0; t < THREADS; t++) {
        int resident = 0;
        for (int i = 0; i < BLOCKS; i++)
            resident += is_resident(blocks[t][i]);
        assert_uint_in_range(resident, 0, BLOCKS / 4);
        for (int i = 0; i < BLOCKS; i += KEPT_EACH)
            assert_null(memchr(blocks[t][i], 0, BYTES));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(locked_free_pages_of_every_arena_go_back)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
