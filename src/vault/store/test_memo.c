#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <pthread.h>
#include <unistd.h>
#include <stdatomic.h>

#include "vault/store/store_internal.h"
#include "vault/store/view_testing.h"

/* Objects are copies of the text; counted as they come and go. */
static atomic_int decoded, destroyed;

static int decode_text(void *ctx, struct slice plain, void **ret)
{
    if (slice_eq_str(plain, "bad"))
        return ERR_DATA_DAMAGED;
    atomic_fetch_add(&decoded, 1);
    *ret = xasprintf("%s%.*s", ctx ? (const char *)ctx : "", (int)plain.n, plain.p);
    return 0;
}

static void destroy_text(void *object)
{
    atomic_fetch_add(&destroyed, 1);
    free(object);
}

static const struct memo_kind text = {"text", decode_text, destroy_text};
static const struct memo_kind other = {"other", decode_text, destroy_text};

static int setup(void **state)
{
    atomic_store(&decoded, 0);
    atomic_store(&destroyed, 0);
    return setup_vault(state);
}

/* Whatever was decoded is gone with the memo. */
static int teardown(void **state)
{
    int r = teardown_vault(state);

    return atomic_load(&decoded) == atomic_load(&destroyed) ? r : -1;
}

static const char *get(struct test_request *rq, const char *key)
{
    const void *object = NULL;
    int r = memo_get(&rq->view, &text, S(key), NULL, &object);

    assert_true(r == 0 || r == -ENOENT);
    return r == 0 ? object : "absent";
}

static void assert_gets(struct test_vault *tv, const char *key, const char *want, int want_decoded)
{
    struct test_request rq;

    begin_request(tv, &rq, "");
    assert_string_equal(get(&rq, key), want);
    assert_int_equal(atomic_load(&decoded), want_decoded);
    drop_request(&rq);
}

static void an_object_is_decoded_once_until_it_changes(void **state)
{
    assert_int_equal(view_put_now(*state, "a", "1"), 0);
    assert_gets(*state, "a", "1", 1);
    assert_gets(*state, "a", "1", 1);
    assert_int_equal(view_put_now(*state, "b", "1"), 0);
    assert_gets(*state, "a", "1", 1);
    assert_int_equal(view_put_now(*state, "a", "2"), 0);
    assert_gets(*state, "a", "2", 2);
    assert_gets(*state, "a", "2", 2);
    assert_int_equal(view_put_now(*state, "a", NULL), 0);
    assert_gets(*state, "a", "absent", 2);
}

static void own_writes_are_seen_and_not_kept(void **state)
{
    struct test_request rq;

    assert_int_equal(view_put_now(*state, "a", "1"), 0);
    assert_gets(*state, "a", "1", 1);
    begin_request(*state, &rq, "");
    assert_int_equal(view_put(&rq.view, S("a"), S("2")), 0);
    assert_string_equal(get(&rq, "a"), "2");
    assert_gets(*state, "a", "1", 2);
    assert_int_equal(view_delete(&rq.view, S("a")), 0);
    assert_string_equal(get(&rq, "a"), "absent");
    drop_request(&rq);
    assert_gets(*state, "a", "1", 2);

    begin_request(*state, &rq, "");
    assert_int_equal(view_put(&rq.view, S("new"), S("2")), 0);
    assert_string_equal(get(&rq, "new"), "2");
    drop_request(&rq);
    assert_gets(*state, "new", "absent", 3);
}

/* What a later transaction has put into the table is not what an earlier snapshot holds. */
static void an_own_write_is_decoded_once(void **state)
{
    struct test_request rq;

    begin_request(*state, &rq, "");
    const int before = decoded;
    for (int i = 0; i < 6; i++) {
        const char *value = i < 3 ? "1" : "2";

        if (i % 3 == 0)
            assert_int_equal(view_put(&rq.view, S("a"), slice_str(value)), 0);
        assert_string_equal(get(&rq, "a"), value);
    }
    assert_int_equal(decoded - before, 2);
    drop_request(&rq);
}

static void a_snapshot_stays_whole(void **state)
{
    struct test_request early;

    assert_int_equal(view_put_now(*state, "a", "1"), 0);
    begin_request(*state, &early, "");
    assert_int_equal(view_put_now(*state, "a", "2"), 0);
    assert_gets(*state, "a", "2", 1);
    assert_string_equal(get(&early, "a"), "1");
    assert_int_equal(atomic_load(&decoded), 2);
    drop_request(&early);
    assert_gets(*state, "a", "2", 2); /* and it did not drive out the newer one */
}

