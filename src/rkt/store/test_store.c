#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/wait.h>

#include "rkt/pack/test_archive.h"
#include "rkt/store/test_store.h"

#define HELLO "sha256:2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"
#define LAYER "sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"

static void put_blob(const char *text, char digest[static DIGEST_TEXT_MAX])
{
    struct blob_writer *w;

    good(blob_begin(s, NULL, &w, NULL, &e));
    good(blob_write(w, text, strlen(text), &e));
    good(blob_commit(w, digest, &e));
}

static void a_blob_is_there_when_its_digest_is_right(void **state)
{
    struct blob_writer *w;
    cleanup_buf struct buf b;

    assert_int_equal(blob_begin(s, HELLO, &w, NULL, &e), 0);
    good(blob_write(w, "hel", 3, &e));
    assert_false(blob_exists(s, HELLO));
    good(blob_write(w, "lo", 2, &e));
    good(blob_commit(w, NULL, &e));
    assert_true(blob_exists(s, HELLO));
    assert_int_equal(blob_begin(s, HELLO, &w, NULL, &e), 1);
    buf_init(&b, 100);
    cleanup_close int fd = blob_open(s, HELLO);
    good(file_read_fd(fd, &b));
    assert_true(slice_eq_str(buf_slice(&b), "hello"));
}

static void a_wrong_digest_leaves_nothing(void **state)
{
    struct blob_writer *w;
    uint64_t have;

    good(blob_begin(s, HELLO, &w, NULL, &e));
    good(blob_write(w, "hullo", 5, &e));
    assert_int_equal(blob_commit(w, NULL, &e), -EBADMSG);
    assert_non_null(strstr(e.msg, HELLO));
    assert_false(blob_exists(s, HELLO));
    good(blob_begin(s, HELLO, &w, &have, &e));
    assert_int_equal(have, 0);
    blob_abort(w, false);
}

static void an_interrupted_download_goes_on(void **state)
{
    struct blob_writer *w;
    uint64_t have = 0;

    good(blob_begin(s, HELLO, &w, &have, &e));
    good(blob_write(w, "hell", 4, &e));
    blob_abort(w, true);
    good(blob_begin(s, HELLO, &w, &have, &e));
    assert_int_equal(have, 4);
    good(blob_write(w, "o", 1, &e));
    good(blob_commit(w, NULL, &e));
    assert_true(blob_exists(s, HELLO));
}

static void no_digest_becomes_a_path(void **state)
{
    static const char *const bad[] = {"",
                                      "sha256:",
                                      "sha256:../../../../etc/passwd",
                                      "md5:d41d8cd98f00b204e9800998ecf8427e",
                                      "../x",
                                      LAYER "a",
                                      "sha512-/../../x"};
    struct blob_writer *w;

    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        assert_int_equal(blob_begin(s, bad[i], &w, NULL, &e), -EINVAL);
        assert_false(blob_exists(s, bad[i]));
        assert_int_equal(blob_open(s, bad[i]), -EINVAL);
    }
}

static void who_writes_a_blob_never_waits_for_another(void **state)
{
    struct blob_writer *w, *other;

    good(blob_begin(s, HELLO, &w, NULL, &e));
    assert_int_equal(blob_begin(s, HELLO, &other, NULL, &e), -EBUSY);
    blob_abort(w, false);
}

static void writers_of_one_blob_follow_each_other(void **state)
{
    enum { PROCESSES = 8 };
    int wrote = 0, status;

    for (int i = 0; i < PROCESSES; i++) {
        if (fork() == 0) {
            struct store *mine;
            struct blob_writer *w;
            if (store_open(&rkt, &mine, NULL) < 0)
                _exit(2);
            int r = blob_begin(mine, HELLO, &w, NULL, NULL);
            if (r == 0 && (usleep(20000), blob_write(w, "hello", 5, NULL)) < 0)
                _exit(2);
            _exit(r == 0 ? blob_commit(w, NULL, NULL) == 0 ? 1 : 2 : r == 1 ? 0 : 2);
        }
    }
    for (int i = 0; i < PROCESSES; i++) {
        wait(&status);
        assert_true(WIFEXITED(status) && WEXITSTATUS(status) < 2);
        wrote += WEXITSTATUS(status);
    }
    assert_int_equal(wrote, 1);
    assert_true(blob_exists(s, HELLO));
}

