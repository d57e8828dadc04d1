/* Whichever call fails, the store says so, and holds wholly the old records or the new ones. */
#include <lmdb.h>
#include <semaphore.h>
#include <sys/mman.h>

#include "base/emulator_testing.h"
#include "vault/store/directory_testing.h"
#include "vault/store/metrics.h"
#include "vault/store/record.h"
#include "vault/store/spool.h"
#include "vault/store/view_testing.h"

#define FAIL_DISK (FAIL_LMDB | FAIL_SYSTEM)
/* These calls may only measure the file, and a commit can do without the figures. */
#define MEASURING "mdb_env_get_fd mdb_env_info mdb_env_stat mdb_stat fstat64 fstatvfs64 "

static struct test_log {
    struct store_log log;
    int staging; /* The mock log's stage callback returns this. */
    unsigned appended, unconfirmed;
    struct batch last;
} shared;

static int append(struct store_log *log, const struct batch *b, bool without_leader)
{
    shared.last = *b;
    shared.appended++;
    return 0;
}

static void unconfirmed(struct store_log *log)
{
    shared.unconfirmed++;
}

static int stage(struct store_log *log, const struct batch *b)
{
    return shared.staging;
}

static void use_log(int staging)
{
    shared = (struct test_log){{append, unconfirmed, .stage = stage}, staging};
    store_set_log(store, &shared.log);
}

static uint64_t last_index(void)
{
    struct log_position at;

    assert_int_equal(store_position(store, &at), 0);
    return at.index;
}

#define SMALL_RECORDS SLICE_LIT("\3\0\0\0\1\0\0\0new2")

/* Returns records of two steps, with the keys "a" and "new", in a shared mapping. */
static struct slice large_records(void)
{
    const size_t first = RECORD_HEAD_BYTES + 1 + SPOOL_STEP_BYTES, n = first + SMALL_RECORDS.n;
    static uint8_t *p;

    p = p ?: mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    record_head(S("a"), slice_of(p, SPOOL_STEP_BYTES), p);
    p[RECORD_HEAD_BYTES] = 'a';
    memcpy(p + first, SMALL_RECORDS.p, SMALL_RECORDS.n);
    return slice_of(p, n);
}

/* Asserts that the store has either the old key or the new one. */
static bool is_new(void)
{
    const bool has_new = holds(store, "new", "2");

    assert_true(holds(store, "old", has_new ? NULL : "1"));
    return has_new;
}

static ino_t inode(void)
{
    struct stat file;

    assert_int_equal(stat("data/store.db", &file), 0);
    return file.st_ino;
}

static void write_file(const char *path, const char *text)
{
    assert_int_equal(file_write(AT_FDCWD, path, S(text), 0600), 0);
}

/*
 * Opening.
 */

static void a_failed_open_loses_nothing(void **state)
{
    renew();
    for (sweep_begin(FAIL_DISK); sweep_next();) {
        close_store();
        const int r = SWEPT(open_with((struct store_conf){0}), MEASURING "lstat64");
        assert_true(r == 0 || (r == -EIO && strstr(why.msg, "'data")));
    }
    assert_false(is_new());
}

static void a_failed_first_open_can_be_repeated(void **state)
{
    for (sweep_begin(FAIL_DISK); sweep_next();) {
        const struct slice records = large_records();
        const struct slice last = slice_skip(records, records.n - SMALL_RECORDS.n);
        remove_store();
        if (SWEPT(open_with((struct store_conf){.restore = &last}), MEASURING "open64") < 0)
            assert_int_equal(open_with((struct store_conf){.restore = &last}), 0);
        assert_true(is_new());
        assert_files(USUAL_FILES);
    }
}

static void a_volatile_store_leaves_no_files(void **state)
{
    assert_int_equal(open_with((struct store_conf){.volatile_ = true}), -ENOENT);
    assert_int_equal(store_make_dir("data", NULL), 0);
    assert_int_equal(open_with((struct store_conf){.volatile_ = true}), 0);
    assert_int_equal(store_replace(store, large_records()), 0);
    assert_true(is_new());
    assert_files("");
    close_store();
    fail_next("mkdtemp"); /* If /dev/shm fails, the store uses /tmp. */
    store = open_volatile(TEST_MAP_BYTES);
    assert_false(store_can_exchange(store));
    assert_null(store_dir(store));
}

