#include "etcd/store/store_fixture.h"

#include "base/crc32c.h"
#include "etcd/store/db_internal.h"

#define HEADER_BYTES 16

static void fill(struct store *s)
{
    static uint8_t large[300000];
    char key[16];

    for (int i = 0; i < 2000; i++)
        store_put(s, slice_of(key, (size_t)snprintf(key, sizeof key, "k/%d", i)),
                  slice_of(large, i % 50 ? 100 : sizeof large), 0);
    store_delete(s, SLICE_LIT("k/1"), SLICE_LIT("k/2"));
    store_compact_all(s, mvcc_revision(s->m));
    store_drain(s);
    store_checkpoint(s);
}

static int change(int fd, off_t at, uint8_t bits)
{
    uint8_t byte;

    if (pread(fd, &byte, 1, at) != 1)
        return -1;
    byte ^= bits;
    return pwrite(fd, &byte, 1, at) == 1 ? 0 : -1;
}

static void bounds_that_a_write_would_follow_are_looked_at(void **state)
{
    struct store s;
    const off_t page_bytes = sysconf(_SC_PAGESIZE);
    struct stat st;
    size_t found = 0;

    store_new(&s);
    assert_int_equal(db_check_pages(s.db, &s.e), 0);
    fill(&s);
    if (db_check_pages(s.db, &s.e) < 0)
        fail_msg("%s", s.e.msg);
    int fd = open(s.path, O_RDWR);
    assert_int_equal(fstat(fd, &st), 0);
    /* The number, kind, lower and upper bound of each page, and the offset of its first node. */
    for (off_t page = 2 * page_bytes; page + page_bytes <= st.st_size; page += 7 * page_bytes)
        for (off_t at = page + 10; at < page + HEADER_BYTES + 2; at++) {
            assert_int_equal(change(fd, at, 0x80), 0);
            int r = db_check_pages(s.db, &s.e);
            assert_true(r == 0 || r == ERR_DATA_DAMAGED); /* a page that is not in use is good */
            found += r < 0;
            assert_int_equal(change(fd, at, 0x80), 0);
        }
    assert_true(found > 100);
    assert_int_equal(db_check_pages(s.db, &s.e), 0);
    close(fd);
    store_free(&s);
}

static uint16_t word_at(int fd, off_t at)
{
    uint16_t word = 0;

    assert_int_equal(pread(fd, &word, 2, at), 2);
    return word;
}

static void put_word(int fd, off_t at, uint16_t word)
{
    assert_int_equal(pwrite(fd, &word, 2, at), 2);
}

/* What the check says while the word at `at` is another. */
static int check_with(struct store *s, int fd, off_t at, uint16_t word)
{
    uint16_t before = word_at(fd, at);

    put_word(fd, at, word);
    int r = db_check_pages(s->db, &s->e);
    put_word(fd, at, before);
    return r;
}

/* Each of these keeps all bounds, and makes LMDB free or move memory that is not its own. */
static void what_has_two_owners_is_found(void **state)
{
    enum { BRANCH = 1, LEAF = 2, OVERFLOWS = 4, DIRTY = 0x10 };
    const off_t page_bytes = sysconf(_SC_PAGESIZE);
    size_t tried[OVERFLOWS + 1] = {0};
    struct store s;

    store_new(&s);
    fill(&s);
    int fd = open(s.path, O_RDWR);
    for (off_t page = 2 * page_bytes; page < (off_t)db_size(s.db); page += page_bytes) {
        uint16_t kind = word_at(fd, page + 10), first = word_at(fd, page + HEADER_BYTES);
        uint16_t second = word_at(fd, page + HEADER_BYTES + 2);
        bool in_use = kind <= OVERFLOWS && kind && check_with(&s, fd, page, 0) < 0;
        if (!in_use || (kind != OVERFLOWS && word_at(fd, page + 12) < HEADER_BYTES + 4))
            continue;
        int r = kind == BRANCH ? check_with(&s, fd, page + second, word_at(fd, page + first))
                : kind == LEAF ? check_with(&s, fd, page + HEADER_BYTES + 2, first)
                               : check_with(&s, fd, page + 10, kind | DIRTY);
        assert_int_equal(r, ERR_DATA_DAMAGED);
        tried[kind]++;
    }
    assert_true(tried[BRANCH] && tried[LEAF] && tried[OVERFLOWS]);
    assert_int_equal(db_check_pages(s.db, &s.e), 0);
    close(fd);
    store_free(&s);
}