static void objects_read_are_checked_at_commit(void **state)
{
    struct test_request rq;

    assert_int_equal(view_put_now(*state, "a", "1"), 0);
    assert_gets(*state, "a", "1", 1);
    begin_request(*state, &rq, "");
    assert_string_equal(get(&rq, "a"), "1");
    assert_int_equal(view_put_now(*state, "a", "2"), 0);
    assert_int_equal(view_put(&rq.view, S("mine"), S("1")), 0);
    assert_int_equal(end_request(&rq), -EAGAIN);
}

static void objects_held_live_until_let_go(void **state)
{
    struct test_vault *tv = *state;
    struct test_request rq;

    assert_int_equal(view_put_now(tv, "a", "1"), 0);
    begin_request(tv, &rq, "");
    const char *a = get(&rq, "a");
    assert_ptr_equal(get(&rq, "a"), a);
    memo_clear(tv->memo);
    assert_int_equal(atomic_load(&destroyed), 0);
    assert_string_equal(a, "1");
    drop_request(&rq);
    assert_int_equal(atomic_load(&destroyed), 1);
    assert_gets(tv, "a", "1", 2);
    memo_clear(tv->memo);
    assert_int_equal(atomic_load(&destroyed), 2);
}

static int decode_and_clear(void *ctx, struct slice plain, void **ret)
{
    memo_clear(ctx);
    return decode_text(NULL, plain, ret);
}

/* As a seal may come in the middle of a request. */
static void what_is_decoded_while_all_is_cleared_is_not_kept(void **state)
{
    static const struct memo_kind clearing = {"clearing", decode_and_clear, destroy_text};
    struct test_vault *tv = *state;
    struct test_request rq;
    const void *object;

    assert_int_equal(view_put_now(tv, "a", "1"), 0);
    begin_request(tv, &rq, "");
    assert_int_equal(memo_get(&rq.view, &clearing, S("a"), tv->memo, &object), 0);
    drop_request(&rq);
    assert_int_equal(atomic_load(&destroyed), 1);
}

static void kinds_and_prefixes_are_told_apart(void **state)
{
    struct test_request rq;
    const void *object;
    char ctx[] = "ctx ";

    assert_int_equal(view_put_now(*state, "p/a", "1"), 0);
    begin_request(*state, &rq, "p/");
    assert_string_equal(get(&rq, "a"), "1");
    assert_int_equal(memo_get(&rq.view, &other, S("a"), ctx, &object), 0);
    assert_string_equal(object, "ctx 1");
    drop_request(&rq);
    assert_gets(*state, "p/a", "1", 2);
}

static void failures_are_told_and_not_kept(void **state)
{
    static char longest[2 * STORE_KEY_MAX];
    struct test_vault *tv = *state;
    struct test_request rq;
    const void *object;

    memset(longest, 'k', sizeof longest - 1);
    assert_int_equal(view_put_now(tv, "bad", "bad"), 0);
    assert_int_equal(view_put_now(tv, "a", "1"), 0);
    begin_request(tv, &rq, "");
    assert_int_equal(memo_get(&rq.view, &text, S("bad"), NULL, &object), ERR_DATA_DAMAGED);
    assert_int_equal(memo_get(&rq.view, &text, S("none"), NULL, &object), -ENOENT);
    assert_int_equal(memo_get(&rq.view, &text, S(longest), NULL, &object), -ENOENT);
    assert_string_equal(get(&rq, "a"), "1");
    barrier_seal(tv->barrier);
    assert_int_equal(memo_get(&rq.view, &text, S("a"), NULL, &object), ERR_SEALED);
    drop_request(&rq);
}

static void entries_are_bounded_and_busy_ones_stay(void **state)
{
    struct test_vault *tv = *state;
    char key[24];
    int n = 20 * TEST_MEMO_ENTRIES;

    assert_int_equal(view_put_now(tv, "busy", "b"), 0);
    for (int i = 0; i < n; i++) {
        struct test_request rq;

        snprintf(key, sizeof key, "many/%d", i);
        begin_request(tv, &rq, "");
        assert_int_equal(view_put(&rq.view, S(key), S("x")), 0);
        assert_int_equal(end_request(&rq), 0);
        begin_request(tv, &rq, "");
        assert_string_equal(get(&rq, "busy"), "b");
        assert_string_equal(get(&rq, key), "x");
        drop_request(&rq);
        assert_true(atomic_load(&decoded) - atomic_load(&destroyed) <= TEST_MEMO_ENTRIES);
    }
    /* decoded once, or again after a put that shares its slot by chance */
    assert_true(atomic_load(&decoded) <= n + 3);
}