static void lost_and_foreign_data_is_not_taken_for_a_new_store(void **state)
{
    static const struct {
        const char *file, *message;
        int result;
    } cases[] = {{"data/store.db", "is an empty file", ERR_DATA_DAMAGED},
                 {"data/store.db-lock", "is missing", ERR_DATA_DAMAGED},
                 {"data/core/_keyring", "the file storage of HashiCorp", ERR_FORMAT},
                 {"data/vault.db", "the raft storage of HashiCorp", ERR_FORMAT}};

    for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
        remove_store();
        assert_int_equal(store_make_dir("data/core", NULL), 0);
        write_file(cases[i / 2].file, "");
        assert_int_equal(open_with((struct store_conf){.staging = i % 2}), cases[i / 2].result);
        assert_non_null(strstr(why.msg, cases[i / 2].message));
    }
    renew();
    write_file("data/vault.db", "");
    reopen();
    assert_int_equal(put_now(store, "old", NULL), 0);
    assert_int_equal(open_with((struct store_conf){0}), ERR_FORMAT);
}

static void an_import_never_replaces_a_store_with_data(void **state)
{
    renew();
    close_store();
    for (sweep_begin(FAIL_DISK); sweep_next();) {
        sweep_arm();
        const int r = open_with((struct store_conf){.staging = true});
        sweep_judge(r == -EEXIST ? 0 : r, NULL);
        assert_true(r < 0);
    }
}

static void an_import_counts_only_once_it_is_published(void **state)
{
    assert_int_equal(open_with((struct store_conf){.staging = true}), 0);
    close_store();
    assert_files("");
    for (sweep_begin(FAIL_DISK); sweep_next();) {
        remove_store();
        reopen();
        write_file("data/store.db.new", "left by a crash");
        assert_int_equal(open_with((struct store_conf){.staging = true}), 0);
        assert_int_equal(put_now(store, "new", "2"), 0);
        const int r = SWEPT(store_publish(store, &why), "");
        close_store();
        assert_files(USUAL_FILES);
        reopen();
        assert_int_equal(holds(store, "new", "2"), r == 0 || strstr(why.msg, "sync directory"));
    }
}

/*
 * Commits.
 */

static void a_commit_is_whole_or_reported(void **state)
{
    for (int has_log = 0; has_log < 2; has_log++)
        for (sweep_begin(FAIL_DISK | FAIL_MEMORY); sweep_next();) {
            struct test_txn x;
            renew();
            use_log(0);
            store_set_log(store, has_log ? &shared.log : NULL);
            begin(store, &x);
            assert_int_equal(store_delete(x.t, S("old")) ?: store_put(x.t, S("new"), S("2")), 0);
            const int r = SWEPT(commit(&x), MEASURING);
            assert_int_equal(is_new(), r == 0);
            assert_int_equal(r == STORE_UNCONFIRMED, r < 0 && shared.appended);
            assert_int_equal(shared.unconfirmed, r == STORE_UNCONFIRMED);
        }
}

static void a_batch_and_its_position_are_applied_together(void **state)
{
    const struct batch b = {
        {1, 7}, .changes = SLICE_LIT("\3\0\0\0\1\0\0\0new2\3\0\0\0\xff\xff\xff\xffold")};

    for (sweep_begin(FAIL_DISK | FAIL_MEMORY); sweep_next();) {
        renew();
        use_log(0);
        const int r = SWEPT(store_apply(store, &b), MEASURING);
        assert_int_equal(is_new(), r == 0);
        assert_int_equal(last_index(), r == 0);
    }
}

static void an_unreadable_log_state_is_not_taken_for_none(void **state)
{
    renew();
    for (sweep_begin(FAIL_LMDB); sweep_next();) {
        cleanup_buf struct buf got = {.max = MIB};
        assert_int_equal(store_put_log_state(store, S("old"), 0), 0);
        if (SWEPT(store_put_log_state(store, S("new"), 0) ?: store_get_log_state(store, &got),
                  MEASURING) == 0)
            assert_true(slice_eq_str(buf_slice(&got), "new"));
    }
}