/* Of the mapping of this file; -1: nobody says. */
static long resident_kb(const char *path)
{
    FILE *f = fopen("/proc/self/smaps", "re");
    char line[1024];
    bool ours = false;
    long kb = -1;

    while (f && kb < 0 && fgets(line, sizeof line, f)) {
        const char *name = strstr(line, path);
        ours |= name && name[strlen(path)] == '\n';
        if (ours && strncmp(line, "Rss:", 4) == 0)
            kb = strtol(line + 4, NULL, 10);
    }
    if (f)
        fclose(f);
    return kb;
}

static void history_that_nobody_reads_does_not_stay_resident(void **state)
{
    static uint8_t value[1000];
    struct store s;

    store_new(&s);
    for (int commit = 0; commit < 400; commit++) {
        for (int i = 0; i < 64; i++)
            store_put(&s, SLICE_LIT("k"), slice_of(value, sizeof value), 0);
        arena_reset(&s.arena);
        store_checkpoint(&s);
    }
    long kb = resident_kb(s.path);
    store_free(&s);
    if (kb <= 0) {
        print_message("the emulator has no count of resident pages\n");
        skip();
    }
    assert_uint_in_range(kb, 1, 10000);
}

static void deleting_the_journal_does_not_map_the_history_around_it(void **state)
{
    static uint8_t value[256];
    struct store s;
    char key[32];

    store_new(&s);
    mvcc_set_memtable_limit(s.m, 2u << 20);
    for (int i = 1; i <= 200000; i++) {
        snprintf(key, sizeof key, "key/%016d", i);
        store_put(&s, slice_str(key), slice_of(value, sizeof value), 0);
        arena_reset(&s.arena);
        if (i % 2000 == 0)
            store_checkpoint(&s);
    }
    const long kb = resident_kb(s.path), file_kb = (long)(db_size(s.db) >> 10);
    store_free(&s);
    if (kb <= 0) {
        print_message("the emulator has no count of resident pages\n");
        skip();
    }
    assert_uint_in_range(kb, 1, file_kb / 2);
}

static void patch(int fd, uint64_t at, uint32_t value)
{
    uint8_t raw[4];

    put_le32(raw, value);
    assert_int_equal(pwrite(fd, raw, sizeof raw, (off_t)at), sizeof raw);
}

static void a_spoilt_root_leaves_the_other_one(void **state)
{
    /* These are the offsets of the flags, the magic number, the version and the page size. */
    static const uint32_t cases[][2] = {{8, 0},    {16, 0},    {20, 2},
                                        {40, 256}, {40, 4097}, {40, 1 << 17}};
    struct db_root_page pages[2];
    struct store s;

    store_new(&s);
    const uint64_t page = s.db->last.page_bytes;
    for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
        const uint32_t slot = i % 2, at = cases[i / 2][0], value = cases[i / 2][1];
        assert_int_equal(db_root_write(s.db->fd, &s.db->last), 0);
        patch(s.db->fd, slot * page + at, value);
        assert_int_equal(db_root_read(s.db->fd, pages), 0);
        assert_ptr_equal(db_root_newest(pages), &pages[!slot]);
        patch(s.db->fd, !slot * page + at, value);
        assert_int_equal(db_root_read(s.db->fd, pages), 0);
        assert_null(db_root_newest(pages));
    }
    assert_int_equal(db_root_mark_newest(s.db->fd, s.path, &s.e), ERR_FORMAT);
    assert_int_equal(db_open_copy(s.path, &(struct db *){0}, &s.e), ERR_DATA_DAMAGED);
    assert_true(db_forget_pages(s.db));
    assert_null(db_txn(s.db));
    assert_int_equal(db_view_begin(s.db, &(MDB_txn *){0}), -EIO);
    store_free(&s);
}