#define MANIFEST                                                                                   \
    "{\"acKind\":\"ImageManifest\",\"acVersion\":\"0.8.11\",\"name\":\"example.com/hello\","       \
    "\"labels\":[{\"name\":\"version\",\"value\":\"1.0\"}]}"

static const struct test_entry hello[] = {
    {"manifest", .text = MANIFEST}, {"rootfs", AE_IFDIR}, {"rootfs/hello", .text = "hello"}, {0}};

static int add(const struct test_entry *entries, int filter, char key[static IMAGE_KEY_MAX])
{
    cleanup_buf struct buf b;

    buf_init(&b, 64 << 20);
    test_archive_filtered(entries, filter, &b);
    cleanup_close int fd = test_fd(&b);
    return store_add_aci(s, fd, false, NULL, key, &e);
}

static void an_aci_is_the_same_however_compressed(void **state)
{
    char plain[IMAGE_KEY_MAX], packed[IMAGE_KEY_MAX];
    struct image m;

    good(add(hello, ARCHIVE_FILTER_NONE, plain));
    good(add(hello, ARCHIVE_FILTER_GZIP, packed));
    assert_string_equal(plain, packed);
    good(add(hello, ARCHIVE_FILTER_XZ, packed));
    assert_string_equal(plain, packed);
    good(store_find_key(s, &arena, "sha512-", &m, &e) == -ENOENT ? 0 : -1);
    plain[12] = 0;
    good(store_find_key(s, &arena, plain, &m, &e));
    assert_string_equal(m.key, packed);
    assert_string_equal(m.manifest.name, "example.com/hello");
    assert_true(slice_eq_str(m.manifest_text, MANIFEST));
    assert_true(m.is_aci && m.size >= 2048 && m.import_ns && m.used_ns);
}

static void what_is_no_aci_is_refused_and_not_kept(void **state)
{
    static const struct test_entry no_manifest[] = {{"rootfs", AE_IFDIR}, {0}};
    static const struct test_entry no_rootfs[] = {{"manifest", .text = MANIFEST}, {0}};
    static const struct test_entry more[] = {
        {"manifest", .text = MANIFEST}, {"rootfs", AE_IFDIR}, {"etc/passwd", .text = "x"}, {0}};
    static const struct test_entry link[] = {
        {"manifest", .text = MANIFEST}, {"rootfs", AE_IFLNK, "/etc"}, {0}};
    static const struct test_entry two[] = {
        {"manifest", .text = MANIFEST}, {"manifest", .text = "{}"}, {"rootfs", AE_IFDIR}, {0}};
    static const struct test_entry bad_json[] = {
        {"manifest", .text = "{"}, {"rootfs", AE_IFDIR}, {0}};
    static const struct test_entry *const all[] = {no_manifest, no_rootfs, more,
                                                   link,        two,       bad_json};
    char key[IMAGE_KEY_MAX];
    struct image *list;
    size_t n;

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        assert_true(add(all[i], ARCHIVE_FILTER_NONE, key) < 0);
    cleanup_close int fd = open("/proc/self/exe", O_RDONLY);
    assert_int_equal(store_add_aci(s, fd, false, NULL, key, &e), -EBADMSG);
    good(store_list(s, &arena, &list, &n, &e));
    assert_int_equal(n, 0);
}

static void add_image(const char *name, const char *version, const char *const *texts, bool latest,
                      char key[static IMAGE_KEY_MAX])
{
    struct ac_pair label = {"version", version};
    struct image_manifest m = {.version = "0.8.11", .name = name, .labels = {&label, 1}};
    struct layer layers[8] = {0};
    size_t n = 0;

    for (; texts[n]; n++) {
        put_blob(texts[n], layers[n].digest);
        layers[n].size = strlen(texts[n]);
    }
    good(store_add_layers(s, &m, layers, n, latest, key, &e));
}

