/* A store with a log, and a second one that applies what the first has appended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <semaphore.h>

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

static void several_batches_apply_together_or_not_at_all(void **state)
{
    static const struct {
        size_t batches[3], n;
        int result;
        uint64_t index;
    } steps[] = {
        {{1, 2}, 2, -ESTALE, 0}, {{0, 2}, 2, -ESTALE, 0}, {{0, 1, 2}, 3, 0, 3},
        {{0, 1, 2}, 3, 0, 3},    {{2, 3}, 2, -ESTALE, 3}, {{3}, 1, 0, 4},
    };

    assert_int_equal(write_key(begin(w.leader), "a", "1"), 0);
    assert_int_equal(write_key(begin(w.leader), "b", "2"), 0);
    assert_int_equal(write_key(begin(w.leader), "a", NULL), 0);
    assert_int_equal(write_key(begin(w.leader), "b", "4"), 0);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        uint64_t index = steps[i].index;
        struct batch list[3];
        for (size_t k = 0; k < steps[i].n; k++)
            list[k] = w.batches[steps[i].batches[k]];
        assert_int_equal(store_apply_all(w.follower, list, steps[i].n), steps[i].result);
        assert_int_equal(index_of(w.follower), index);
        assert_true(holds(w.follower, "a", NULL));
        assert_true(holds(w.follower, "b", index == 4 ? "4" : index ? "2" : NULL));
    }
}

static bool has_log_state(struct store *s, const char *expected)
{
    cleanup_buf struct buf found = {.max = STORE_LOG_STATE_MAX};

    assert_int_equal(store_get_log_state(s, &found), 0);
    return slice_eq_str(buf_slice(&found), expected);
}

static void the_log_state_needs_its_batch_and_makes_none(void **state)
{
    static const struct {
        const char *put;
        uint64_t index;
        int result;
        const char *found;
    } steps[] = {{"", 0, 0, ""},         {"x", 2, -ESTALE, ""}, {"x", 1, 0, "x"},
                 {"y", 2, -ESTALE, "x"}, {"z", 0, 0, "z"},      {"", 0, 0, ""}};

    assert_int_equal(write_key(begin(w.leader), "a", "1"), 0);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        assert_int_equal(store_put_log_state(w.leader, slice_str(steps[i].put), steps[i].index),
                         steps[i].result);
        assert_true(has_log_state(w.leader, steps[i].found));
    }
    assert_true(w.calls == 1 && index_of(w.leader) == 1);
}

static void only_a_replacement_without_a_log_drops_the_log_state(void **state)
{
    struct store *alone;

    assert_int_equal(store_open(&(struct store_conf){.volatile_ = true}, &alone, NULL), 0);
    struct store *const stores[] = {w.leader, w.follower, alone};
    for (size_t i = 0; i < ARRAY_LEN(stores); i++) {
        struct store *s = stores[i];
        assert_int_equal(store_put_log_state(s, SLICE_LIT("x"), 0), 0);
        assert_int_equal(s == w.follower ? store_apply(s, &w.batches[0])
                                         : store_replace(s, SLICE_LIT("\x01\0\0\0\x01\0\0\0kv")),
                         0);
        assert_true(holds(s, "k", "v") && has_log_state(s, s == alone ? "" : "x"));
    }
    store_close(alone);
}

static void a_commit_counts_although_the_log_is_unused(void **state)
{
    w.refusal = STORE_LOG_UNUSED;
    assert_int_equal(write_key(begin(w.leader), "a", "1"), 0);
    assert_true(holds(w.leader, "a", "1") && index_of(w.leader) == 1);
    w.refusal = 0;
    assert_int_equal(write_key(begin(w.leader), "a", "2"), 0);
    assert_int_equal(w.batches[0].position.index, 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static sem_t ended;
static struct store_txn *waiting[3];

static void note_end(void *ctx)
{
    sem_post(&ended);
}

static int append_while_others_come(struct store_log *log, const struct batch *b,
                                    bool without_leader)
{
    log->append = append;
    for (size_t i = 0; i < ARRAY_LEN(waiting); i++)
        store_commit_async(waiting[i], note_end, NULL);
    assert_int_equal(sem_trywait(&ended), -1);
    return append(log, b, without_leader);
}

static void asynchronous_commits_share_a_batch_and_keep_their_own_results(void **state)
{
    static const char *const keys[] = {"b", "a", "c"};
    struct slice value;

    sem_init(&ended, 0, 0);
    for (size_t i = 0; i < ARRAY_LEN(waiting); i++) {
        waiting[i] = begin(w.leader);
        if (i == 1)
            assert_int_equal(store_get(waiting[i], slice_str(keys[i]), &value), -ENOENT);
        assert_int_equal(store_put(waiting[i], slice_str(keys[i]), SLICE_LIT("later")), 0);
    }
    w.log.append = append_while_others_come;
    assert_int_equal(write_key(begin(w.leader), "a", "first"), 0);
    for (size_t i = 0; i < ARRAY_LEN(waiting); i++)
        sem_wait(&ended);
    for (size_t i = 0; i < ARRAY_LEN(waiting); i++) {
        assert_int_equal(store_commit(waiting[i]), i == 1 ? -EAGAIN : 0);
        assert_true(holds(w.leader, keys[i], i == 1 ? "first" : "later"));
    }
    assert_int_equal(w.n, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(batches_apply_only_in_their_order),
        TEST(a_batch_of_another_history_is_refused),
        TEST(what_the_log_refuses_is_not_visible_nor_offered_again),
        TEST(an_applied_batch_conflicts_like_a_write),
        TEST(a_replacement_needs_no_leader_and_no_history),
        TEST(malformed_changes_are_refused_whole),
        TEST(several_batches_apply_together_or_not_at_all),
        TEST(the_log_state_needs_its_batch_and_makes_none),
        TEST(only_a_replacement_without_a_log_drops_the_log_state),
        TEST(a_commit_counts_although_the_log_is_unused),
        TEST(asynchronous_commits_share_a_batch_and_keep_their_own_results),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
