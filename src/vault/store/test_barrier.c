#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

#include "crypto/digest.h"
#include "vault/store/barrier.h"
#include "vault/store/keyring.h"

#define PATH SLICE_LIT("logical/a/secret")

/* A store in memory with an initialised, open barrier. */
struct fixture {
    struct store *store;
    struct barrier *b;
    struct arena arena;
    struct store_txn *t;
    uint8_t root[BARRIER_KEY_BYTES];
    struct err e;
};

static struct slice root_of(struct fixture *f)
{
    return slice_of(f->root, sizeof(f->root));
}

static void begin(struct fixture *f)
{
    assert_int_equal(store_begin(f->store, &f->arena, &f->t), 0);
}

static void commit(struct fixture *f)
{
    assert_int_equal(store_commit(f->t), 0);
    begin(f);
}

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    struct store_conf conf = {.volatile_ = true};

    crypto_random(f->root, sizeof(f->root));
    arena_init(&f->arena, 64 << 20);
    assert_int_equal(store_open(&conf, &f->store, &f->e), 0);
    f->b = barrier_new();
    begin(f);
    assert_int_equal(barrier_open(f->b, f->t, root_of(f), &f->e), -ENOENT);
    assert_int_equal(barrier_init(f->b, f->t, root_of(f), 42, &f->e), 0);
    assert_true(barrier_sealed(f->b));
    commit(f);
    assert_int_equal(barrier_open(f->b, f->t, root_of(f), &f->e), 0);
    assert_false(barrier_sealed(f->b));
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    store_abort(f->t);
    barrier_free(f->b);
    store_close(f->store);
    arena_deinit(&f->arena);
    free(f);
    return 0;
}

static struct slice encrypt(struct fixture *f, struct slice path, struct slice plain)
{
    struct slice sealed;

    assert_int_equal(barrier_encrypt(f->b, &f->arena, path, plain, &sealed), 0);
    assert_int_equal(sealed.n, plain.n + BARRIER_OVERHEAD);
    return sealed;
}

static int decrypt(struct fixture *f, struct slice path, struct slice sealed)
{
    struct slice plain;

    return barrier_decrypt(f->b, &f->arena, path, sealed, &plain);
}

static uint32_t term(struct fixture *f)
{
    struct barrier_info info;

    assert_int_equal(barrier_info(f->b, &info), 0);
    return info.term;
}

static void rotate(struct fixture *f)
{
    assert_int_equal(barrier_rotate(f->b, f->t, 43, &f->e), 0);
    commit(f);
    assert_int_equal(barrier_reload(f->b, f->t, SLICE_EMPTY, &f->e), 0);
}

static void a_value_comes_back(void **state)
{
    struct fixture *f = *state;
    static const char *values[] = {"", "x", "a password", "\xff\xfe"};

    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        struct slice plain, sealed = encrypt(f, PATH, slice_str(values[i]));

        assert_int_equal(barrier_decrypt(f->b, &f->arena, PATH, sealed, &plain), 0);
        assert_true(slice_eq_str(plain, values[i]));
    }
}

static void the_same_value_never_looks_the_same(void **state)
{
    struct fixture *f = *state;

    assert_false(slice_eq(encrypt(f, PATH, SLICE_LIT("x")), encrypt(f, PATH, SLICE_LIT("x"))));
}