static void only_what_the_log_can_give_again_may_skip_a_sync(void **state)
{
    renew();
    assert_int_equal(skipped_syncs, 0);
    use_log(0);
    assert_int_equal(put_now(store, "logical/a", "1"), 0);
    assert_int_equal(skipped_syncs, MDB_NOMETASYNC);
    assert_int_equal(store_put_log_state(store, S("state"), 0), 0);
    assert_int_equal(skipped_syncs, 0);
    assert_int_equal(put_now(store, "core/a", "1"), 0);
    assert_int_equal(skipped_syncs, 0);
    for (int large = 0; large < 2; large++) {
        assert_int_equal(store_replace(store, large ? large_records() : SMALL_RECORDS), 0);
        assert_int_equal(skipped_syncs, 0);
    }
}

static struct test_txn group[5];
static sem_t group_done;

static void note_done(void *unused)
{
    sem_post(&group_done);
}

/* A mock append. Other commits queue up as a group during the first call. After that, the log has
 * room only for deletes. */
static int append_to_full_log(struct store_log *log, const struct batch *b, bool without_leader)
{
    if (shared.appended++)
        return b->priority == WRITE_CLEANUP || without_leader ? 0 : -ENOSPC;
    for (size_t i = 0; i < ARRAY_LEN(group); i++)
        store_commit_async(group[i].t, note_done, NULL);
    return 0;
}

static void a_group_that_the_log_refuses_is_offered_one_by_one(void **state)
{
    static const int results[] = {-ENOSPC, -EAGAIN, 0, 0, -ENOSPC};
    struct store_stats stats;

    renew();
    use_log(0);
    shared.log.append = append_to_full_log;
    sem_init(&group_done, 0, 0);
    for (size_t i = 0; i < ARRAY_LEN(group); i++) {
        begin(store, &group[i]);
        struct store_txn *t = group[i].t;
        assert_int_equal(i == 2 ? store_delete(t, S("old")) : store_put(t, S("new"), S("2")), 0);
    }
    assert_true(sees(group[1].t, "first", NULL));
    store_allow_without_leader(group[3].t);
    assert_int_equal(put_now(store, "first", "1"), 0);
    for (size_t i = 0; i < ARRAY_LEN(group); i++)
        sem_wait(&group_done);
    for (size_t i = 0; i < ARRAY_LEN(group); i++)
        assert_int_equal(commit(&group[i]), results[i]);
    assert_true(is_new());
    assert_int_equal(store_stats(store, &stats), 0);
    assert_true(stats.commits == 4 && stats.batches == 4 && stats.conflicts == 1);
}

/*
 * Replacing all records.
 */

static void a_replacement_is_whole_also_after_a_restart(void **state)
{
    enum { IN_PLACE, BY_NEW_FILE, BY_STAGED_FILE };

    for (int way = IN_PLACE; way <= BY_STAGED_FILE; way++) {
        renew();
        for (sweep_begin(FAIL_DISK); sweep_next();) {
            const struct slice records = way == IN_PLACE ? SMALL_RECORDS : large_records();
            use_log(STORE_LOG_STAGED);
            store_set_log(store, way == BY_STAGED_FILE ? &shared.log : NULL);
            const int r = SWEPT(store_replace(store, records), NULL);
            const bool replaced = is_new();
            assert_true(replaced || r < 0);
            assert_int_equal(r == STORE_UNCONFIRMED, r < 0 && shared.appended);
            assert_int_equal(shared.unconfirmed, r == STORE_UNCONFIRMED);
            reopen();
            assert_int_equal(is_new(), replaced);
            if (replaced) {
                assert_files(USUAL_FILES);
                renew();
            }
        }
    }
}

