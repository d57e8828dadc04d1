#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sched.h>
#include <sys/mount.h>
#include <sys/xattr.h>

#include "rkt/pack/compare.h"
#include "rkt/pack/test_archive.h"
#include "rkt/store/test_store.h"
#include "rkt/store/tree.h"

static void need_root(void)
{
    if (geteuid() != 0)
        skip();
}

static void put_layer(const struct test_entry *entries, struct layer *ret)
{
    cleanup_buf struct buf b;
    struct blob_writer *w;

    buf_init(&b, 64 << 20);
    test_archive_filtered(entries, ARCHIVE_FILTER_GZIP, &b);
    *ret = (struct layer){.size = b.n};
    good(blob_begin(s, NULL, &w, NULL, &e));
    good(blob_write(w, b.p, b.n, &e));
    good(blob_commit(w, ret->digest, &e));
}

static struct image put_image(const char *name, const struct test_entry *const *layers)
{
    struct image_manifest m = {.version = "0.8.11", .name = name};
    struct layer list[8];
    struct image image;
    size_t n = 0;

    for (; layers[n]; n++)
        put_layer(layers[n], &list[n]);
    good(store_add_layers(s, &m, list, n, false, image.key, &e));
    good(store_find_key(s, &arena, image.key, &image, &e));
    return image;
}

static int open_rootfs(const char *id)
{
    cleanup_free char *path = xasprintf("%s/cas/tree/%s/rootfs", dir, id);
    return open(path, O_RDONLY | O_DIRECTORY);
}

#define FOLDER(name, perm) {name, AE_IFDIR, .mode = perm}

static const struct test_entry base[] = {FOLDER(".", 0755),
                                         FOLDER("etc", 0755),
                                         {"etc/passwd", .text = "root"},
                                         {"etc/old", .text = "old"},
                                         FOLDER("var", 0755),
                                         FOLDER("var/cache", 01777),
                                         {"var/cache/a", .text = "a"},
                                         {"bin", AE_IFLNK, "etc"},
                                         FOLDER("tmp", 01777),
                                         {"tmp/file", .text = "t", .mode = 04711, .uid = 5},
                                         {0}};
static const struct test_entry middle[] = {FOLDER(".", 0755),
                                           FOLDER("etc", 0750),
                                           {"etc/.wh.old"},
                                           {"etc/.wh.never"},
                                           FOLDER("var", 0755),
                                           FOLDER("var/cache", 0700),
                                           {"var/cache/b", .text = "b"},
                                           {"var/cache/.wh..wh..opq"},
                                           FOLDER("bin", 0755),
                                           {"bin/sh", .text = "sh"},
                                           {"tmp", .text = "no folder any more"},
                                           {0}};
static const struct test_entry upper[] = {
    FOLDER(".", 0711), FOLDER("etc", 0755), {"etc/old", .text = "new"}, {"etc/hard", -1, "etc/old"},
    {".wh.tmp"},       FOLDER("tmp", 0755), {"tmp/x", .text = "x"},     {0}};
static const struct test_entry *const three[] = {base, middle, upper, NULL};

/* Mounts a stack where nobody sees it; -1 where that is not allowed. */
static int mount_stack(const struct tree_stack *stack)
{
    cleanup_buf struct buf options;
    cleanup_free char *at = xasprintf("%s/mnt", dir), *trees = xasprintf("%s/cas/tree", dir);

    buf_init(&options, 4096);
    buf_append_str(&options, "lowerdir=");
    for (size_t i = 0; i < stack->n; i++)
        buf_printf(&options, "%s%s/rootfs", i ? ":" : "", stack->ids[i]);
    if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
        mkdir(at, 0755) < 0 || chdir(trees) < 0)
        return -1;
    int r = mount("overlay", at, "overlay", MS_RDONLY, buf_cstr(&options));
    int fd = r < 0 ? -1 : open(at, O_RDONLY | O_DIRECTORY);
    umount2(at, MNT_DETACH);
    assert_int_equal(chdir("/"), 0);
    return fd;
}

