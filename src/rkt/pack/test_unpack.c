#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include "base/file.h"
#include "rkt/pack/test_archive.h"
#include "rkt/pack/unpack.h"

/* A folder with `in`, into which archives go, and `out`, which none may touch. */
static char top[64];
static int in, out;
static struct err e;

static int set_up(void **state)
{
    snprintf(top, sizeof(top), "/tmp/stead-test-unpack-XXXXXX");
    if (!mkdtemp(top))
        return -1;
    cleanup_close int dir = open(top, O_RDONLY | O_DIRECTORY);
    file_make_dirs(dir, "in", 0755);
    file_make_dirs(dir, "out", 0755);
    file_write(dir, "out/secret", SLICE_LIT("secret"), 0644);
    in = openat(dir, "in", O_RDONLY | O_DIRECTORY);
    out = openat(dir, "out", O_RDONLY | O_DIRECTORY);
    e = (struct err){0};
    return in < 0 || out < 0;
}

/* After every test: what lies outside is as it was. */
static int tear_down(void **state)
{
    cleanup_buf struct buf b;
    struct stat st;

    buf_init(&b, 100);
    assert_int_equal(file_read(out, "secret", &b), 0);
    assert_true(slice_eq_str(buf_slice(&b), "secret"));
    assert_int_equal(fstat(out, &st), 0);
    assert_int_equal(st.st_nlink, 2);
    assert_int_equal(fstatat(out, "secret", &st, 0), 0);
    assert_int_equal(st.st_nlink, 1);
    close(in);
    close(out);
    return file_remove_all(AT_FDCWD, top);
}

static int take(const struct test_entry *entries, enum unpack_form form)
{
    struct unpack how = {.form = form, .keep_owner = geteuid() == 0};
    cleanup_buf struct buf b;

    buf_init(&b, 64 << 20);
    test_archive(entries, &b);
    cleanup_close int fd = test_fd(&b);
    return unpack_fd(in, fd, &how, &e);
}

static void good(int r)
{
    if (r < 0)
        fail_msg("%d: %s", r, e.msg);
}

static void expect_text(const char *path, const char *text)
{
    cleanup_buf struct buf b;

    buf_init(&b, 1 << 20);
    int r = file_read(in, path, &b);
    if (r < 0)
        fail_msg("%s: %s", path, strerror(-r));
    assert_true(slice_eq_str(buf_slice(&b), text));
}

static struct stat look(const char *path)
{
    struct stat st;

    if (fstatat(in, path, &st, AT_SYMLINK_NOFOLLOW) < 0)
        fail_msg("%s: %s", path, strerror(errno));
    return st;
}