static void any_changed_bit_of_a_value_is_refused(void **state)
{
    struct fixture *f = *state;
    struct slice sealed = encrypt(f, PATH, SLICE_LIT("a password"));
    uint8_t *copy = arena_dup(&f->arena, sealed.p, sealed.n);

    for (size_t bit = 0; bit < sealed.n * 8; bit++) {
        copy[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(decrypt(f, PATH, slice_of(copy, sealed.n)), ERR_DATA_DAMAGED);
        copy[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    assert_int_equal(decrypt(f, PATH, slice_of(copy, sealed.n)), 0);
}

static void a_truncated_value_is_refused(void **state)
{
    struct fixture *f = *state;
    struct slice sealed = encrypt(f, PATH, SLICE_LIT("a password"));

    for (size_t n = 0; n < sealed.n; n++)
        assert_int_equal(decrypt(f, PATH, slice_of(sealed.p, n)), ERR_DATA_DAMAGED);
}

static void a_value_moved_to_another_path_is_refused(void **state)
{
    struct fixture *f = *state;
    struct slice sealed = encrypt(f, PATH, SLICE_LIT("a password"));

    assert_int_equal(decrypt(f, SLICE_LIT("logical/a/secre"), sealed), ERR_DATA_DAMAGED);
    assert_int_equal(decrypt(f, SLICE_LIT("logical/b/secret"), sealed), ERR_DATA_DAMAGED);
    assert_int_equal(decrypt(f, SLICE_EMPTY, sealed), ERR_DATA_DAMAGED);
}

static void swapped_halves_of_two_values_are_refused(void **state)
{
    struct fixture *f = *state;
    struct slice a = encrypt(f, PATH, SLICE_LIT("one password")),
                 b = encrypt(f, PATH, SLICE_LIT("two password"));
    uint8_t *mixed = arena_dup(&f->arena, a.p, a.n);

    memcpy(mixed + a.n - 16, b.p + b.n - 16, 16);
    assert_int_equal(decrypt(f, PATH, slice_of(mixed, a.n)), ERR_DATA_DAMAGED);
}

static void sealed_is_sealed(void **state)
{
    struct fixture *f = *state;
    struct slice out, sealed = encrypt(f, PATH, SLICE_LIT("x"));
    struct barrier_info info;
    uint8_t key[BARRIER_KEY_BYTES];

    assert_true(barrier_is_root_key(f->b, root_of(f)));
    barrier_seal(f->b);
    barrier_seal(f->b);
    assert_true(barrier_sealed(f->b));
    assert_int_equal(decrypt(f, PATH, sealed), ERR_SEALED);
    assert_int_equal(barrier_encrypt(f->b, &f->arena, PATH, SLICE_LIT("x"), &out), ERR_SEALED);
    assert_int_equal(barrier_root_key(f->b, key), ERR_SEALED);
    assert_int_equal(barrier_info(f->b, &info), ERR_SEALED);
    assert_int_equal(barrier_rotate(f->b, f->t, 1, &f->e), ERR_SEALED);
    assert_int_equal(barrier_reload(f->b, f->t, root_of(f), &f->e), ERR_SEALED);
    assert_true(barrier_sealed(f->b));
    assert_false(barrier_is_root_key(f->b, root_of(f)));
    assert_int_equal(barrier_open(f->b, f->t, root_of(f), &f->e), 0);
    assert_int_equal(decrypt(f, PATH, sealed), 0);
}

static void a_wrong_root_key_opens_nothing(void **state)
{
    struct fixture *f = *state;

    barrier_seal(f->b);
    f->root[31] ^= 1;
    assert_int_equal(barrier_open(f->b, f->t, root_of(f), &f->e), ERR_DATA_DAMAGED);
    assert_int_equal(barrier_open(f->b, f->t, SLICE_LIT("short"), &f->e), ERR_DATA_DAMAGED);
    assert_true(barrier_sealed(f->b));
}

static void a_rotated_ring_opens_old_and_new(void **state)
{
    struct fixture *f = *state;
    struct slice old = encrypt(f, PATH, SLICE_LIT("old"));

    for (uint32_t i = 2; i <= 5; i++) {
        rotate(f);
        assert_int_equal(term(f), i);
        struct slice new = encrypt(f, PATH, SLICE_LIT("new"));
        assert_int_equal(sealed_term(new), i);
        assert_int_equal(decrypt(f, PATH, old), 0);
        assert_int_equal(decrypt(f, PATH, new), 0);
    }
    assert_int_equal(sealed_term(old), 1);
    barrier_seal(f->b);
    assert_int_equal(barrier_open(f->b, f->t, root_of(f), &f->e), 0);
    assert_int_equal(term(f), 5);
    assert_int_equal(decrypt(f, PATH, old), 0);
}

static void rotation_thrown_away_changes_nothing(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(barrier_rotate(f->b, f->t, 43, &f->e), 0);
    store_abort(f->t);
    begin(f);
    assert_int_equal(barrier_reload(f->b, f->t, SLICE_EMPTY, &f->e), 0);
    assert_int_equal(term(f), 1);
}

static void a_late_reload_does_not_bring_an_older_ring_back(void **state)
{
    struct fixture *f = *state;
    struct store_txn *early;

    assert_int_equal(store_begin(f->store, &f->arena, &early), 0);
    rotate(f);
    assert_int_equal(barrier_reload(f->b, early, SLICE_EMPTY, &f->e), 0);
    assert_int_equal(term(f), 2);
    store_abort(early);
}

/* The stored bytes of a key, beyond the transaction. */
static struct slice stored(struct fixture *f, const char *key)
{
    struct slice v;

    assert_int_equal(store_get(f->t, slice_str(key), &v), 0);
    return slice_of(arena_dup(&f->arena, v.p, v.n), v.n);
}

static int reopen(struct fixture *f)
{
    barrier_seal(f->b);
    return barrier_open(f->b, f->t, root_of(f), &f->e);
}

static void an_older_ring_put_back_is_refused(void **state)
{
    struct fixture *f = *state;
    struct slice ring = stored(f, BARRIER_KEYRING_PATH), mark = stored(f, BARRIER_MARK_PATH);

    rotate(f);
    struct slice value = encrypt(f, PATH, SLICE_LIT("new"));
    struct slice new_mark = stored(f, BARRIER_MARK_PATH);

    store_put(f->t, SLICE_LIT(BARRIER_KEYRING_PATH), ring);
    assert_int_equal(reopen(f), ERR_DATA_DAMAGED);
    assert_non_null(strstr(f->e.msg, "older"));
    store_delete(f->t, SLICE_LIT(BARRIER_MARK_PATH));
    assert_int_equal(reopen(f), ERR_DATA_DAMAGED);
    /* With its own mark it is a whole older storage: it opens, but nothing newer opens with it. */
    store_put(f->t, SLICE_LIT(BARRIER_MARK_PATH), mark);
    assert_int_equal(reopen(f), 0);
    assert_int_equal(decrypt(f, PATH, value), ERR_DATA_DAMAGED);
    store_put(f->t, SLICE_LIT(BARRIER_MARK_PATH), new_mark);
    assert_int_equal(reopen(f), ERR_DATA_DAMAGED);
}

/* Rekeying leaves the terms as they are, so only the mark tells the rings apart. */
static void a_ring_under_the_former_root_key_is_refused(void **state)
{
    struct fixture *f = *state;
    struct slice ring = stored(f, BARRIER_KEYRING_PATH);
    uint8_t next[BARRIER_KEY_BYTES];

    crypto_random(next, sizeof(next));
    assert_int_equal(barrier_rekey(f->b, f->t, slice_of(next, sizeof(next)), &f->e), 0);
    commit(f);
    store_put(f->t, SLICE_LIT(BARRIER_KEYRING_PATH), ring);
    assert_int_equal(reopen(f), ERR_DATA_DAMAGED);
}

static void a_rekeyed_ring_needs_the_new_root_key(void **state)
{
    struct fixture *f = *state;
    struct slice sealed = encrypt(f, PATH, SLICE_LIT("x"));
    uint8_t next[BARRIER_KEY_BYTES], now[BARRIER_KEY_BYTES];

    crypto_random(next, sizeof(next));
    assert_int_equal(barrier_rekey(f->b, f->t, slice_of(next, sizeof(next)), &f->e), 0);
    commit(f);
    assert_int_equal(barrier_reload(f->b, f->t, slice_of(next, sizeof(next)), &f->e), 0);
    assert_int_equal(barrier_root_key(f->b, now), 0);
    assert_memory_equal(now, next, sizeof(now));
    assert_int_equal(decrypt(f, PATH, sealed), 0);
    assert_int_equal(reopen(f), ERR_DATA_DAMAGED);
    assert_int_equal(barrier_open(f->b, f->t, slice_of(next, sizeof(next)), &f->e), 0);
    assert_int_equal(decrypt(f, PATH, sealed), 0);
}

static void a_changed_ring_is_refused(void **state)
{
    struct fixture *f = *state;
    struct slice ring = stored(f, BARRIER_KEYRING_PATH);
    uint8_t *copy = arena_dup(&f->arena, ring.p, ring.n);

    for (size_t i = 4; i < ring.n; i++) {
        copy[i] ^= 0x10;
        store_put(f->t, SLICE_LIT(BARRIER_KEYRING_PATH), slice_of(copy, ring.n));
        assert_int_equal(reopen(f), ERR_DATA_DAMAGED);
        copy[i] ^= 0x10;
    }
    for (size_t n = 0; n < ring.n; n += 7) {
        store_put(f->t, SLICE_LIT(BARRIER_KEYRING_PATH), slice_of(copy, n));
        assert_int_equal(reopen(f), ERR_DATA_DAMAGED);
    }
}

static void encryptions_are_counted_by_term(void **state)
{
    struct fixture *f = *state;
    struct barrier_info info;

    for (int i = 0; i < 3; i++)
        encrypt(f, PATH, SLICE_LIT("x"));
    assert_int_equal(barrier_info(f->b, &info), 0);
    assert_int_equal(info.encryptions, 3);
    assert_int_equal(info.installed_ns, 42);
    encrypt(f, PATH, SLICE_LIT("x"));
    barrier_count_kept(f->b, 3);
    assert_int_equal(barrier_info(f->b, &info), 0);
    assert_int_equal(info.encryptions, 1);
    barrier_count_kept(f->b, 3);
    encrypt(f, PATH, SLICE_LIT("x"));
    rotate(f);
    assert_int_equal(barrier_info(f->b, &info), 0);
    assert_int_equal(info.encryptions, 0);
    assert_int_equal(info.installed_ns, 43);
}

static void texts_that_are_no_ring_are_refused(void **state)
{
    uint8_t text[KEYRING_HEAD_BYTES + 2 * KEYRING_ENTRY_BYTES], key[KEYRING_KEY_BYTES] = {0};
    struct keyring *k = NULL;
    size_t n = keyring_grow(text, keyring_start(text), 1, key);

    n = keyring_grow(text, n, 2, key);
    assert_int_equal(keyring_decode(slice_of(text, n), &k), 0);
    assert_int_equal(keyring_newest(k), 2);
    keyring_free(k);
    for (size_t i = 0; i < n; i++)
        assert_int_equal(keyring_decode(slice_of(text, i), &k), ERR_DATA_DAMAGED);
    for (size_t i = 0; i < KEYRING_HEAD_BYTES; i++) {
        text[i] ^= 4;
        assert_int_equal(keyring_decode(slice_of(text, n), &k), ERR_DATA_DAMAGED);
        text[i] ^= 4;
    }
    keyring_start(text);
    assert_int_equal(keyring_decode(slice_of(text, KEYRING_HEAD_BYTES), &k), ERR_DATA_DAMAGED);
}

static void a_ring_has_an_end(void **state)
{
    size_t n, max = KEYRING_HEAD_BYTES + (size_t)KEYRING_TERMS_MAX * KEYRING_ENTRY_BYTES;
    cleanup_free uint8_t *text = xmalloc(max);
    uint8_t key[KEYRING_KEY_BYTES] = {0};

    n = keyring_start(text);
    for (int i = 0; i < KEYRING_TERMS_MAX; i++)
        n = keyring_grow(text, n, 1, key);
    assert_int_equal(n, max);
    assert_int_equal(keyring_grow(text, n, 1, key), 0);
}

struct crowd {
    struct barrier *b;
    atomic_bool stop;
    atomic_int wrong, done;
};

static void *use(void *arg)
{
    struct crowd *c = arg;
    struct arena a;

    arena_init(&a, 1 << 20);
    while (!atomic_load(&c->stop)) {
        struct slice sealed, plain;
        int r = barrier_encrypt(c->b, &a, PATH, SLICE_LIT("x"), &sealed);

        if (r == 0)
            r = barrier_decrypt(c->b, &a, PATH, sealed, &plain);
        if (r != 0 && r != ERR_SEALED)
            atomic_fetch_add(&c->wrong, 1);
        atomic_fetch_add(&c->done, 1);
        arena_reset(&a);
    }
    arena_deinit(&a);
    return NULL;
}

static void values_pass_while_it_opens_seals_and_rotates(void **state)
{
    struct fixture *f = *state;
    struct crowd c = {.b = f->b};
    pthread_t t[3];

    for (size_t i = 0; i < ARRAY_LEN(t); i++)
        assert_int_equal(pthread_create(&t[i], NULL, use, &c), 0);
    while (atomic_load(&c.done) == 0) /* on a busy machine they come late */
        sched_yield();
    for (int i = 0; i < 50; i++) {
        rotate(f);
        barrier_seal(f->b);
        assert_int_equal(barrier_open(f->b, f->t, root_of(f), &f->e), 0);
    }
    atomic_store(&c.stop, true);
    for (size_t i = 0; i < ARRAY_LEN(t); i++)
        pthread_join(t[i], NULL);
    assert_int_equal(c.wrong, 0);
    assert_true(c.done > 0);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_value_comes_back),
        TEST(the_same_value_never_looks_the_same),
        TEST(any_changed_bit_of_a_value_is_refused),
        TEST(a_truncated_value_is_refused),
        TEST(a_value_moved_to_another_path_is_refused),
        TEST(swapped_halves_of_two_values_are_refused),
        TEST(sealed_is_sealed),
        TEST(a_wrong_root_key_opens_nothing),
        TEST(a_rotated_ring_opens_old_and_new),
        TEST(rotation_thrown_away_changes_nothing),
        TEST(a_late_reload_does_not_bring_an_older_ring_back),
        TEST(an_older_ring_put_back_is_refused),
        TEST(a_ring_under_the_former_root_key_is_refused),
        TEST(a_rekeyed_ring_needs_the_new_root_key),
        TEST(a_changed_ring_is_refused),
        TEST(encryptions_are_counted_by_term),
        cmocka_unit_test(texts_that_are_no_ring_are_refused),
        cmocka_unit_test(a_ring_has_an_end),
        TEST(values_pass_while_it_opens_seals_and_rotates),
    };
    return cmocka_run_group_tests_name("barrier", tests, NULL, NULL);
}
