/* A store with a log, and a second one that applies what the first has appended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/store/store_log.h"

#define BATCHES_MAX 8

static struct {
    struct store_log log;
    struct batch batches[BATCHES_MAX];
    size_t n, calls;
    int refusal;
    bool without_leader;
    struct store *leader, *follower;
    struct arena arena;
} w;

static int append(struct store_log *log, const struct batch *b, bool without_leader)
{
    w.calls++;
    w.without_leader = without_leader;
    if (w.refusal)
        return w.refusal;
    assert_true(w.n < BATCHES_MAX);
    w.batches[w.n] = *b;
    w.batches[w.n++].changes.p = arena_dup(&w.arena, b->changes.p, b->changes.n);
    return 0;
}

static int set_up(void **state)
{
    const struct store_conf conf = {.volatile_ = true};

    memset(&w, 0, sizeof w);
    w.log.append = append;
    arena_init(&w.arena, 1 << 20);
    assert_int_equal(store_open(&conf, &w.leader, NULL), 0);
    assert_int_equal(store_open(&conf, &w.follower, NULL), 0);
    store_set_log(w.leader, &w.log);
    store_set_log(w.follower, &w.log);
    return 0;
}

static int tear_down(void **state)
{
    store_close(w.leader);
    store_close(w.follower);
    arena_deinit(&w.arena);
    return 0;
}

static struct store_txn *begin(struct store *s)
{
    struct store_txn *t = NULL;

    assert_int_equal(store_begin(s, &w.arena, &t), 0);
    return t;
}

/* A NULL value deletes. */
static int write_key(struct store_txn *t, const char *key, const char *value)
{
    assert_int_equal(value ? store_put(t, slice_str(key), slice_str(value))
                           : store_delete(t, slice_str(key)),
                     0);
    return store_commit(t);
}

static bool holds(struct store *s, const char *key, const char *value)
{
    struct store_txn *t = begin(s);
    struct slice found;
    int r = store_get(t, slice_str(key), &found);
    bool same = value ? r == 0 && slice_eq_str(found, value) : r == -ENOENT;

    store_abort(t);
    return same;
}

static uint64_t index_of(struct store *s)
{
    struct log_position at;

    assert_int_equal(store_position(s, &at), 0);
    return at.index;
}

static void batches_apply_only_in_their_order(void **state)
{
    assert_int_equal(write_key(begin(w.leader), "a", "1"), 0);
    assert_int_equal(write_key(begin(w.leader), "b", ""), 0);
    assert_int_equal(write_key(begin(w.leader), "a", NULL), 0);
    assert_int_equal(store_apply(w.follower, &w.batches[1]), -ESTALE);
    assert_true(holds(w.follower, "b", NULL));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(store_apply(w.follower, &w.batches[i]), 0);
        assert_int_equal(store_apply(w.follower, &w.batches[i]), 0);
    }
    assert_int_equal(store_apply(w.follower, &w.batches[0]), -ESTALE);
    assert_true(holds(w.follower, "a", NULL) && holds(w.follower, "b", ""));
    assert_true(index_of(w.follower) == 3 && w.calls == 3);
}

static void a_batch_of_another_history_is_refused(void **state)
{
    assert_int_equal(write_key(begin(w.follower), "a", "other"), 0);
    assert_int_equal(write_key(begin(w.leader), "a", "1"), 0);
    assert_int_equal(write_key(begin(w.leader), "a", "2"), 0);
    assert_int_equal(store_apply(w.follower, &w.batches[2]), -ESTALE);
}

static void what_the_log_refuses_is_not_visible_nor_offered_again(void **state)
{
    static const int refusals[] = {ERR_NOT_LEADER, STORE_UNCONFIRMED, -ENOSPC, -EAGAIN};

    for (size_t i = 0; i < ARRAY_LEN(refusals); i++) {
        w.refusal = refusals[i];
        assert_int_equal(write_key(begin(w.leader), "a", "1"), refusals[i]);
        assert_true(holds(w.leader, "a", NULL) && index_of(w.leader) == 0 && w.calls == i + 1);
    }
    w.refusal = 0;
    assert_int_equal(write_key(begin(w.leader), "a", "1"), 0);
    assert_true(w.batches[0].position.index == 1 && !w.without_leader);
}

static void an_applied_batch_conflicts_like_a_write(void **state)
{
    struct store_txn *t = begin(w.follower);
    struct slice value;

    assert_int_equal(store_get(t, SLICE_LIT("a"), &value), -ENOENT);
    assert_int_equal(write_key(begin(w.leader), "a", "1"), 0);
    assert_int_equal(store_apply(w.follower, &w.batches[0]), 0);
    assert_int_equal(write_key(t, "b", "2"), -EAGAIN);
    assert_int_equal(w.calls, 1);
}

static void a_replacement_needs_no_leader_and_no_history(void **state)
{
    struct store_txn *t = begin(w.follower);

    store_allow_without_leader(t);
    assert_int_equal(write_key(t, "old", "1"), 0);
    assert_true(w.without_leader);
    assert_int_equal(write_key(begin(w.leader), "a", "1"), 0);
    assert_int_equal(store_replace(w.leader, SLICE_LIT("\x01\0\0\0\x01\0\0\0kv")), 0);
    assert_true(w.without_leader && w.batches[2].replaces);
    assert_int_equal(store_apply(w.follower, &w.batches[2]), 0);
    assert_true(holds(w.follower, "old", NULL) && holds(w.follower, "k", "v"));
    assert_int_equal(index_of(w.follower), 2);
}

static void malformed_changes_are_refused_whole(void **state)
{
    struct batch b = {{1, 1}, .changes = SLICE_LIT("\x01\0\0\0\x01\0\0\0kv\x01\0\0\0\0\0\0\0/")};

    assert_int_equal(store_apply(w.follower, &b), ERR_MALFORMED);
    assert_true(holds(w.follower, "k", NULL) && index_of(w.follower) == 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(batches_apply_only_in_their_order),
        TEST(a_batch_of_another_history_is_refused),
        TEST(what_the_log_refuses_is_not_visible_nor_offered_again),
        TEST(an_applied_batch_conflicts_like_a_write),
        TEST(a_replacement_needs_no_leader_and_no_history),
        TEST(malformed_changes_are_refused_whole),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