static bool is_there(const char *path)
{
    return faccessat(in, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

static void need_root(void)
{
    if (geteuid() != 0)
        skip();
}

/* ---- what has to arrive ---- */

static void files_keep_all_they_have(void **state)
{
    need_root();
    good(take(
        (const struct test_entry[]){{"bin", AE_IFDIR, .mode = 01777, .uid = 7, .gid = 8},
                                    {"bin/su", .text = "x", .mode = 04755, .uid = 1, .gid = 2},
                                    {"bin/sh", AE_IFLNK, "su", .uid = 3},
                                    {"bin/hard", -1, "bin/su", .mode = 04755, .uid = 1, .gid = 2},
                                    {"pipe", AE_IFIFO, .mode = 0622},
                                    {"noted", .text = "y", .xattr = "user.note", .value = "hi"},
                                    {0}},
        UNPACK_PLAIN));
    struct stat st = look("bin/su");
    char value[8];
    assert_int_equal(st.st_mode, S_IFREG | 04755);
    assert_true(st.st_uid == 1 && st.st_gid == 2 && st.st_nlink == 2);
    assert_int_equal(st.st_mtime, 1000000000);
    assert_int_equal(look("bin").st_mode, S_IFDIR | 01777);
    assert_int_equal(look("bin").st_uid, 7);
    assert_int_equal(look("bin").st_mtime, 1000000000);
    assert_int_equal(look("bin/sh").st_uid, 3);
    assert_int_equal(look("pipe").st_mode, S_IFIFO | 0622);
    cleanup_close int fd = openat(in, "noted", O_RDONLY);
    assert_true(fgetxattr(fd, "user.note", value, sizeof(value)) == 2 || errno == ENOTSUP);
}

static void capabilities_of_files_arrive(void **state)
{
    need_root();
    static const char net_raw[20] = {1, 0, 0, 2, 0, 0x20}; /* cap_net_raw+ep, revision 2 */
    char value[64];

    good(take(
        (const struct test_entry[]){{"ping", .text = "x", .uid = 5, .xattr = "security.capability",
                                     .value = net_raw, .value_n = sizeof(net_raw)},
                                    {0}},
        UNPACK_OVERLAY));
    cleanup_close int fd = openat(in, "ping", O_RDONLY);
    assert_int_equal(fgetxattr(fd, "security.capability", value, sizeof(value)), sizeof(net_raw));
    assert_memory_equal(value, net_raw, sizeof(net_raw));
}

static void a_hole_stays_a_hole(void **state)
{
    good(take((const struct test_entry[]){{"sparse", .text = "end", .size = 8 << 20}, {0}},
              UNPACK_PLAIN));
    struct stat st = look("sparse");
    assert_int_equal(st.st_size, 8 << 20);
    assert_true(st.st_blocks * 512 < 1 << 20);
    char text[4] = "";
    cleanup_close int fd = openat(in, "sparse", O_RDONLY);
    assert_int_equal(pread(fd, text, 3, (8 << 20) - 3), 3);
    assert_string_equal(text, "end");
}

static void names_may_be_long_and_in_any_script(void **state)
{
    char name[2000];
    size_t n = 0;

    while (n < 1800)
        n += (size_t)snprintf(name + n, sizeof(name) - n, "%s%0200d", n ? "/" : "", 7);
    good(take((const struct test_entry[]){{name, .text = "far"},
                                          {"gr\xc3\xbc\xc3\x9f/\xe4\xb8\x96", .text = "near"},
                                          {"raw-\xff\xfe", .text = "raw"},
                                          {0}},
              UNPACK_PLAIN));
    expect_text(name, "far");
    expect_text("gr\xc3\xbc\xc3\x9f/\xe4\xb8\x96", "near");
    expect_text("raw-\xff\xfe", "raw");
}

static void every_compression_is_known(void **state)
{
    static const int filters[] = {ARCHIVE_FILTER_GZIP, ARCHIVE_FILTER_BZIP2, ARCHIVE_FILTER_XZ,
                                  ARCHIVE_FILTER_ZSTD};

    for (size_t i = 0; i < ARRAY_LEN(filters); i++) {
        char text[2] = {(char)('a' + i), 0};
        struct test_entry entries[] = {{"file", .text = text}, {0}};
        cleanup_buf struct buf b;
        buf_init(&b, 64 << 20);
        test_archive_filtered(entries, filters[i], &b);
        cleanup_close int fd = test_fd(&b);
        good(unpack_fd(in, fd, &(struct unpack){UNPACK_PLAIN}, &e));
        expect_text("file", text);
    }
}

static void an_image_is_what_lies_in_rootfs(void **state)
{
    good(take((const struct test_entry[]){{"manifest", .text = "{}"},
                                          {"rootfs", AE_IFDIR},
                                          {"rootfs/a", .text = "a"},
                                          {"rootfs/b", -1, "rootfs/a"},
                                          {"rootfsx", .text = "x"},
                                          {0}},
              UNPACK_ACI));
    expect_text("b", "a");
    assert_false(is_there("manifest") || is_there("rootfs") || is_there("x"));
}

static void whitelists_leave_out_the_rest(void **state)
{
    static const char *const own[] = {"/a/one", "/a/two", NULL};
    static const char *const upper[] = {"/a", "/a/two", NULL};
    struct unpack how = {UNPACK_PLAIN, .whitelist = own, .upper_whitelist = upper};
    cleanup_buf struct buf b;

    buf_init(&b, 64 << 20);
    test_archive((const struct test_entry[]){{"a", AE_IFDIR},
                                             {"b", AE_IFDIR},
                                             {"a/one", .text = "1"},
                                             {"a/two", .text = "2"},
                                             {"a/three", .text = "3"},
                                             {0}},
                 &b);
    cleanup_close int fd = test_fd(&b);
    good(unpack_fd(in, fd, &how, &e));
    assert_true(is_there("a/two"));
    assert_false(is_there("a/one") || is_there("a/three") || is_there("b"));
}

/* ---- what replaces what ---- */

static void the_last_of_a_name_stays(void **state)
{
    good(take((const struct test_entry[]){{"f", .text = "old and long"},
                                          {"f", .text = "new"},
                                          {"d/x", .text = "x"},
                                          {"d", .text = "a file now"},
                                          {"e", .text = "a file"},
                                          {"e", AE_IFDIR},
                                          {"e/y", .text = "y"},
                                          {"e", AE_IFDIR, .mode = 0711},
                                          {"l", AE_IFLNK, "f"},
                                          {"l", .text = "no link"},
                                          {"h", .text = "h"},
                                          {"h", -1, "f"},
                                          {"f", -1, "f"},
                                          {0}},
              UNPACK_PLAIN));
    expect_text("f", "new");
    expect_text("d", "a file now");
    expect_text("e/y", "y");
    expect_text("l", "no link");
    expect_text("h", "new");
    assert_int_equal(look("e").st_mode & 0777, 0711);
}

/* ---- what must not leave ---- */

static void links_end_inside(void **state)
{
    char up[128];

    snprintf(up, sizeof(up), "%s/out", top);
    good(take((const struct test_entry[]){{"abs", AE_IFLNK, up},
                                          {"rel", AE_IFLNK, "../out"},
                                          {"deep/rel", AE_IFLNK, "../../../../../../tmp"},
                                          {"proc", AE_IFLNK, "/proc/self/root"},
                                          {"usr/lib", AE_IFDIR},
                                          {"lib", AE_IFLNK, "usr/lib"},
                                          {"lib/so", .text = "through a link"},
                                          {0}},
              UNPACK_PLAIN));
    expect_text("usr/lib/so", "through a link");
    static const char *const through[] = {"abs/secret", "rel/secret", "deep/rel/secret"};
    assert_int_equal(take((const struct test_entry[]){{"proc/secret"}, {0}}, UNPACK_PLAIN), -ELOOP);
    for (size_t i = 0; i < ARRAY_LEN(through); i++)
        good(take((const struct test_entry[]){{through[i], .text = "taken"}, {0}}, UNPACK_PLAIN));
    expect_text("out/secret", "taken");
    expect_text("tmp/secret", "taken");
}

static void a_folder_that_becomes_a_link_leads_inside(void **state)
{
    char up[128];

    snprintf(up, sizeof(up), "%s/out", top);
    good(take((const struct test_entry[]){{"a", AE_IFDIR},
                                          {"a/b", .text = "b"},
                                          {"a", AE_IFLNK, up},
                                          {"a/secret", .text = "taken"},
                                          {0}},
              UNPACK_PLAIN));
    assert_int_equal(S_IFLNK, look("a").st_mode & S_IFMT);
    /* The link itself is written over, not what it names. */
    good(take(
        (const struct test_entry[]){{"s", AE_IFLNK, "../out/secret"}, {"s", .text = "taken"}, {0}},
        UNPACK_PLAIN));
    expect_text("s", "taken");
}

static void names_that_climb_stay_inside(void **state)
{
    static const struct test_entry climbing[][2] = {
        {{"../out/secret", .text = "x"}},
        {{"a/../../out/secret", .text = "x"}},
        {{"..", AE_IFDIR}},
        {{"rootfs", .text = "the root as a file"}},
    };
    static const struct test_entry bad[][3] = {
        {{"hard", -1, "../out/secret"}},
        {{"hard", -1, "nothing"}},
        {{"l", AE_IFLNK, "../out"}, {"hard", -1, "l/secret"}},
    };

    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(take(bad[i], UNPACK_PLAIN), -EBADMSG);
    for (size_t i = 0; i < ARRAY_LEN(climbing); i++) {
        assert_int_equal(take(climbing[i], UNPACK_ACI), -EBADMSG);
        good(take(climbing[i], UNPACK_PLAIN));
    }
    expect_text("out/secret", "x");
    good(take((const struct test_entry[]){{"/etc/x", .text = "absolute"}, {0}}, UNPACK_PLAIN));
    expect_text("etc/x", "absolute");
}

static void an_owner_that_is_too_large_does_not_stand_for_root(void **state)
{
    static const struct test_entry bad[][3] = {
        {{"su", .text = "x", .mode = 04755, .uid = 1LL << 32}},
        {{"folder", AE_IFDIR, .gid = 1LL << 32}},
        {{"link", AE_IFLNK, "last", .uid = 1LL << 32}},
        {{"hard", -1, "last", .mode = 02755, .gid = 1LL << 32}},
    };

    need_root();
    good(take((const struct test_entry[]){{"last", .uid = UINT32_MAX - 1}, {0}}, UNPACK_PLAIN));
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        assert_int_equal(take(bad[i], UNPACK_PLAIN), -EBADMSG);
        assert_false(is_there(bad[i]->name));
    }
    assert_int_equal(look("last").st_uid, UINT32_MAX - 1);
}

static void devices_are_the_harmless_ones(void **state)
{
    need_root();
    good(take((const struct test_entry[]){{"null", AE_IFCHR, .major = 1, .minor = 3, .mode = 0666},
                                          {"mem", AE_IFCHR, .major = 1, .minor = 1},
                                          {"kmsg", AE_IFCHR, .major = 1, .minor = 11},
                                          {"gone", AE_IFCHR},
                                          {"sda", AE_IFBLK, .major = 8},
                                          {0}},
              UNPACK_PLAIN));
    assert_int_equal(look("null").st_rdev, makedev(1, 3));
    assert_int_equal(look("null").st_mode, S_IFCHR | 0666);
    assert_false(is_there("mem") || is_there("kmsg") || is_there("gone") || is_there("sda"));
}

static void attributes_that_steer_the_host_are_left_out(void **state)
{
    need_root();
    static const char *const names[] = {"trusted.overlay.opaque", "trusted.overlay.redirect",
                                        "security.selinux", "security.ima", "user.overlay.opaque"};
    char value[64];

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        good(take((const struct test_entry[]){{"d", AE_IFDIR, .xattr = names[i], .value = "y"},
                                              {"f", .xattr = names[i], .value = "y"},
                                              {0}},
                  UNPACK_OVERLAY));
        cleanup_close int d = openat(in, "d", O_RDONLY), f = openat(in, "f", O_RDONLY);
        assert_int_equal(fgetxattr(d, names[i], value, sizeof(value)), -1);
        assert_int_equal(fgetxattr(f, names[i], value, sizeof(value)), -1);
    }
}

