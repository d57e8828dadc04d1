/*
 * arena_testing: an arena for a test or a group of tests, as cmocka's setup and teardown. Tests
 * find it as `arena`, and in *state.
 */
#ifndef BASE_ARENA_TESTING_H
#define BASE_ARENA_TESTING_H

#include "base/arena.h"

#ifndef ARENA_OF_TEST_BYTES /* a test that needs another size defines it first */
#define ARENA_OF_TEST_BYTES ((size_t)1 << 20)
#endif

static struct arena arena;

static int setup_arena(void **state)
{
    arena_init(&arena, ARENA_OF_TEST_BYTES);
    *state = &arena;
    return 0;
}

static int teardown_arena(void **state)
{
    arena_deinit(&arena);
    return 0;
}

#endif
