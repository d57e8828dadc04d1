/* A received store takes the place of the old one, and the process is killed at each sync on the
 * way, also on that of the start after it: always one of the two is there, whole, with the log that
 * goes with it. */
#include <stddef.h>
#include <stdint.h>
#include <sys/wait.h>

#include "base/file.h"
#include "etcd/snapshot/install.h"
#include "etcd/snapshot/snapshot.h"
#include "etcd/store/store_fixture.h"

#define OLD_INDEX 50u
#define NEW_INDEX 900u
#define SYNCS_MAX 100u

/* --- the kill --- */

static unsigned syncs_left; /* 0: for ever */

/* These take the place of the C library's. What a killed process has written stays without them. */
int fsync(int fd)
{
    if (syncs_left && --syncs_left == 0)
        _exit(1);
    return 0;
}

int fdatasync(int fd)
{
    return fsync(fd);
}

/* --- a member's files: the store, and as its log a file that holds the snapshot mark --- */

struct member {
    struct store store;
    char log[96];
    int fd; /* of the snapshot */
    uint32_t old_hash, new_hash;
};

static void fill(struct store *s, unsigned keys, uint64_t index)
{
    char key[16];

    for (unsigned i = 0; i < keys; i++)
        store_put(s, slice_of(key, (size_t)snprintf(key, sizeof key, "%u", i)), SLICE_LIT("v"), 0);
    mvcc_set_applied(s->m, index, 2);
    store_checkpoint(s);
}

static void write_mark(const char *log, uint64_t index)
{
    assert_int_equal(file_write(AT_FDCWD, log, slice_of(&index, sizeof index), 0600), 0);
}

static uint64_t read_mark(const char *log)
{
    cleanup_buf struct buf b = {.max = 64};
    uint64_t index;

    assert_int_equal(file_read(AT_FDCWD, log, &b), 0);
    assert_int_equal(b.n, sizeof index);
    memcpy(&index, b.p, sizeof index);
    return index;
}

static void member_new(struct member *m)
{
    char path[] = "/tmp/snapshot-XXXXXX";
    struct store leader;
    MDB_txn *view;
    uint64_t bytes;

    store_new(&leader);
    fill(&leader, 300, NEW_INDEX - 3); /* what the file says lags behind */
    m->fd = mkstemp(path);
    unlink(path);
    assert_int_equal(db_view_begin(leader.db, &view), 0);
    assert_int_equal(snapshot_write(leader.db, view, 0, m->fd, NULL, &bytes, &leader.e), 0);
    db_view_end(leader.db, view);
    m->new_hash = store_hash_kv(&leader, 0);
    store_free(&leader);

    store_new(&m->store);
    fill(&m->store, 7, OLD_INDEX);
    m->old_hash = store_hash_kv(&m->store, 0);
    snprintf(m->log, sizeof m->log, "%s.log", m->store.dir);
    write_mark(m->log, 10);
    store_close(&m->store);
}

static void member_free(struct member *m)
{
    store_free(&m->store);
    unlink(m->log);
    close(m->fd);
}

static int receive(const struct member *m, struct err *e)
{
    cleanup_free char *dir = NULL;
    int r = install_begin(m->store.dir, &dir, e);

    if (r == 0)
        r = snapshot_read(m->fd, SLICE_EMPTY, NULL, dir, NULL, e);
    return r < 0 ? r : install_stage(m->store.dir, NEW_INDEX, 2, e);
}

static void take_snapshot(const struct member *m)
{
    struct err e = {0};

    if (receive(m, &e) < 0)
        fail_msg("%s", e.msg);
    write_mark(m->log, NEW_INDEX);
    if (install_finish(m->store.dir, NEW_INDEX, &e) != 1)
        fail_msg("%s", e.msg);
}

static void start(const struct member *m)
{
    struct err e = {0};

    if (install_finish(m->store.dir, read_mark(m->log), &e) < 0)
        fail_msg("%s", e.msg);
}

/* Runs it in a process that is killed at that sync. true: it was; false: it came to its end. */
static bool killed_at(unsigned sync, void (*run)(const struct member *m), const struct member *m)
{
    int status;
    pid_t pid = fork();

    if (pid == 0) {
        syncs_left = sync;
        run(m);
        _exit(0);
    }
    assert_true(pid > 0 && waitpid(pid, &status, 0) == pid);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status) == 1;
}

static void check_files(const struct store *s)
{
    static const char *const names[] = {"db", "db-lock", "db-mark"};
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        cleanup_free char *path = xasprintf("%s/%s", s->dir, names[i]);
        n += access(path, F_OK) == 0;
    }
    struct stat st;
    assert_int_equal(stat(s->dir, &st), 0);
    assert_int_equal(n, 3);
    assert_int_equal(st.st_nlink, 2); /* no directory in it */
}

static void check(struct member *m)
{
    bool is_new = read_mark(m->log) == NEW_INDEX;
    uint64_t index, term;

    if (try_open(&m->store) < 0)
        fail_msg("%s", m->store.e.msg);
    check_files(&m->store);
    mvcc_applied(m->store.m, &index, &term);
    assert_int_equal(index, is_new ? NEW_INDEX : OLD_INDEX);
    assert_int_equal(store_hash_kv(&m->store, 0), is_new ? m->new_hash : m->old_hash);
    assert_int_equal(store_check(&m->store), 0);
    store_close(&m->store);
}

/* --- tests --- */

static void one_whole_store_is_there_whenever_it_is_killed(void **state)
{
    unsigned sync = 1;

    for (bool killed = true; killed; sync++) {
        unsigned again = 0;
        for (bool more = true; more;) {
            struct member m;
            member_new(&m);
            killed = killed_at(sync, take_snapshot, &m);
            more = killed_at(++again, start, &m);
            start(&m);
            check(&m);
            assert_true(killed || read_mark(m.log) == NEW_INDEX);
            member_free(&m);
        }
        assert_true(sync < SYNCS_MAX);
    }
    assert_true(sync > 8); /* it was killed at all */
}

/* Raft had no use for it, and the log went on by itself. */
static void a_store_that_the_log_has_passed_is_removed(void **state)
{
    static const uint64_t marks[] = {0, 10, NEW_INDEX - 1, NEW_INDEX + 1, NEW_INDEX + 500};

    for (size_t i = 0; i < ARRAY_LEN(marks); i++) {
        struct member m;
        struct err e = {0};
        member_new(&m);
        assert_int_equal(receive(&m, &e), 0);
        assert_int_equal(install_finish(m.store.dir, marks[i], &e), 0);
        check(&m);
        member_free(&m);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_whole_store_is_there_whenever_it_is_killed),
        cmocka_unit_test(a_store_that_the_log_has_passed_is_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