/* ---- whiteouts ---- */

static bool is_whiteout(const char *path)
{
    struct stat st = look(path);
    return S_ISCHR(st.st_mode) && st.st_rdev == 0;
}

static bool is_opaque(const char *path)
{
    char value[8];
    cleanup_close int fd = openat(in, path, O_RDONLY | O_DIRECTORY);

    return fgetxattr(fd, "trusted.overlay.opaque", value, sizeof(value)) == 1 && *value == 'y';
}

static void whiteouts_become_overlays_own(void **state)
{
    need_root();
    good(take((const struct test_entry[]){{"etc/.wh.gone"},
                                          {"var/.wh..wh..opq"},
                                          {"var/new", .text = "x"},
                                          {".wh..wh.plnk/1.2"},
                                          {".wh.dir"},
                                          {"dir", AE_IFDIR},
                                          {"late", AE_IFDIR},
                                          {".wh.late"},
                                          {".wh.kept"},
                                          {"kept", .text = "k"},
                                          {"was", .text = "w"},
                                          {".wh.was"},
                                          {0}},
              UNPACK_OVERLAY));
    assert_true(is_whiteout("etc/gone"));
    assert_true(is_opaque("var") && is_there("var/new"));
    assert_true(is_opaque("dir") && is_opaque("late"));
    assert_false(is_opaque("etc"));
    expect_text("kept", "k");
    expect_text("was", "w");
    assert_false(is_there(".wh..wh.plnk"));
}