static void records_are_consumed_only_if_the_log_does_not_need_them(void **state)
{
    static const int responses[] = {0, STORE_LOG_UNUSED, STORE_LOG_STAGED, ERR_NOT_LEADER};

    skip_in_emulator("MADV_REMOVE");
    for (size_t i = 0; i < ARRAY_LEN(responses); i++) {
        const struct slice records = large_records();
        const int staging = responses[i];
        renew();
        use_log(staging);
        assert_int_equal(store_replace_spooled(store, records), MIN(staging, 0));
        assert_int_equal(is_new(), staging >= 0);
        assert_int_equal(last_index(), staging >= 0);
        assert_int_equal(records.p[0] == 0, staging > 0);
        assert_int_equal(shared.last.staged, staging == STORE_LOG_STAGED);
        assert_int_equal(shared.last.consumable, staging == STORE_LOG_UNUSED);
        assert_int_equal(shared.last.changes.n, i < 2 ? records.n : 0);
        assert_files(USUAL_FILES);
    }
}

static void without_a_new_file_only_intact_records_are_written_in_place(void **state)
{
    const struct slice records = large_records();

    renew();
    const ino_t before = inode();
    fail_next("mdb_env_sync");
    assert_int_equal(store_replace_spooled(store, records), -EIO);
    assert_false(is_new());
    fail_next("mdb_env_sync");
    assert_int_equal(store_replace(store, large_records()), 0);
    assert_true(is_new());
    assert_int_equal(inode(), before);
    assert_files(USUAL_FILES);
    assert_int_equal(
        rename("data/store.db", "elsewhere") ?: symlink("../elsewhere", "data/store.db"), 0);
    assert_int_equal(store_replace(store, records), 0);
    assert_int_equal(inode(), before);
}

static void a_reader_keeps_the_old_file_and_then_conflicts(void **state)
{
    const struct batch b = {{2, 7}, .replaces = true, .changes = SMALL_RECORDS};
    const struct batch staged = {{2, 7}, .replaces = true, .staged = true};
    struct test_txn x;

    renew();
    use_log(0);
    shared.log.stage = NULL;
    begin(store, &x);
    assert_int_equal(store_replace(store, large_records()), 0);
    assert_true(is_new());
    assert_true(sees(x.t, "old", "1"));
    assert_int_equal(store_stage(store, &b), 0);
    assert_int_equal(store_apply(store, &staged), -EBUSY);
    assert_int_equal(store_put(x.t, S("old"), S("3")), 0);
    assert_int_equal(commit(&x), -EAGAIN);
    assert_int_equal(store_apply(store, &staged), 0);
}

static int stage_at(uint64_t index, uint64_t id)
{
    return store_stage(store,
                       &(struct batch){{index, id}, .replaces = true, .changes = SMALL_RECORDS});
}

static int switch_at(uint64_t index, uint64_t id)
{
    return store_apply(store, &(struct batch){{index, id}, .replaces = true, .staged = true});
}

static void a_staged_file_waits_for_exactly_its_batch(void **state)
{
    renew();
    use_log(0);
    assert_int_equal(stage_at(0x1a, 1), 0);
    assert_int_equal(stage_at(0x1b, 2), -EBUSY);
    assert_int_equal(stage_at(0x1a, 0xf3), 0);
    write_file("data/store.db.staged-1-1-lock", "");
    write_file("data/store.db.new", "");
    reopen();
    use_log(0);
    assert_files("store.db store.db-lock store.db.staged-1a-f3 store.lock ");
    assert_int_equal(store_staged_index(store), 0x1a);
    assert_int_equal(switch_at(0x1a, 1), STORE_NOT_STAGED);
    assert_false(is_new());
    for (int again = 0; again < 2; again++)
        assert_int_equal(switch_at(0x1a, 0xf3), 0);
    assert_true(is_new());
    assert_int_equal(store_staged_index(store), 0);
    assert_int_equal(stage_at(0x1a, 4), -ESTALE);
    assert_int_equal(stage_at(0x1b, 4), 0);
    assert_int_equal(store_commit_nothing(store), 0);
    assert_files(USUAL_FILES);
    write_file("data/store.db.staged-1b-4", "");
    reopen();
    assert_files(USUAL_FILES);
}

static void a_lost_staged_file_is_given_up(void **state)
{
    static const char *const contents[] = {NULL, "", "no database"};

    renew();
    use_log(0);
    for (size_t i = 0; i < ARRAY_LEN(contents); i++) {
        assert_int_equal(stage_at(1, 1), 0);
        assert_int_equal(unlink("data/store.db.staged-1-1"), 0);
        if (contents[i])
            write_file("data/store.db.staged-1-1", contents[i]);
        assert_int_equal(switch_at(1, 1), STORE_NOT_STAGED);
        assert_int_equal(store_staged_index(store), 0);
        assert_false(is_new());
        assert_files(USUAL_FILES);
    }
}