static void large_values_are_bounded_too(void **state)
{
    struct test_vault *tv = *state;
    static char large[60000];
    char key[24];

    memset(large, 'l', sizeof large - 1);
    for (int i = 0; i < TEST_MEMO_ENTRIES; i++) {
        snprintf(key, sizeof key, "large/%d", i);
        assert_int_equal(view_put_now(tv, key, large), 0);
        assert_gets(tv, key, large, i + 1);
        int kept = atomic_load(&decoded) - atomic_load(&destroyed);
        assert_true((size_t)kept * (sizeof large - 1) <= MEMO_BYTES_MAX);
    }
    assert_true(atomic_load(&decoded) - atomic_load(&destroyed) > 50);
}

static void too_large_a_value_is_not_kept(void **state)
{
    static char huge[MEMO_LARGE_BYTES_MAX / 4];

    memset(huge, 'h', sizeof huge - 1);
    assert_int_equal(view_put_now(*state, "huge", huge), 0);
    assert_gets(*state, "huge", huge, 1);
    assert_int_equal(atomic_load(&destroyed), 1);
}

/* Small values, each a tree in an arena: what these take is bounded, not their text. */
static void trees_are_counted_not_their_text(void **state)
{
    struct test_vault *tv = *state;
    struct memo *small = tv->memo, *large = tv->memo = memo_new(MEMO_ENTRIES_MAX);
    struct test_request rq;
    const struct json *v;
    char key[24];

    for (int i = 0; i < MEMO_ENTRIES_MAX / 2; i++) {
        snprintf(key, sizeof key, "tree/%d", i);
        assert_int_equal(view_put_now(tv, key, "{\"a\":1}"), 0);
        begin_request(tv, &rq, "");
        assert_int_equal(memo_get_json(&rq.view, S(key), &v), 0);
        drop_request(&rq);
    }
    assert_true(memo_count(large) * 4096 <= MEMO_BYTES_MAX);
    assert_true(memo_count(large) > 4000);
    memo_free(large);
    tv->memo = small;
}

static void what_was_written_since_is_swept_out(void **state)
{
    struct test_vault *tv = *state;
    struct test_request rq;
    const void *made;

    assert_int_equal(view_put_now(tv, "dead", "1"), 0);
    assert_int_equal(view_put_now(tv, "alive", "1"), 0);
    assert_gets(tv, "dead", "1", 1);
    assert_gets(tv, "alive", "1", 2);
    begin_request(tv, &rq, "");
    assert_int_equal(memo_make(&rq.view, &text, S("made"), NULL, &made), 0);
    drop_request(&rq);
    memo_sweep(tv->memo, tv->store);
    assert_int_equal(memo_count(tv->memo), 3);
    assert_int_equal(view_put_now(tv, "dead", NULL), 0);
    assert_int_equal(memo_count(tv->memo), 3);
    memo_sweep(tv->memo, tv->store);
    assert_int_equal(memo_count(tv->memo), 2);
    assert_int_equal(atomic_load(&destroyed), 1);
    assert_gets(tv, "alive", "1", 3);
}

static void made_objects_are_kept_whatever_is_written(void **state)
{
    struct test_request rq;
    const void *one, *two;

    begin_request(*state, &rq, "p/");
    assert_int_equal(memo_make(&rq.view, &text, S("a"), NULL, &one), 0);
    assert_string_equal(one, "a");
    assert_int_equal(view_put_now(*state, "a", "1"), 0);
    assert_int_equal(memo_make(&rq.view, &text, S("a"), NULL, &two), 0);
    assert_ptr_equal(one, two);
    assert_int_equal(memo_make(&rq.view, &text, S("bad"), NULL, &two), ERR_DATA_DAMAGED);
    drop_request(&rq);
}

