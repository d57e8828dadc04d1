#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/rng.h"
#include "etcd-client/key_tree.h"

#define KEYS 300

/* Checks heights, balance, and that the links visit the entries in the tree's order. */
static int check_subtree(const struct key_entry *e, const struct key_entry **expected)
{
    if (!e)
        return 0;
    const int left = check_subtree(e->child[0], expected);
    assert_ptr_equal(e, *expected);
    *expected = e->next;
    const int right = check_subtree(e->child[1], expected);
    assert_true(abs(left - right) < 2);
    assert_int_equal(e->height, 1 + MAX(left, right));
    return e->height;
}

static struct slice key_of(uint32_t i, uint8_t room[4])
{
    put_be32(room, i);
    return slice_of(room, 4);
}

static void check_against(const struct key_tree *t, struct key_entry *const model[KEYS])
{
    const struct key_entry *walk = t->first, *following = NULL;
    size_t n = 0, bytes = 0;
    uint8_t room[4];

    check_subtree(t->root, &walk);
    assert_null(walk);
    for (uint32_t i = KEYS; i-- > 0;) {
        if (model[i]) {
            assert_ptr_equal(model[i]->next, following);
            following = model[i];
            n++;
            bytes += key_entry_bytes(model[i]);
        }
        assert_ptr_equal(key_tree_get(t, key_of(i, room)), model[i]);
        assert_ptr_equal(key_tree_seek(t, key_of(i, room)), following);
    }
    assert_int_equal(t->n, n);
    assert_int_equal(t->bytes, bytes);
}

static void random_changes_match_an_array(void **state)
{
    for (uint64_t seed = 1; seed <= 9; seed++) {
        struct key_entry *model[KEYS] = {0};
        struct key_tree t = {0};
        struct rng rng;
        uint8_t room[4];

        rng_seed(&rng, seed);
        for (int step = 0; step < 1500; step++) {
            const uint32_t i = (uint32_t)rng_below(&rng, KEYS);
            const struct slice value = slice_of("abcdefgh", rng_below(&rng, 8));
            struct key_entry *entry =
                rng_below(&rng, 10) < seed ? key_entry_new(key_of(i, room), value) : NULL;
            struct key_entry *old =
                entry ? key_tree_put(&t, entry) : key_tree_remove(&t, key_of(i, room));
            assert_ptr_equal(old, model[i]);
            free(old);
            model[i] = entry;
            check_against(&t, model);
        }
        key_tree_deinit(&t);
    }
}

static void keys_in_order_leave_the_tree_shallow(void **state)
{
    struct key_tree t = {0};
    uint8_t room[4];

    for (uint32_t i = 0; i < 65535; i++)
        assert_null(key_tree_put(&t, key_entry_new(key_of(i, room), SLICE_EMPTY)));
    assert_int_equal(t.root->height, 16);
    for (uint32_t i = 0; i < 65535; i++)
        free(key_tree_remove(&t, key_of(i, room)));
    assert_true(!t.root && !t.first && t.n == 0 && t.bytes == 0);
}

static void a_walk_stays_within_its_prefix(void **state)
{
    static const char *const keys[] = {"/b/2", "/a", "/b", "/c", "/b/1", "/b0"};
    static const char *const cases[][2] = {
        {"/b/", "/b/1/b/2"}, {"/b", "/b/b/1/b/2/b0"}, {"/d", ""}, {"", "/a/b/b/1/b/2/b0/c"}};
    struct key_tree t = {0};

    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        assert_null(key_tree_put(&t, key_entry_new(slice_str(keys[i]), slice_str(keys[i]))));
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char seen[40] = "";
        key_tree_for_prefix (e, &t, slice_str(cases[i][0]))
            memcpy(seen + strlen(seen), key_entry_value(e).p, e->value_len);
        assert_string_equal(seen, cases[i][1]);
    }
    key_tree_deinit(&t);
}

static void draining_joins_the_lists(void **state)
{
    struct key_entry *rest = key_entry_new(SLICE_LIT("a"), SLICE_EMPTY);
    struct key_tree t = {0};

    assert_ptr_equal(key_tree_drain(&t, rest), rest);
    assert_null(key_tree_put(&t, key_entry_new(SLICE_LIT("y"), SLICE_EMPTY)));
    assert_null(key_tree_put(&t, key_entry_new(SLICE_LIT("x"), SLICE_EMPTY)));
    struct key_entry *all = key_tree_drain(&t, rest);
    assert_true(!t.root && t.n == 0);
    assert_int_equal(all->bytes[0], 'x');
    assert_ptr_equal(all->next->next, rest);
    key_tree_deinit(&(struct key_tree){.first = all});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_changes_match_an_array),
        cmocka_unit_test(keys_in_order_leave_the_tree_shallow),
        cmocka_unit_test(a_walk_stays_within_its_prefix),
        cmocka_unit_test(draining_joins_the_lists),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