static void records_must_be_in_order_across_steps(void **state)
{
    const struct slice records = large_records();

    renew();
    assert_int_equal(store_replace(store, slice_of(records.p, records.n - 1)), ERR_MALFORMED);
    ((uint8_t *)(uintptr_t)records.p)[RECORD_HEAD_BYTES] = 'z';
    assert_int_equal(store_replace(store, records), ERR_MALFORMED);
    assert_false(is_new());
}

/*
 * Views and the barrier.
 */

static int count_pair(void *n, struct slice key, struct slice value)
{
    ++*(int *)n;
    return 0;
}

static int read_in_each_way(const struct view *v)
{
    struct json *names = NULL, *value = NULL;
    const struct json *cached = NULL;
    int pairs = 0;

    store_release_snapshot(v->txn);
    int r = view_get_json(v, S("a"), &value) ?: memo_get_json(v, S("b"), &cached);
    store_release_snapshot(v->txn);
    r = r ?: view_list(v, S(""), S(""), 0, &names);
    r = r ?: view_scan(v, S(""), S(""), 0, count_pair, &pairs);
    if (r == 0) {
        assert_int_equal(json_get_i64(value, "n", 0), 1);
        assert_int_equal(json_get_i64(cached, "n", 0), 2);
        assert_true(names && names->n == 2);
        assert_int_equal(pairs, 2);
    }
    return r;
}

static int write_and_roll_back(const struct view *v)
{
    store_savepoint(v->txn);
    int r = view_put(v, S("a"), S("3")) ?: view_delete_all(v);
    r = r ?: view_put_json(v, S("c"), json_obj(v->arena));
    return r ?: store_rollback(v->txn);
}

static void a_view_takes_no_failure_for_absence_or_damage(void **state)
{
    struct test_vault *tv = *state;

    assert_int_equal(view_put_now(tv, "x/a", "{\"n\":1}") ?: view_put_now(tv, "x/b", "{\"n\":2}"),
                     0);
    for (int writes = 0; writes < 2; writes++)
        for (sweep_begin(FAIL_LMDB | FAIL_MEMORY | FAIL_KEYS); sweep_next();) {
            struct test_request rq;
            memo_clear(tv->memo);
            begin_request(tv, &rq, "x/");
            const int r = SWEPT((writes ? write_and_roll_back : read_in_each_way)(&rq.view), "");
            assert_true(r == 0 || r == -EIO || r == -ENOMEM);
            if (r == 0)
                assert_int_equal(read_in_each_way(&rq.view), 0);
            drop_request(&rq);
        }
}

static void a_view_without_memory_or_with_too_long_a_prefix_holds_nothing(void **state)
{
    char long_prefix[STORE_KEY_MAX + 2] = "";
    struct test_request rq;
    const struct json *cached;
    int pairs = 0;

    assert_int_equal(view_put_now(*state, "a", "1"), 0);
    memset(long_prefix, 'a', STORE_KEY_MAX + 1);
    begin_request(*state, &rq, "");
    assert_int_equal(view_scan(&rq.view, S(""), S(long_prefix), 0, count_pair, &pairs), -EINVAL);
    const struct view deep = view_sub(&rq.view, long_prefix);
    assert_int_equal(view_scan(&deep, S(""), S(""), 0, count_pair, &pairs), 0);
    assert_int_equal(pairs, 0);
    assert_int_equal(memo_get_json(&deep, S("a"), &cached), -ENOENT);
    fail_next("arena_alloc");
    const struct view nowhere = view_sub(&rq.view, "x/");
    assert_int_equal(memo_get_json(&nowhere, S("a"), &cached), -ENOENT);
    assert_int_equal(view_put(&nowhere, S("a"), S("2")), -EINVAL);
    assert_int_equal(store_put(rq.view.txn, S("a"), S("short")), 0);
    assert_int_equal(memo_get_json(&rq.view, S("a"), &cached), ERR_DATA_DAMAGED);
    drop_request(&rq);
}

