#include "fleet/backup/encryption.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/mman.h>

#include <cmocka.h>

#include "base/file.h"
#include "base/hex.h"

#define HEADER 65
#define CHUNK  65536
#define SEALED (CHUNK + 16)

static const struct encryption_key key = {{7}}, other = {{8}};
static uint8_t plain[3 * CHUNK], got[3 * CHUNK];
static struct err e;

static int encrypted(size_t n)
{
    const int fd = memfd_create("backup", MFD_CLOEXEC);
    cleanup_encryption struct encryption *x = NULL;

    for (size_t i = 0; i < n; i++)
        plain[i] = (uint8_t)(i % 251);
    assert_int_equal(encryption_create(fd, &key, &x, &e), 0);
    assert_int_equal(encryption_write(x, slice_of(plain, n / 3), &e), 0);
    assert_int_equal(encryption_write(x, slice_of(plain + n / 3, n - n / 3), &e), 0);
    assert_int_equal(encryption_finish(x, &e), 0);
    return fd;
}

static int decrypt(int fd, const struct encryption_key *with, size_t n)
{
    cleanup_encryption struct encryption *x = NULL;

    return encryption_open(fd, with, &x, &e) ?: encryption_read(x, got, n, &e);
}

/* Python's package cryptography has made this file, by the format's description. */
static void a_stored_file_opens(void **state)
{
    static const char hex[] =
        "73746561642d6261636b75702d656e6301000102030405060708090a0b0c0d0e0f101112131415161718191a1b"
        "1c1d1e1f7f640e605f25254a693323d35e8853f814b54d61d63e7376a99387be5a1632941679fead698fc4e5";
    cleanup_close int fd = memfd_create("backup", MFD_CLOEXEC);
    uint8_t file[sizeof hex / 2];

    assert_int_equal(hex_decode(slice_str(hex), file), 0);
    assert_int_equal(file_write_fd(fd, slice_of(file, sizeof file)), 0);
    assert_int_equal(decrypt(fd, &key, 8), 0);
    assert_memory_equal(got, "a backup", 8);
}

static void each_size_returns_and_no_byte_more(void **state)
{
    static const size_t sizes[] = {1, CHUNK - 1, CHUNK, CHUNK + 1, sizeof plain - CHUNK};

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        cleanup_close int fd = encrypted(sizes[i]);
        assert_int_equal(decrypt(fd, &key, sizes[i]), 0);
        assert_memory_equal(got, plain, sizes[i]);
        assert_int_equal(decrypt(fd, &key, sizes[i] + 1), ERR_DATA_DAMAGED);
    }
}

static void only_its_key_opens_a_file(void **state)
{
    cleanup_close int fd = encrypted(100);

    assert_int_equal(decrypt(fd, &other, 1), ERR_FORMAT);
    assert_non_null(strstr(e.msg, "another key"));
    assert_int_equal(decrypt(fd, NULL, 1), ERR_FORMAT);
    assert_non_null(strstr(e.msg, "--key-file"));
}

static void each_changed_byte_is_noticed(void **state)
{
    for (off_t at = 0; at < HEADER + 20 + 16; at++) {
        cleanup_close int fd = encrypted(20);
        uint8_t byte;
        assert_int_equal(pread(fd, &byte, 1, at), 1);
        byte ^= 1;
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
        assert_int_equal(decrypt(fd, &key, 20), at < HEADER ? ERR_FORMAT : ERR_DATA_DAMAGED);
    }
}

static void a_moved_or_missing_chunk_is_noticed(void **state)
{
    cleanup_close int fd = encrypted(sizeof plain);

    assert_int_equal(ftruncate(fd, HEADER + 2 * SEALED), 0);
    assert_int_equal(decrypt(fd, &key, sizeof plain), ERR_DATA_DAMAGED);
    assert_int_equal(pread(fd, got, SEALED, HEADER + SEALED), SEALED);
    assert_int_equal(pwrite(fd, got, SEALED, HEADER), SEALED);
    assert_int_equal(decrypt(fd, &key, 1), ERR_DATA_DAMAGED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stored_file_opens),
        cmocka_unit_test(each_size_returns_and_no_byte_more),
        cmocka_unit_test(only_its_key_opens_a_file),
        cmocka_unit_test(each_changed_byte_is_noticed),
        cmocka_unit_test(a_moved_or_missing_chunk_is_noticed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