static void whiteouts_name_a_file(void **state)
{
    need_root();
    static const char *const bad[] = {"a/.wh.", "a/.wh..", "a/.wh..."};

    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(take((const struct test_entry[]){{bad[i]}, {0}}, UNPACK_OVERLAY),
                         -EBADMSG);
    assert_true(is_there("."));
}

/* ---- what is no archive ---- */

static void damage_is_told(void **state)
{
    cleanup_buf struct buf b;
    struct unpack how = {UNPACK_PLAIN};

    buf_init(&b, 64 << 20);
    test_archive_filtered((const struct test_entry[]){{"f", .text = "some text"}, {0}},
                          ARCHIVE_FILTER_GZIP, &b);
    b.n -= 20;
    cleanup_close int cut = test_fd(&b);
    assert_int_equal(unpack_fd(in, cut, &how, &e), -EBADMSG);
    buf_clear(&b);
    buf_append_str(&b, "<html>no archive at all</html>");
    cleanup_close int html = test_fd(&b);
    assert_int_equal(unpack_fd(in, html, &how, &e), -EBADMSG);
}

/* A sparse file of 1 TiB whose only data is a byte at `at`. */
static void make_bomb(struct buf *b, int64_t at)
{
    struct archive_entry *entry = archive_entry_new();
    struct archive *a = archive_write_new();
    size_t used = 0;

    buf_init(b, 64 << 20);
    buf_reserve(b, 1 << 20);
    archive_write_set_format_pax(a);
    archive_write_set_bytes_per_block(a, 0);
    archive_write_open_memory(a, b->p, 1 << 20, &used);
    archive_entry_set_pathname(entry, "bomb");
    archive_entry_set_filetype(entry, AE_IFREG);
    archive_entry_set_size(entry, 1LL << 40);
    archive_entry_sparse_add_entry(entry, at, 1);
    archive_write_header(a, entry);
    archive_write_data(a, "x", 1);
    archive_entry_free(entry);
    archive_write_free(a);
    b->n = used;
}