static void a_mark_names_one_or_two_roots_in_the_slot_of_its_number(void **state)
{
    static const struct {
        uint8_t seq, roots;
        bool valid;
    } cases[] = {{2, 1, true}, {2, 2, true}, {2, 0}, {2, 3}, {0, 1}, {3, 1}};
    struct db_mark mark;
    struct store s;

    store_new(&s);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint8_t raw[512] = "SteadMk1";
        raw[8] = cases[i].seq;
        raw[16] = cases[i].roots;
        put_le32(raw + 56, crc32c(0, raw, 56));
        write_file(mark_path(&s), (struct bytes){raw, sizeof raw});
        assert_int_equal(db_mark_read(s.db->mark_fd, &mark),
                         cases[i].valid ? 0 : ERR_KEY_NOT_FOUND);
    }
    store_close(&s);
    assert_int_equal(db_open_read_only(s.path, &s.db, &s.e), ERR_DATA_DAMAGED);
    store_free(&s);
}

static void a_file_that_is_cut_short_is_not_copied(void **state)
{
    _Alignas(DB_READ_STEP) uint8_t buffer[DB_READ_STEP];
    atomic_bool gone = false;
    struct store s;

    store_new(&s);
    cleanup_free char *path = xasprintf("%s/copy", s.dir);
    cleanup_close int fd = open(path, O_WRONLY | O_CREAT, 0600);
    const struct db_root_page *root = &s.db->last;
    const uint64_t size = db_size(s.db), last = size - DB_READ_STEP;
    assert_int_equal(ftruncate(s.db->fd, (off_t)size - 1), 0);
    assert_int_equal(db_read_copy(s.db, root, buffer, DB_READ_STEP, last), ERR_DATA_DAMAGED);
    assert_int_equal(db_copy(s.db, root, fd, &gone), ERR_DATA_DAMAGED);
    assert_int_equal(db_open_copy(s.path, &(struct db *){0}, &s.e), ERR_DATA_DAMAGED);
    assert_int_equal(db_root_extend(s.db->fd, root), 0);
    assert_int_equal(db_read_copy(s.db, root, buffer, DB_READ_STEP, last), 0);
    store_free(&s);
}

static void the_root_of_a_view_is_gone_after_two_commits(void **state)
{
    struct db_root_page root;
    struct store s;
    MDB_txn *view;

    store_new(&s);
    assert_int_equal(db_view_begin(s.db, &view), 0);
    for (uint64_t commits = 1; commits <= 2; commits++) {
        mvcc_set_applied(s.m, commits, 1);
        store_checkpoint(&s);
        assert_int_equal(db_view_root(s.db, view, &root), commits == 2 ? -ESTALE : 0);
    }
    db_view_end(s.db, view);
    store_free(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bounds_that_a_write_would_follow_are_looked_at),
        cmocka_unit_test(what_has_two_owners_is_found),
        cmocka_unit_test(history_that_nobody_reads_does_not_stay_resident),
        cmocka_unit_test(deleting_the_journal_does_not_map_the_history_around_it),
        cmocka_unit_test(a_spoilt_root_leaves_the_other_one),
        cmocka_unit_test(a_mark_names_one_or_two_roots_in_the_slot_of_its_number),
        cmocka_unit_test(a_file_that_is_cut_short_is_not_copied),
        cmocka_unit_test(the_root_of_a_view_is_gone_after_two_commits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