static void a_view_takes_the_longest_key_and_counts_each_use(void **state)
{
    uint64_t times[METRIC_TIMES], counts[METRIC_COUNTS];
    cleanup_free char *key = xasprintf("%0*d", STORE_KEY_MAX, 0);
    struct test_vault *tv = *state;
    struct test_request rq;
    const struct json *cached;
    struct json *value;

    for (enum metric_time i = TIME_BARRIER_GET; i <= TIME_BARRIER_DELETE; i++)
        times[i] = metric_time_read(i).count;
    for (enum metric_count i = COUNT_CACHE_HIT; i <= COUNT_CACHE_DELETE; i++)
        counts[i] = metric_count_read(i);
    assert_int_equal(view_put_now(tv, key, "1"), 0);
    begin_request(tv, &rq, "");
    for (int again = 0; again < 2; again++)
        assert_int_equal(memo_get_json(&rq.view, S(key), &cached), 0);
    assert_int_equal(view_get_json(&rq.view, S(key), &value), 0);
    assert_int_equal(view_list(&rq.view, S(""), S(""), 0, &value), 0);
    assert_int_equal(view_delete(&rq.view, S(key)) ?: end_request(&rq), 0);
    memo_sweep(tv->memo, tv->store);
    assert_int_equal(memo_count(tv->memo), 0);
    for (enum metric_time i = TIME_BARRIER_GET; i <= TIME_BARRIER_DELETE; i++)
        assert_int_equal(metric_time_read(i).count, times[i] + 1);
    for (enum metric_count i = COUNT_CACHE_HIT; i <= COUNT_CACHE_DELETE; i++)
        assert_int_equal(metric_count_read(i), counts[i] + 1);
}

#define OLD_ROOT S("the first root key, of 32 bytes.")
#define NEW_ROOT S("the second root key of 32 bytes.")

static int rotate_and_rekey(struct barrier *leader, struct barrier *standby, struct store_txn *t)
{
    int r = barrier_init(leader, t, OLD_ROOT, 1, NULL);

    r = r ?: barrier_open(leader, t, OLD_ROOT, NULL);
    r = r ?: barrier_open(standby, t, OLD_ROOT, NULL);
    r = r ?: barrier_rotate(leader, t, 2, NULL);
    r = r ?: barrier_follow(standby, t, NULL);
    r = r ?: barrier_rekey(leader, t, NEW_ROOT, NULL);
    r = r ?: barrier_reload(leader, t, NEW_ROOT, NULL);
    return r ?: barrier_follow(standby, t, NULL);
}

/* A standby that finds damage seals itself, so a passing failure must not look like that. */
static void a_standby_follows_new_keys_and_tells_failures_from_damage(void **state)
{
    struct barrier *leader = barrier_new(), *standby = barrier_new();
    uint8_t ours[BARRIER_KEY_BYTES], theirs[BARRIER_KEY_BYTES];
    struct test_txn x;

    renew();
    use_log(0);
    begin(store, &x);
    assert_int_equal(barrier_open(leader, x.t, OLD_ROOT, NULL), -ENOENT);
    assert_int_equal(barrier_follow(standby, x.t, NULL), ERR_SEALED);
    assert_int_equal(barrier_cluster_key(leader, 1, ours), ERR_SEALED);
    for (sweep_begin(FAIL_KEYS | FAIL_STORE); sweep_next();) {
        const int r = SWEPT(rotate_and_rekey(leader, standby, x.t), "");
        assert_true(r == 0 || r == -EIO || r == -ENOMEM);
    }
    assert_true(barrier_is_root_key(standby, NEW_ROOT));
    assert_int_equal(barrier_cluster_key(leader, 2, ours), 0);
    for (uint32_t term = 0; term <= 3; term++) {
        memset(theirs, 0, sizeof theirs);
        assert_int_equal(barrier_cluster_key(standby, term, theirs), term % 3 ? 0 : -ENOENT);
        assert_int_equal(memcmp(ours, theirs, sizeof ours) == 0, term == 2);
    }
    assert_int_equal(barrier_rekey(leader, x.t, OLD_ROOT, NULL), 0);
    assert_int_equal(store_put(x.t, S(BARRIER_ROOT_PATH), S("short")), 0);
    assert_int_equal(barrier_follow(standby, x.t, NULL), ERR_DATA_DAMAGED);
    assert_int_equal(store_delete(x.t, S(BARRIER_ROOT_PATH)), 0);
    assert_int_equal(barrier_follow(standby, x.t, NULL), ERR_DATA_DAMAGED);
    assert_int_equal(store_put(x.t, S(BARRIER_MARK_PATH), S("short")), 0);
    assert_int_equal(barrier_open(leader, x.t, OLD_ROOT, NULL), ERR_DATA_DAMAGED);
    drop(&x);
    barrier_free(leader);
    barrier_free(standby);
}