static void a_bomb_does_not_go_off(void **state)
{
    static const char size[] = "realsize=1099511627776";

    for (int lies = 0; lies < 2; lies++) { /* with a header that says 1 TiB, or 0 bytes */
        cleanup_buf struct buf b;
        struct unpack how = {UNPACK_PLAIN};
        make_bomb(&b, lies ? 1LL << 39 : 0);
        char *header = memmem(b.p, b.n, size, strlen(size));
        assert_non_null(header);
        if (lies)
            memset(header + strlen("realsize="), '0', strlen(size) - strlen("realsize="));
        cleanup_close int fd = test_fd(&b);
        assert_int_equal(unpack_fd(in, fd, &how, &e), -EBADMSG);
        assert_non_null(strstr(e.msg, "more than 64 GiB"));
        if (!lies) /* refused before a byte is written */
            assert_false(is_there("bomb"));
    }
}

/* So umoci writes layers. */
static void the_last_padding_may_be_missing(void **state)
{
    static const struct test_entry entries[] = {
        {"a", .text = "first"}, {"b", .text = "second"}, {NULL}};
    struct unpack how = {.form = UNPACK_PLAIN};
    cleanup_buf struct buf b;

    buf_init(&b, 64 << 20);
    test_archive(entries, &b);
    b.n = 3 * 512 + strlen("second"); /* two headers and the first file's block before it */
    cleanup_close int whole = test_fd(&b);
    good(unpack_fd(in, whole, &how, &e));
    expect_text("b", "second");
    b.n--;
    cleanup_close int cut = test_fd(&b);
    assert_int_equal(unpack_fd(in, cut, &how, &e), -EBADMSG);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(files_keep_all_they_have),
        T(capabilities_of_files_arrive),
        T(a_hole_stays_a_hole),
        T(names_may_be_long_and_in_any_script),
        T(every_compression_is_known),
        T(an_image_is_what_lies_in_rootfs),
        T(whitelists_leave_out_the_rest),
        T(the_last_of_a_name_stays),
        T(links_end_inside),
        T(a_folder_that_becomes_a_link_leads_inside),
        T(names_that_climb_stay_inside),
        T(an_owner_that_is_too_large_does_not_stand_for_root),
        T(devices_are_the_harmless_ones),
        T(attributes_that_steer_the_host_are_left_out),
        T(whiteouts_become_overlays_own),
        T(whiteouts_name_a_file),
        T(damage_is_told),
        T(the_last_padding_may_be_missing),
        T(a_bomb_does_not_go_off),
    };
    return cmocka_run_group_tests_name("unpack", tests, NULL, NULL);
}