static void merged_looks_as_overlayfs_shows_it(void **state)
{
    need_root();
    struct image image = put_image("a/b", three);
    struct tree_stack stack, one;

    good(tree_render(s, &arena, &image, false, &stack, &e));
    good(tree_render(s, &arena, &image, true, &one, &e));
    assert_int_equal(stack.n, 3);
    assert_int_equal(one.n, 1);
    cleanup_close int merged = open_rootfs(one.ids[0]), mounted = mount_stack(&stack);
    if (mounted < 0)
        skip();
    if (compare_folders(merged, mounted, &e) != 0)
        fail_msg("%s", e.msg);
    assert_int_equal(faccessat(merged, "etc/never", F_OK, 0), -1);
    assert_int_equal(faccessat(merged, "var/cache/b", F_OK, 0), 0);
    assert_int_equal(faccessat(merged, "var/cache/a", F_OK, 0), -1);
}

static void a_layer_that_deletes_the_root_is_the_lowest(void **state)
{
    need_root();
    static const struct test_entry fresh[] = {{".wh..wh..opq"}, {"only", .text = "me"}, {0}};
    struct image image =
        put_image("a/b", (const struct test_entry *const[]){base, fresh, upper, NULL});
    struct tree_stack stack;

    good(tree_render(s, &arena, &image, false, &stack, &e));
    assert_int_equal(stack.n, 2);
}

static void a_layer_may_be_there_twice(void **state)
{
    need_root();
    struct image image =
        put_image("a/b", (const struct test_entry *const[]){base, upper, middle, upper, NULL});
    struct tree_stack stack, one;

    good(tree_render(s, &arena, &image, false, &stack, &e));
    good(tree_render(s, &arena, &image, true, &one, &e));
    assert_int_equal(stack.n, 3);
    cleanup_close int merged = open_rootfs(one.ids[0]), mounted = mount_stack(&stack);
    if (mounted < 0)
        skip();
    if (compare_folders(merged, mounted, &e) != 0)
        fail_msg("%s", e.msg);
}

static void layers_are_rendered_once_for_all_images(void **state)
{
    need_root();
    struct image one = put_image("a/b", three);
    struct image two = put_image("a/c", (const struct test_entry *const[]){base, NULL});
    struct tree_stack a, b;

    good(tree_render(s, &arena, &one, false, &a, &e));
    good(tree_render(s, &arena, &two, false, &b, &e));
    assert_string_equal(a.ids[2], b.ids[0]);
}

static void trees_of_earlier_releases_are_replaced(void **state)
{
    need_root();
    struct image image = put_image("a/b", (const struct test_entry *const[]){base, NULL});
    cleanup_free char *old =
        xasprintf("%s/cas/tree/%.32s/rootfs", dir, image.layers->digest + DIGEST_HEX_AT);
    struct tree_stack stack;

    good(tree_open(s, &e));
    good(file_make_dirs(AT_FDCWD, old, 0755));
    good(tree_render(s, &arena, &image, false, &stack, &e));
    good(tree_prune(s, &e));
    assert_int_equal(tree_verify(s, &arena, &image, &e), 0);
    assert_int_equal(access(old, F_OK), -1);
}

#define PRIVATE(name)                                                                              \
    {name, AE_IFDIR, .mode = 02700, .uid = 7, .gid = 8, .xattr = "user.a", .value = "b"}
#define LAYERS(...) ((const struct test_entry *const[]){__VA_ARGS__, NULL})