static void each_key_and_nonce_of_a_ring_is_new(void **state)
{
    static const char *const paths[] = {BARRIER_KEYRING_PATH, BARRIER_MARK_PATH, BARRIER_ROOT_PATH};
    struct barrier *b = barrier_new();
    uint8_t keys[2][2][BARRIER_KEY_BYTES];
    struct slice records[2][ARRAY_LEN(paths)];
    struct test_txn x;

    renew();
    use_log(0);
    begin(store, &x);
    for (size_t ring = 0; ring < 2; ring++) {
        assert_int_equal(rotate_and_rekey(b, b, x.t), 0);
        for (uint32_t i = 0; i < 2; i++)
            assert_int_equal(barrier_cluster_key(b, i + 1, keys[ring][i]), 0);
        for (size_t i = 0; i < ARRAY_LEN(paths); i++)
            assert_int_equal(store_get(x.t, S(paths[i]), &records[ring][i]), 0);
    }
    for (size_t i = 0; i < 2; i++)
        assert_memory_not_equal(keys[0][i], keys[1][i], BARRIER_KEY_BYTES);
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) /* The nonce follows the term and the version. */
        assert_memory_not_equal(records[0][i].p + 5, records[1][i].p + 5, 12);
    drop(&x);
    barrier_free(b);
}

static int setup_view(void **state)
{
    return setup_directory(state) ?: setup_vault(state);
}

static int teardown_view(void **state)
{
    return teardown_vault(state) ?: teardown_directory(state);
}

#define ON_VIEW(test) cmocka_unit_test_setup_teardown(test, setup_view, teardown_view)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_DIRECTORY(a_failed_open_loses_nothing),
        IN_DIRECTORY(a_failed_first_open_can_be_repeated),
        IN_DIRECTORY(a_volatile_store_leaves_no_files),
        IN_DIRECTORY(lost_and_foreign_data_is_not_taken_for_a_new_store),
        IN_DIRECTORY(an_import_never_replaces_a_store_with_data),
        IN_DIRECTORY(an_import_counts_only_once_it_is_published),
        IN_DIRECTORY(a_commit_is_whole_or_reported),
        IN_DIRECTORY(a_batch_and_its_position_are_applied_together),
        IN_DIRECTORY(an_unreadable_log_state_is_not_taken_for_none),
        IN_DIRECTORY(a_replacement_is_whole_also_after_a_restart),
        IN_DIRECTORY(records_are_consumed_only_if_the_log_does_not_need_them),
        IN_DIRECTORY(without_a_new_file_only_intact_records_are_written_in_place),
        IN_DIRECTORY(a_reader_keeps_the_old_file_and_then_conflicts),
        IN_DIRECTORY(a_staged_file_waits_for_exactly_its_batch),
        IN_DIRECTORY(a_lost_staged_file_is_given_up),
        IN_DIRECTORY(records_must_be_in_order_across_steps),
        ON_VIEW(a_view_takes_no_failure_for_absence_or_damage),
        ON_VIEW(a_view_without_memory_or_with_too_long_a_prefix_holds_nothing),
        IN_DIRECTORY(a_standby_follows_new_keys_and_tells_failures_from_damage),
        IN_DIRECTORY(only_what_the_log_can_give_again_may_skip_a_sync),
        IN_DIRECTORY(a_group_that_the_log_refuses_is_offered_one_by_one),
        IN_DIRECTORY(each_key_and_nonce_of_a_ring_is_new),
        ON_VIEW(a_view_takes_the_longest_key_and_counts_each_use),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