static void names_find_latest_first_then_the_youngest(void **state)
{
    char one[IMAGE_KEY_MAX], two[IMAGE_KEY_MAX], three[IMAGE_KEY_MAX];
    struct ac_pair label = {"version", "1"};
    struct ac_pairs labels = {&label, 1};
    struct image m;

    add_image("a/b", "1", (const char *[]){"x", NULL}, false, one);
    add_image("a/b", "2", (const char *[]){"x", NULL}, false, two);
    add_image("a/c", "3", (const char *[]){"x", NULL}, false, three);
    good(store_find_name(s, &arena, "a/b", NULL, &m, &e));
    assert_string_equal(m.key, two);
    good(store_find_name(s, &arena, "a/b", &labels, &m, &e));
    assert_string_equal(m.key, one);
    add_image("a/b", "1", (const char *[]){"x", NULL}, true, one);
    add_image("a/b", "2", (const char *[]){"x", NULL}, false, two);
    good(store_find_name(s, &arena, "a/b", NULL, &m, &e));
    assert_string_equal(m.key, one);
    labels.v->value = "9";
    assert_int_equal(store_find_name(s, &arena, "a/b", &labels, &m, &e), -ENOENT);
    assert_string_equal(e.msg, "cannot find aci satisfying name: \"a/b\" and labels: [{version 9}] "
                               "in the local store");
}

static void removal_takes_only_what_no_other_image_has(void **state)
{
    char one[IMAGE_KEY_MAX], two[IMAGE_KEY_MAX], shared[DIGEST_TEXT_MAX], own[DIGEST_TEXT_MAX];

    add_image("a/b", "1", (const char *[]){"shared", "own", NULL}, false, one);
    add_image("a/c", "1", (const char *[]){"shared", NULL}, false, two);
    hash_once(HASH_SHA256, SLICE_LIT("shared"), shared);
    hash_once(HASH_SHA256, SLICE_LIT("own"), own);
    good(store_remove(s, one, &e));
    assert_false(blob_exists(s, own));
    assert_true(blob_exists(s, shared));
    good(store_remove(s, two, &e));
    assert_false(blob_exists(s, shared));
    assert_int_equal(store_remove(s, two, &e), -ENOENT);
}

static void nothing_is_swept_while_another_adds(void **state)
{
    char one[IMAGE_KEY_MAX], own[DIGEST_TEXT_MAX];
    struct store *other;

    good(store_open(&rkt, &other, &e));
    add_image("a/b", "1", (const char *[]){"own", NULL}, false, one);
    hash_once(HASH_SHA256, SLICE_LIT("own"), own);
    good(store_remove(s, one, &e));
    assert_true(blob_exists(s, own));
    store_close(other);
    add_image("a/b", "1", (const char *[]){"x", NULL}, false, one);
    good(store_remove(s, one, &e));
    assert_false(blob_exists(s, own));
}

static void a_changed_record_is_seen(void **state)
{
    char key[IMAGE_KEY_MAX];
    cleanup_buf struct buf b;
    struct image m;

    add_image("a/b", "1", (const char *[]){"x", NULL}, false, key);
    cleanup_free char *path = xasprintf("%s/cas/image/%s", dir, key);
    buf_init(&b, 1 << 20);
    good(file_read(AT_FDCWD, path, &b));
    uint8_t *name = memmem(b.p, b.n, "a/b", 3);
    name[2] = 'c';
    good(file_write(AT_FDCWD, path, buf_slice(&b), 0600));
    assert_int_equal(store_find_key(s, &arena, key, &m, &e), -EBADMSG);
    good(store_remove(s, key, &e));
}

static void notes_of_a_url_come_back(void **state)
{
    cleanup_buf struct buf b;
    enum note_by by;

    buf_init(&b, 100);
    assert_int_equal(store_remote_get(s, "https://a/../b", &b, &by), -ENOENT);
    good(store_remote_put(s, "https://a/../b", SLICE_LIT("{}")));
    good(store_remote_get(s, "https://a/../b", &b, &by));
    assert_true(slice_eq_str(buf_slice(&b), "{}"));
}