static void json_is_a_kind(void **state)
{
    struct test_request rq;
    const struct json *v, *again;

    assert_int_equal(view_put_now(*state, "role/x", "{\"n\": 7, \"s\": \"a\\u0041\"}"), 0);
    assert_int_equal(view_put_now(*state, "bad", "{"), 0);
    begin_request(*state, &rq, "role/");
    assert_int_equal(memo_get_json(&rq.view, S("x"), &v), 0);
    assert_int_equal(memo_get_json(&rq.view, S("x"), &again), 0);
    assert_ptr_equal(v, again);
    assert_int_equal(json_get_i64(v, "n", 0), 7);
    assert_true(slice_eq_str(json_get_str(v, "s"), "aA"));
    assert_int_equal(memo_get_json(&rq.view, S("y"), &v), -ENOENT);
    rq.view.prefix = SLICE_EMPTY;
    assert_int_equal(memo_get_json(&rq.view, S("bad"), &v), ERR_DATA_DAMAGED);
    drop_request(&rq);
}

/* A tree takes the most memory for its text where nothing but commas stands between values. */
static void json_of_the_densest_kind_fits(void **state)
{
    static char dense[20002];
    struct test_request rq;
    const struct json *v;

    memset(dense, '1', sizeof dense);
    for (size_t i = 0; i < sizeof dense; i += 2)
        dense[i] = ',';
    dense[0] = '[';
    dense[sizeof dense - 2] = ']';
    dense[sizeof dense - 1] = '\0';
    assert_int_equal(view_put_now(*state, "dense", dense), 0);
    begin_request(*state, &rq, "");
    assert_int_equal(memo_get_json(&rq.view, S("dense"), &v), 0);
    assert_int_equal(v->n, 10000);
    drop_request(&rq);
}

/* Writers change two keys together; who reads both through the memo finds them equal, always. */
#define THREADS 4
#define ROUNDS  400
static atomic_bool over;

static void *change_both(void *ctx)
{
    char value[24];

    for (int i = 0; i < ROUNDS; i++) {
        struct test_request rq;

        snprintf(value, sizeof value, "%d", i);
        begin_request(ctx, &rq, "");
        int r = view_put(&rq.view, S("one"), S(value));
        assert(r == 0);
        r = view_put(&rq.view, S("two"), S(value));
        assert(r == 0);
        r = end_request(&rq);
        assert(r == 0);
        if (i % 50 == 0)
            memo_clear(((struct test_vault *)ctx)->memo);
    }
    return NULL;
}

static void *compare_both(void *ctx)
{
    while (!atomic_load(&over)) {
        struct test_request rq;

        begin_request(ctx, &rq, "");
        const char *one = get(&rq, "one"), *two = get(&rq, "two");
        assert(strcmp(one, two) == 0);
        drop_request(&rq);
    }
    return NULL;
}

static void threads_see_whole_snapshots(void **state)
{
    pthread_t writers[2], readers[THREADS];

    atomic_store(&over, false);
    for (size_t i = 0; i < ARRAY_LEN(readers); i++)
        assert_int_equal(pthread_create(&readers[i], NULL, compare_both, *state), 0);
    for (size_t i = 0; i < ARRAY_LEN(writers); i++)
        assert_int_equal(pthread_create(&writers[i], NULL, change_both, *state), 0);
    for (size_t i = 0; i < ARRAY_LEN(writers); i++)
        pthread_join(writers[i], NULL);
    while (atomic_load(&decoded) <= 2) { /* On a busy machine the readers may not have run yet. */
        memo_clear(((struct test_vault *)*state)->memo);
        usleep(1000);
    }
    atomic_store(&over, true);
    for (size_t i = 0; i < ARRAY_LEN(readers); i++)
        pthread_join(readers[i], NULL);
}

static void what_is_made_of_its_key_is_made_once(void **state)
{
    struct test_vault *tv = *state;
    struct test_request rq;
    const void *one, *again, *stored;

    assert_int_equal(view_put_now(tv, "a/k", "stored"), 0);
    begin_request(tv, &rq, "a/");
    assert_int_equal(memo_make(&rq.view, &text, S("k"), (void *)(uintptr_t)"made ", &one), 0);
    assert_string_equal(one, "made k");
    drop_request(&rq);
    assert_int_equal(view_put_now(tv, "k", "x"), 0);
    begin_request(tv, &rq, "b/");
    assert_int_equal(memo_make(&rq.view, &text, S("k"), NULL, &again), 0);
    assert_ptr_equal(again, one);
    drop_request(&rq);
    assert_int_equal(atomic_load(&decoded), 1);
    begin_request(tv, &rq, "a/");
    assert_int_equal(memo_get(&rq.view, &other, S("k"), NULL, &stored), 0);
    assert_string_equal(stored, "stored");
    assert_int_equal(memo_make(&rq.view, &other, S("bad"), NULL, &again), ERR_DATA_DAMAGED);
    char longest[STORE_KEY_MAX + 1];
    memset(longest, 'x', sizeof longest);
    assert_int_equal(memo_make(&rq.view, &text, slice_of(longest, sizeof longest), NULL, &again),
                     -EINVAL);
    drop_request(&rq);
}