static void expect_directory(int root, const char *path, bool is_private)
{
    cleanup_close int fd = openat(root, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
    struct stat st = {0};

    if (fstat(fd, &st) < 0 || (st.st_mode & 07777) != (is_private ? 02700 : 0755) ||
        st.st_uid != (is_private ? 7 : 0) || st.st_gid != (is_private ? 8 : 0) ||
        (fgetxattr(fd, "user.a", NULL, 0) == 1) != is_private)
        fail_msg("%s: mode %o, owner %u:%u", path, st.st_mode, st.st_uid, st.st_gid);
}

static void implied_directories_keep_what_lies_below(void **state)
{
    /* clang-format off */
    static const struct test_entry low[] = {
        FOLDER(".", 0700), PRIVATE("a"), PRIVATE("a/b"), {"a/b/old"}, PRIVATE("twice"), PRIVATE("whiteout"),
        PRIVATE("opaque"), PRIVATE("opaque/in"), PRIVATE("gone"), PRIVATE("anew"), PRIVATE("anew/in"),
        PRIVATE("late"), FOLDER("listed", 0700), PRIVATE("listed/in"), FOLDER("reset", 0700),
        FOLDER("real/in", 0700), {"file", .mode = 0600}, {"a/up", AE_IFLNK, "../twice"},
        {"loop", AE_IFLNK, "loop"}, {"outside", AE_IFLNK, "../../../../../../../tmp"}, {0}};
    static const struct test_entry mid[] = {
        {"twice/x"}, {".wh.gone"}, FOLDER("reset", 0755), {"link", AE_IFLNK, "/a/b"}, {0}};
    static const struct test_entry top[] = {
        {"a/b/new/x"}, {"twice/y"}, {"whiteout/.wh.x"}, {"opaque/.wh..wh..opq"}, {"opaque/in/x"},
        {"gone/x"}, {".wh.anew"}, {"anew/in/x"}, {"late/x"}, {".wh.late"}, {"listed/in/x"},
        FOLDER("listed", 0755), {"reset/x"}, {"real/x"}, {"alias", AE_IFLNK, "real"},
        FOLDER("alias/in", 0755), {"file/x"}, {"link/x"}, {"a/up/x"}, {"loop/x"}, {"outside/x"}, {0}};
    static const char *const kept[] = {"a", "a/b", "twice", "whiteout", "opaque", "listed/in", "link", "a/up"};
    static const char *const plain[] = {".", "a/b/new", "opaque/in", "gone", "anew", "anew/in", "late",
                                        "listed", "reset", "real/in", "file", "loop", "outside"};
    /* clang-format on */
    struct tree_stack stack, one;

    need_root();
    struct image image = put_image("a/b", LAYERS(low, mid, top));
    const mode_t mask = umask(077);
    good(tree_render(s, &arena, &image, false, &stack, &e));
    good(tree_render(s, &arena, &image, true, &one, &e));
    umask(mask);
    cleanup_close int merged = open_rootfs(one.ids[0]), mounted = mount_stack(&stack);
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        expect_directory(merged, kept[i], true);
    for (size_t i = 0; i < ARRAY_LEN(plain); i++)
        expect_directory(merged, plain[i], false);
    assert_int_equal(tree_verify(s, &arena, &image, &e), 0);
    if (mounted < 0)
        skip();
    if (compare_folders(merged, mounted, &e) != 0)
        fail_msg("%s", e.msg);
}

static const struct test_entry private_home[] = {PRIVATE("home"), {0}},
                               in_home[] = {{"home/x"}, {0}};

static void a_shared_layer_inherits_from_each_image(void **state)
{
    need_root();
    struct image one = put_image("a/b", LAYERS(private_home, in_home));
    struct image two = put_image("a/c", LAYERS(base, in_home));
    struct tree_stack a, b;

    good(tree_render(s, &arena, &one, false, &a, &e));
    good(tree_render(s, &arena, &two, false, &b, &e));
    assert_string_equal(a.ids[1], b.ids[0]);
    good(tree_prune(s, &e));
    cleanup_close int first = open_rootfs(a.ids[0]), second = open_rootfs(b.ids[0]);
    expect_directory(first, "home", true);
    expect_directory(second, "home", false);
    assert_int_equal(fchmodat(first, "home", 0777, 0), 0);
    assert_int_equal(tree_verify(s, &arena, &one, &e), -EBADMSG);
}

/* Writes over the middle of a blob. */
static void tamper(const char *digest)
{
    cleanup_free char *path = xasprintf("%s/cas/blob/sha256/%.2s/%s", dir, digest + 7, digest + 7);
    cleanup_close int fd = open(path, O_WRONLY);
    assert_int_equal(pwrite(fd, "!", 1, 30), 1);
}

static void a_changed_blob_is_not_rendered(void **state)
{
    need_root();
    struct image image = put_image("a/b", three);
    struct tree_stack stack;

    tamper(image.layers[1].digest);
    assert_int_equal(tree_render(s, &arena, &image, false, &stack, &e), -EBADMSG);
    assert_non_null(strstr(e.msg, "has been changed in the store"));
    assert_int_equal(tree_render(s, &arena, &image, true, &stack, &e), -EBADMSG);
}

static void a_changed_tree_is_found_and_made_anew(void **state)
{
    need_root();
    struct image image = put_image("a/b", three);
    struct tree_stack stack;

    assert_int_equal(tree_verify(s, &arena, &image, &e), 1);
    good(tree_render(s, &arena, &image, false, &stack, &e));
    good(tree_verify(s, &arena, &image, &e));
    cleanup_close int fd = open_rootfs(stack.ids[2]);
    good(file_write(fd, "etc/passwd", SLICE_LIT("evil"), 0644));
    assert_int_equal(tree_verify(s, &arena, &image, &e), -EBADMSG);
    assert_non_null(strstr(e.msg, "/etc"));
    good(tree_drop(s, &arena, &image, &e));
    good(tree_render(s, &arena, &image, false, &stack, &e));
    assert_int_equal(tree_verify(s, &arena, &image, &e), 0);
}

static unsigned removed;
static void count(const char *id)
{
    removed++;
}

static void trees_stay_as_long_as_a_pod_has_them(void **state)
{
    need_root();
    struct image image = put_image("a/b", three);
    struct tree_stack stack;
    cleanup_free char *app = xasprintf("%s/pods/run/U/appsinfo/app", dir);
    cleanup_free char *file = xasprintf("%s/treeStoreID", app);

    good(tree_render(s, &arena, &image, false, &stack, &e));
    cleanup_free char *ids = xasprintf("%s\n%s\n", stack.ids[0], stack.ids[2]);
    good(file_make_dirs(AT_FDCWD, app, 0755));
    good(file_write(AT_FDCWD, file, slice_str(ids), 0644));
    removed = 0;
    good(tree_gc(s, count, &e));
    assert_int_equal(removed, 2); /* The second is the empty tree of implied directories. */
    assert_int_equal(tree_drop(s, &arena, &image, &e), -EBUSY);
    good(file_remove_all(AT_FDCWD, app));
    good(tree_gc(s, count, &e));
    assert_int_equal(removed, 4);
}

/* ---- images that depend on others ---- */

static void put_aci(const char *manifest, const char *const *files, struct image *ret)
{
    struct test_entry entries[8] = {{"manifest", .text = manifest}, {"rootfs", AE_IFDIR}};
    cleanup_buf struct buf b;
    char key[IMAGE_KEY_MAX];

    for (size_t i = 0; files[2 * i]; i++)
        entries[2 + i] = (struct test_entry){files[2 * i], .text = files[2 * i + 1]};
    buf_init(&b, 64 << 20);
    test_archive(entries, &b);
    cleanup_close int fd = test_fd(&b);
    good(store_add_aci(s, fd, false, NULL, key, &e));
    good(store_find_key(s, &arena, key, ret, &e));
}

#define ACI(name, more)                                                                            \
    "{\"acKind\":\"ImageManifest\",\"acVersion\":\"0.8.11\",\"name\":\"" name "\"" more "}"

static void what_is_above_replaces_what_is_below(void **state)
{
    need_root();
    struct image image;
    struct tree_stack stack;
    cleanup_buf struct buf b;

    put_aci(ACI("x/d", ""), (const char *[]){"rootfs/f", "d", "rootfs/d", "d", NULL}, &image);
    put_aci(ACI("x/c", ",\"dependencies\":[{\"imageName\":\"x/d\"}]"),
            (const char *[]){"rootfs/f", "c", "rootfs/c", "c", "rootfs/hidden", "h", NULL}, &image);
    put_aci(ACI("x/b", ""), (const char *[]){"rootfs/f", "b", "rootfs/c", "b", NULL}, &image);
    put_aci(ACI("x/a", ",\"dependencies\":[{\"imageName\":\"x/b\"},{\"imageName\":\"x/c\"}],"
                       "\"pathWhitelist\":[\"/f\",\"/c\",\"/d\"]"),
            (const char *[]){"rootfs/f", "a", NULL}, &image);
    good(tree_render(s, &arena, &image, false, &stack, &e));
    assert_int_equal(stack.n, 1);
    assert_memory_equal(stack.ids[0], "deps-sha512-", 12);
    cleanup_close int fd = open_rootfs(stack.ids[0]);
    buf_init(&b, 16);
    good(file_read(fd, "f", &b));
    good(file_read(fd, "c", &b));
    good(file_read(fd, "d", &b));
    assert_true(slice_eq_str(buf_slice(&b), "acd"));
    assert_int_equal(faccessat(fd, "hidden", F_OK, 0), -1);
}

static void circles_and_missing_ones_are_told(void **state)
{
    struct image image;

    put_aci(ACI("x/a", ",\"dependencies\":[{\"imageName\":\"x/none\"}]"), (const char *[]){NULL},
            &image);
    assert_int_equal(store_resolve(s, &arena, &image, &e), -ENOENT);
    assert_non_null(strstr(e.msg, "x/none"));
    put_aci(ACI("x/b", ",\"dependencies\":[{\"imageName\":\"x/b\"}]"), (const char *[]){NULL},
            &image);
    assert_int_equal(store_resolve(s, &arena, &image, &e), -ELOOP);
}

/* Gives the image's record to somebody who is not root. */
static void give_away(const struct image *image)
{
    cleanup_free char *path = xasprintf("%s/cas/image/%s", dir, image->key);
    assert_int_equal(chown(path, 65534, (gid_t)-1), 0);
}

static void nobody_elses_image_takes_the_place_of_roots(void **state)
{
    need_root();
    struct image top, own, other, again;

    put_aci(ACI("x/base", ""), (const char *[]){"rootfs/f", "root", NULL}, &own);
    put_aci(ACI("x/top", ",\"dependencies\":[{\"imageName\":\"x/base\"}]"), (const char *[]){NULL},
            &top);
    again = top;
    assert_ptr_equal(image_foreign(&top), &top); /* nobody knows yet */
    put_aci(ACI("x/base", ""), (const char *[]){"rootfs/f", "member", NULL}, &other);
    give_away(&other);
    good(store_resolve(s, &arena, &top, &e));
    assert_null(image_foreign(&top));
    /* What was found stays, whoever comes later. */
    good(store_remove(s, own.key, &e));
    good(store_resolve(s, &arena, &top, &e));
    assert_null(image_foreign(&top));
    good(store_resolve(s, &arena, &again, &e));
    assert_string_equal(image_foreign(&again)->key, other.key);
}

static void write_record(struct image *image, const char *old, const char *new)
{
    cleanup_free char *path = xasprintf("%s/cas/image/%s", dir, image->key);
    cleanup_buf struct buf b;
    char key[IMAGE_KEY_MAX];

    buf_init(&b, 1 << 20);
    good(file_read(AT_FDCWD, path, &b));
    const char *at = strstr(buf_cstr(&b), old);
    assert_non_null(at);
    memcpy(b.p + (at - buf_cstr(&b)), new, strlen(new));
    good(file_write(AT_FDCWD, path, buf_slice(&b), 0640));
    give_away(image);
    memcpy(key, image->key, sizeof(key));
    good(store_find_key(s, &arena, key, image, &e));
}

/* Also when the image was rendered before its record was changed. */
static void a_changed_manifest_is_no_images(void **state)
{
    need_root();
    struct image image;
    struct tree_stack stack, again;

    put_aci(ACI("x/a", ",\"app\":{\"exec\":[\"/good\"],\"user\":\"0\",\"group\":\"0\"}"),
            (const char *[]){"rootfs/f", "f", NULL}, &image);
    good(tree_render(s, &arena, &image, false, &stack, &e));
    write_record(&image, "/good", "/good"); /* somebody else's, and right */
    assert_int_equal(tree_verify(s, &arena, &image, &e), 1);
    good(tree_render(s, &arena, &image, false, &again, &e));
    assert_int_equal(tree_verify(s, &arena, &image, &e), 0);
    write_record(&image, "/good", "/evil");
    assert_int_equal(tree_verify(s, &arena, &image, &e), -EBADMSG);
    assert_int_equal(tree_render(s, &arena, &image, false, &stack, &e), -EBADMSG);
    assert_non_null(strstr(e.msg, "has been changed in the store"));
}

/* A configuration names layers by their uncompressed bytes, and an image's ID is its digest. */
static void a_layer_is_what_the_images_configuration_says(void **state)
{
    struct image_manifest m = {.version = "0.8.11", .name = "x/a"};
    struct tree_stack stack;
    cleanup_buf struct buf plain;
    struct layer layer;
    struct image image;
    char diff_id[DIGEST_TEXT_MAX];

    need_root();
    put_layer(base, &layer);
    buf_init(&plain, 64 << 20);
    test_archive_filtered(base, ARCHIVE_FILTER_NONE, &plain);
    hash_once(HASH_SHA256, buf_slice(&plain), diff_id);
    /* Refused before there is a tree, and when another image has made it; and in one folder. */
    for (int i = 0; i < 5; i++) {
        bool right = i == 1 || i == 3, merged = i >= 3;
        snprintf(layer.diff_id, sizeof(layer.diff_id), "%s", diff_id);
        layer.diff_id[10] ^= !right;
        m.name = (const char *[]){"x/a", "x/b", "x/c", "x/d", "x/e"}[i];
        good(store_add_layers(s, &m, &layer, 1, false, image.key, &e));
        good(store_find_key(s, &arena, image.key, &image, &e));
        int r = tree_render(s, &arena, &image, merged, &stack, &e);
        if (r != (right ? 0 : -EBADMSG))
            fail_msg("image %d: %d, %s", i, r, e.msg);
        if (!right)
            assert_non_null(strstr(e.msg, diff_id));
    }
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(a_layer_is_what_the_images_configuration_says),
        T(merged_looks_as_overlayfs_shows_it),
        T(a_layer_that_deletes_the_root_is_the_lowest),
        T(a_layer_may_be_there_twice),
        T(layers_are_rendered_once_for_all_images),
        T(trees_of_earlier_releases_are_replaced),
        T(a_changed_blob_is_not_rendered),
        T(a_changed_tree_is_found_and_made_anew),
        T(trees_stay_as_long_as_a_pod_has_them),
        T(implied_directories_keep_what_lies_below),
        T(a_shared_layer_inherits_from_each_image),
        T(what_is_above_replaces_what_is_below),
        T(circles_and_missing_ones_are_told),
        T(nobody_elses_image_takes_the_place_of_roots),
        T(a_changed_manifest_is_no_images),
    };
    return cmocka_run_group_tests_name("tree", tests, NULL, NULL);
}