/* Root believes what nobody else can have written; others believe everything. */
static void whose_word_a_note_is(void **state)
{
    static const struct {
        uid_t owner;
        gid_t group;
        mode_t mode;
        enum note_by by;
    } cases[] = {
        {0, 0, 0640, NOTE_SURE},       {0, 0, 0660, NOTE_SURE},
        {0, 0, 0666, NOTE_OTHERS},     {0, 60000, 0640, NOTE_OWN},
        {0, 60000, 0660, NOTE_OTHERS}, {0, 60000, 0642, NOTE_OTHERS},
        {60000, 0, 0640, NOTE_OTHERS}, {60000, 60000, 0600, NOTE_OTHERS},
    };
    char digest[DIGEST_TEXT_MAX];
    cleanup_buf struct buf b;
    enum note_by by;

    if (geteuid() != 0)
        skip();
    buf_init(&b, 100);
    good(store_remote_put(s, "https://a/b", SLICE_LIT("{}")));
    hash_once(HASH_SHA256, SLICE_LIT("https://a/b"), digest);
    cleanup_free char *path = xasprintf("%s/cas/remote/%s", dir, digest + strlen("sha256:"));
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(chown(path, cases[i].owner, cases[i].group), 0);
        assert_int_equal(chmod(path, cases[i].mode), 0);
        good(store_remote_get(s, "https://a/b", &b, &by));
        if (by != cases[i].by)
            fail_msg("case %zu: %d", i, by);
    }
}

static void notes_go_with_their_image(void **state)
{
    static const char *const urls[] = {"https://gone", "https://there", "new part of x",
                                       "old part of x"};
    const struct timespec old[] = {{.tv_sec = 1}, {.tv_sec = 1}};
    char gone[IMAGE_KEY_MAX], there[IMAGE_KEY_MAX], digest[DIGEST_TEXT_MAX];
    cleanup_buf struct buf b;
    enum note_by by;

    add_image("a/b", "1", (const char *[]){"x", NULL}, false, gone);
    add_image("a/c", "1", (const char *[]){"x", NULL}, false, there);
    for (int i = 0; i < 4; i++) {
        cleanup_free char *note =
            i < 2 ? xasprintf("{\"key\":\"%s\"}", i ? there : gone) : xstrdup("etag");
        good(store_remote_put(s, urls[i], slice_str(note)));
    }
    hash_once(HASH_SHA256, slice_str(urls[3]), digest);
    cleanup_free char *path = xasprintf("%s/cas/remote/%s", dir, digest + strlen("sha256:"));
    assert_int_equal(utimensat(AT_FDCWD, path, old, 0), 0);
    good(store_remove(s, gone, &e));
    buf_init(&b, 1000);
    assert_int_equal(store_remote_get(s, urls[0], &b, &by), -ENOENT);
    good(store_remote_get(s, urls[1], &b, &by));
    good(store_remote_get(s, urls[2], &b, &by));
    assert_int_equal(store_remote_get(s, urls[3], &b, &by), -ENOENT);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(a_blob_is_there_when_its_digest_is_right),
        T(a_wrong_digest_leaves_nothing),
        T(an_interrupted_download_goes_on),
        T(no_digest_becomes_a_path),
        T(who_writes_a_blob_never_waits_for_another),
        T(writers_of_one_blob_follow_each_other),
        T(an_aci_is_the_same_however_compressed),
        T(what_is_no_aci_is_refused_and_not_kept),
        T(names_find_latest_first_then_the_youngest),
        T(removal_takes_only_what_no_other_image_has),
        T(nothing_is_swept_while_another_adds),
        T(a_changed_record_is_seen),
        T(whose_word_a_note_is),
        T(notes_of_a_url_come_back),
        T(notes_go_with_their_image),
    };
    return cmocka_run_group_tests_name("store", tests, NULL, NULL);
}
