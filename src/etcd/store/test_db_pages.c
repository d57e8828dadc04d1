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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bounds_that_a_write_would_follow_are_looked_at),
        cmocka_unit_test(history_that_nobody_reads_does_not_stay_resident),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
