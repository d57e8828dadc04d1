/* What is left in the process's memory once it is sealed. */
#include "vault/seal/test_harness.h"

#include <fcntl.h>

#include "crypto/locked.h"
#include "crypto/shamir.h"
#include "vault/store/keyring.h"

#define KEY      32
#define CHUNK    (1 << 20)
#define MASK     0xa5           /* what is looked for lies in memory only masked */
#define AREA_MAX (256ull << 20) /* the store's map and allocators' reserves hold no keys */

struct needle {
    const char *name;
    uint8_t masked[KEY];
};

static void mask(struct needle *n, const char *name, const uint8_t *key)
{
    n->name = name;
    for (size_t i = 0; i < KEY; i++)
        n->masked[i] = key[i] ^ MASK;
}

static bool matches(const struct needle *n, const uint8_t *p)
{
    for (size_t i = 0; i < KEY; i++) {
        if ((p[i] ^ MASK) != n->masked[i])
            return false;
    }
    return true;
}

static size_t count_in(const struct needle *n, const uint8_t *p, size_t len)
{
    size_t found = 0;

    for (size_t i = 0; i + KEY <= len; i++)
        found += (p[i] ^ MASK) == n->masked[0] && matches(n, p + i);
    return found;
}

static size_t count_between(int mem, const struct needle *n, uint64_t from, uint64_t to)
{
    cleanup_free uint8_t *chunk = xmalloc(CHUNK);
    size_t found = 0;

    for (uint64_t at = from; at < to; at += CHUNK - KEY) {
        ssize_t got = pread(mem, chunk, MIN(to - at, (uint64_t)CHUNK), (off_t)at);

        found += got > 0 ? count_in(n, chunk, (size_t)got) : 0;
    }
    explicit_bzero(chunk, CHUNK);
    return found;
}

/* How often the key lies in writable memory. */
static size_t count(const struct needle *n)
{
    cleanup_close int mem = open("/proc/self/mem", O_RDONLY | O_CLOEXEC);
    FILE *maps = fopen("/proc/self/maps", "re");
    char line[512], mode[8];
    uint64_t from, to;
    size_t found = 0;

    assert_true(mem >= 0 && maps);
    while (fgets(line, sizeof(line), maps)) {
        if (sscanf(line, "%" SCNx64 "-%" SCNx64 " %7s", &from, &to, mode) == 3 && mode[0] == 'r' &&
            mode[1] == 'w' && to - from <= AREA_MAX)
            found += count_between(mem, n, from, to);
    }
    fclose(maps);
    return found;
}

/* The key the first three shares make. */
static void unsealing_key(struct fixture *f, uint8_t *out)
{
    uint8_t bytes[3][KEY + 1];
    struct slice shares[3];

    for (int i = 0; i < 3; i++) {
        assert_int_equal(hex_decode(slice_str(f->keys[i]), bytes[i]), 0);
        shares[i] = slice_of(bytes[i], KEY + 1);
    }
    assert_int_equal(shamir_combine(shares, 3, out), 0);
}

static void term_key(struct fixture *f, const uint8_t *root, uint8_t *out)
{
    cleanup_locked uint8_t *text = locked_alloc(KEYRING_HEAD_BYTES + KEYRING_ENTRY_BYTES);
    struct aead *a = aead_new(AEAD_AES_256_GCM, slice_of(root, KEY));
    struct kept k;

    read_stored(f, &k);
    assert_int_equal(sealed_open(a, SLICE_LIT("core/keyring"), k.ring, text), 0);
    memcpy(out, text + KEYRING_HEAD_BYTES + 8, KEY);
    aead_free(a);
}

static void find_keys(struct fixture *f, struct needle n[3])
{
    cleanup_locked uint8_t *key = locked_alloc(KEY);
    cleanup_locked uint8_t *root = locked_alloc(KEY);

    unsealing_key(f, key);
    mask(&n[0], "unsealing key", key);
    assert_int_equal(barrier_root_key(f->v->barrier, root), 0);
    mask(&n[1], "root key", root);
    term_key(f, root, key);
    mask(&n[2], "key of term 1", key);
}

static void a_sealed_server_holds_no_key(void **state)
{
    struct fixture *f = *state;
    struct needle n[3];

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    print_message("with a sanitizer, the memory is too large to be read\n");
    skip();
#endif
    init_and_unseal(f);
    find_keys(f, n);
    assert_int_equal(count(&n[0]), 0); /* not even while open */
    assert_int_equal(count(&n[1]), 1); /* in locked memory only */
    assert_true(count(&n[2]) > 0);     /* in the cipher's contexts */
    put(f, "sys/rotate/config", "{\"interval\":0}");
    seal(f);
    for (int i = 0; i < 3; i++) {
        size_t left = count(&n[i]);
        if (left)
            print_message("%s: %zu times\n", n[i].name, left);
        assert_int_equal(left, 0);
    }
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_sealed_server_holds_no_key),
    };
    return cmocka_run_group_tests_name("memory", tests, NULL, NULL);
}
