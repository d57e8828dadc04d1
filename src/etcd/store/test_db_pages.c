#include "etcd/store/store_fixture.h"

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
    if (kb <= 0)
        skip(); /* an emulator */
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
    if (kb <= 0)
        skip(); /* An emulator does not report it. */
    assert_uint_in_range(kb, 1, file_kb / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bounds_that_a_write_would_follow_are_looked_at),
        cmocka_unit_test(what_has_two_owners_is_found),
        cmocka_unit_test(history_that_nobody_reads_does_not_stay_resident),
        cmocka_unit_test(deleting_the_journal_does_not_map_the_history_around_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