#define ON_MEMO(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

static size_t a_tenth(const void *object)
{
    return MEMO_LARGE_BYTES_MAX / 10;
}

static void make_large(struct test_vault *tv, char name)
{
    static const struct memo_kind large = {"large", decode_text, destroy_text, a_tenth};
    struct test_request rq;
    const void *made;

    begin_request(tv, &rq, "");
    assert_int_equal(memo_make(&rq.view, &large, slice_of(&name, 1), NULL, &made), 0);
    drop_request(&rq);
}

static void large_objects_have_a_budget_of_their_own(void **state)
{
    struct test_vault *tv = *state;

    assert_int_equal(view_put_now(tv, "small", "1"), 0);
    assert_gets(tv, "small", "1", 1);
    for (char name = 'a'; name <= 'z'; name++) {
        make_large(tv, name);
        make_large(tv, name);
    }
    assert_gets(tv, "small", "1", 1 + 26);
    assert_uint_in_range(memo_count(tv->memo), 2, 1 + 9);
}

static void what_nobody_uses_is_swept_out(void **state)
{
    struct test_vault *tv = *state;

    assert_int_equal(view_put_now(tv, "idle", "1"), 0);
    assert_int_equal(view_put_now(tv, "busy", "1"), 0);
    assert_gets(tv, "idle", "1", 1);
    make_large(tv, 'l');
    for (int i = 0; i <= MEMO_LARGE_IDLE_SWEEPS; i++) {
        assert_gets(tv, "busy", "1", 3);
        memo_sweep(tv->memo, tv->store);
        assert_int_equal(memo_count(tv->memo),
                         1 + (i < MEMO_IDLE_SWEEPS) + (i < MEMO_LARGE_IDLE_SWEEPS));
    }
}

static void a_write_that_shares_the_stamp_decodes_nothing(void **state)
{
    struct test_vault *tv = *state;
    char key[24];
    int i = 0;

    do
        snprintf(key, sizeof key, "other/%d", i++);
    while (slot_of(store_hash(tv->store, S(key))) != slot_of(store_hash(tv->store, S("a"))));
    assert_int_equal(view_put_now(tv, "a", "1"), 0);
    assert_gets(tv, "a", "1", 1);
    assert_int_equal(view_put_now(tv, key, "2"), 0);
    assert_gets(tv, "a", "1", 1);
    memo_sweep(tv->memo, tv->store);
    assert_gets(tv, "a", "1", 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ON_MEMO(an_object_is_decoded_once_until_it_changes),
        ON_MEMO(own_writes_are_seen_and_not_kept),
        ON_MEMO(an_own_write_is_decoded_once),
        ON_MEMO(a_snapshot_stays_whole),
        ON_MEMO(objects_read_are_checked_at_commit),
        ON_MEMO(objects_held_live_until_let_go),
        ON_MEMO(what_is_decoded_while_all_is_cleared_is_not_kept),
        ON_MEMO(kinds_and_prefixes_are_told_apart),
        ON_MEMO(failures_are_told_and_not_kept),
        ON_MEMO(entries_are_bounded_and_busy_ones_stay),
        ON_MEMO(large_values_are_bounded_too),
        ON_MEMO(too_large_a_value_is_not_kept),
        ON_MEMO(trees_are_counted_not_their_text),
        ON_MEMO(what_was_written_since_is_swept_out),
        ON_MEMO(made_objects_are_kept_whatever_is_written),
        ON_MEMO(json_is_a_kind),
        ON_MEMO(json_of_the_densest_kind_fits),
        ON_MEMO(what_is_made_of_its_key_is_made_once),
        ON_MEMO(threads_see_whole_snapshots),
        ON_MEMO(large_objects_have_a_budget_of_their_own),
        ON_MEMO(what_nobody_uses_is_swept_out),
        ON_MEMO(a_write_that_shares_the_stamp_decodes_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
