/* A machine whose partitions and firmware variables are files in a temporary directory. */
#include "fleet/update/updater.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/file.h"
#include "fleet/update/release_testing.h"

#define VARIABLE(name)  "os/efivars/" name "-8be4df61-93ca-11d2-aa0d-00e098032b8c"
#define FROM(dir)       (&(struct release_source){(dir)})
#define PARTITION_BYTES ((size_t)256 * 1024)

static const struct updater_paths paths = {"os", "state"};
static struct fleet fleet;
static struct updater u;
static struct err e;
static char top[PATH_MAX];

static void put(const char *path, struct slice content)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    assert_true(fd >= 0);
    assert_int_equal(file_write_fd(fd, content), 0);
    close(fd);
}

/* A file that does not exist is empty. */
static struct slice get(const char *path)
{
    cleanup_buf struct buf b = {.max = PARTITION_BYTES};
    const int r = file_read(AT_FDCWD, path, &b);

    assert_true(r == 0 || r == -ENOENT);
    return slice_of(text_copy(&fleet.a, buf_slice(&b)), b.n);
}

static const char *image(const char *name, const char *kind)
{
    return text_fmt(&fleet.a, "%-70000s%s", text_fmt(&fleet.a, "%s %s", kind, name), name);
}

/* Makes a release in a directory of the same name. */
static struct release make_release(const char *name)
{
    assert_int_equal(file_make_dirs(AT_FDCWD, name, 0700), 0);
    put(text_fmt(&fleet.a, "%s/root.img", name), slice_str(image(name, "root")));
    put(text_fmt(&fleet.a, "%s/boot.img", name), slice_str(image(name, "boot")));
    return release_for_test(&fleet.a, name, image(name, "root"), image(name, "boot"));
}

static enum update_phase load(void)
{
    assert_int_equal(updater_load(&fleet, &paths, &u, &e), 0);
    return updater_phase(&u);
}

static enum update_phase boot_slot(const char *slot)
{
    put("os/slot", slice_str(text_fmt(&fleet.a, "%s\n", slot)));
    assert_int_equal(fleet_remove_file("os/armed", &e), 0);
    return load();
}

/* Does what the firmware does: it takes BootNext, once, or else the first of BootOrder. */
static enum update_phase reboot(void)
{
    const struct slice next = get(VARIABLE("BootNext"));
    const struct slice choice = next.n ? next : get(VARIABLE("BootOrder"));

    assert_true(choice.n >= 6);
    const struct slice entry =
        get(text_fmt(&fleet.a, VARIABLE("Boot%02X%02X"), choice.p[5], choice.p[4]));
    assert_int_equal(fleet_remove_file(VARIABLE("BootNext"), &e), 0);
    assert_true(entry.n > 22);
    return boot_slot(text_fmt(&fleet.a, "%c", entry.p[22])); /* The last letter of "stead a". */
}

static int stage(const char *name)
{
    const struct release release = make_release(name);

    return updater_stage(&u, FROM(name), &release, "id", &e);
}

static void arm(const char *name)
{
    assert_int_equal(stage(name), 0);
    assert_int_equal(load(), UPDATE_STAGED);
    assert_int_equal(updater_arm(&u, 60, &e), 0);
    assert_int_equal(load(), UPDATE_ARMED);
}

static int setup(void **state)
{
    static const char *const partitions[] = {"os/boot-a", "os/root-a", "os/boot-b", "os/root-b"};
    static const uint8_t zeros[PARTITION_BYTES];

    fleet_init(&fleet);
    snprintf(top, sizeof top, "%s/stead-updater-XXXXXX", getenv("TMPDIR") ?: "/tmp");
    assert_true(mkdtemp(top) && chdir(top) == 0);
    assert_int_equal(file_make_dirs(AT_FDCWD, "os/efivars", 0700), 0);
    for (size_t i = 0; i < ARRAY_LEN(partitions); i++)
        put(partitions[i], slice_of(zeros, sizeof zeros));
    put("os/boot-a.partition", SLICE_LIT("1 2048 524288 00112233-4455-6677-8899-aabbccddeeff\n"));
    put("os/boot-b.partition", SLICE_LIT("3 999424 524288 10112233-4455-6677-8899-aabbccddeeff\n"));
    /* The firmware has an entry of its own, one that is damaged, and one that is not in the order.
     */
    put(VARIABLE("Boot0000"), SLICE_LIT("\7\0\0\0\1\0\0\0\4\0P\0X\0E\0\0\0\x7f\xff\4\0"));
    put(VARIABLE("Boot0001"), SLICE_LIT("\7\0\0\0\1"));
    put(VARIABLE("Boot0003"), SLICE_LIT("\7\0\0\0"));
    put(VARIABLE("BootOrder"), SLICE_LIT("\7\0\0\0\1\0\0\0"));
    const struct release first = make_release("1");
    assert_int_equal(slot_write(&fleet, "os", SLOT_A, FROM("1"), &first, &e), 0);
    assert_int_equal(boot_slot("a"), UPDATE_IDLE);
    return updater_sync(&u, &e);
}

static int teardown(void **state)
{
    fleet_deinit(&fleet);
    return chdir("/") ?: file_remove_all(AT_FDCWD, top);
}

/* An entry has the sizes of its whole path and of its file's name. BOOTAA64 is one character
 * longer than BOOTX64. */
#if defined(__aarch64__)
#define PATH_SIZE "\x60"
#define FILE_SIZE "\x32"
#else
#define PATH_SIZE "\x5e"
#define FILE_SIZE "\x30"
#endif

static void boot_entries_are_made_once_and_others_stay(void **state)
{
    static const char entry[] = "\7\0\0\0"
                                "\1\0\0\0" PATH_SIZE "\0s\0t\0e\0a\0d\0 \0a\0\0\0"
                                "\4\1\x2a\0\1\0\0\0\0\x08\0\0\0\0\0\0\0\0\x08\0\0\0\0\0"
                                "\x33\x22\x11\0\x55\x44\x77\x66\x88\x99\xaa\xbb\xcc\xdd\xee\xff\2\2"
                                "\4\4" FILE_SIZE "\0\\\0E\0F\0I\0";

    assert_int_equal(updater_sync(&u, &e), 0);
    assert_true(slice_eq(get(VARIABLE("BootOrder")), SLICE_LIT("\7\0\0\0\2\0\4\0\1\0\0\0")));
    assert_true(slice_starts(get(VARIABLE("Boot0002")), SLICE_LIT(entry)));
    assert_int_equal(get(VARIABLE("Boot0002")).n, 4 + 6 + 16 + PATH_SIZE[0]);
    assert_int_equal(get(VARIABLE("Boot0005")).n, 0);
}

static void a_kept_trial_lasts_and_the_slots_alternate(void **state)
{
    static const char *const names[] = {"2", "3"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        arm(names[i]);
        assert_true(slice_eq_str(get("state/trial"), i ? "a 360\n" : "b 360\n"));
        assert_int_equal(reboot(), UPDATE_TRIAL);
        assert_int_equal(updater_sync(&u, &e), 0);
        assert_int_equal(updater_keep(&u, &e), 0);
        assert_int_equal(get("state/trial").n, 0);
        assert_int_equal(reboot(), UPDATE_IDLE);
        assert_string_equal(u.running.name, names[i]);
        assert_true(
            slice_starts(get(i ? "os/root-a" : "os/root-b"), slice_str(image(names[i], "root"))));
    }
}

static void a_trial_that_is_not_kept_falls_back(void **state)
{
    for (int given_up = 0; given_up <= 1; given_up++) {
        arm("2");
        assert_int_equal(reboot(), UPDATE_TRIAL);
        assert_int_equal(updater_sync(&u, &e), 0);
        assert_int_equal(stage("3"), ERR_CONFIG);
        assert_int_equal(given_up ? updater_give_up(&u, "it is sick", &e) : 0, 0);
        assert_int_equal(reboot(), UPDATE_FAILED);
        assert_non_null(strstr(updater_progress(&u).reason, given_up ? "sick" : "cut short"));
        assert_int_equal(updater_sync(&u, &e), 0);
        assert_int_equal(reboot(), UPDATE_FAILED);
        assert_string_equal(u.running.name, "1");
    }
}

static void a_reason_that_is_cut_off_says_so(void **state)
{
    arm("2");
    assert_int_equal(reboot(), UPDATE_TRIAL);
    assert_int_equal(updater_give_up(&u, text_fmt(&fleet.a, "%0300d", 0), &e), 0);
    assert_int_equal(reboot(), UPDATE_FAILED);
    assert_string_equal(updater_progress(&u).reason + ROLLOUT_REASON_MAX - 4, "0...");
}

static void a_trial_can_be_withdrawn(void **state)
{
    arm("2");
    assert_int_equal(updater_disarm(&u, &e), 0);
    assert_int_equal(reboot(), UPDATE_STAGED);
    assert_string_equal(u.running.name, "1");
}

static void a_damaged_image_leaves_a_slot_that_cannot_start(void **state)
{
    static const char *const files[] = {"3/root.img", "3/boot.img"};
    struct release other;

    for (size_t i = 0; i < 2 * ARRAY_LEN(files); i++) {
        const struct release release = make_release("3");
        const bool cut = i >= ARRAY_LEN(files);
        arm("2");
        put(files[i % 2], slice_skip(slice_str(image("4", "root")), cut));
        assert_int_equal(updater_stage(&u, FROM("3"), &release, "id", &e),
                         cut ? ERR_MALFORMED : ERR_DATA_DAMAGED);
        assert_int_equal(slot_read(&fleet, "os", SLOT_B, &other, &e), ERR_NOT_FOUND);
        assert_true(slice_starts(get("os/boot-b"), SLICE_LIT("\0\0\0\0")));
        assert_int_equal(reboot(), UPDATE_IDLE);
        assert_string_equal(u.running.name, "1");
    }
}

static void a_slot_is_fetched_only_if_it_lacks_the_release(void **state)
{
    const struct release release = make_release("2");

    assert_int_equal(stage("2"), 0);
    assert_int_equal(updater_stage(&u, FROM("gone"), &release, "id", &e), 0);
    put("os/root-b", slice_str(image("x", "root")));
    assert_int_equal(updater_stage(&u, FROM("gone"), &release, "id", &e), -ENOENT);
}

static void a_release_that_does_not_fit_changes_nothing(void **state)
{
    struct release large = make_release("3"), foreign = large;

    arm("2");
    large.images[IMAGE_BOOT].size = PARTITION_BYTES - RELEASE_MANIFEST_MAX + 1;
    foreign.architecture = "arm64";
    assert_int_equal(updater_stage(&u, FROM("3"), &large, "id", &e), ERR_LIMIT);
    assert_int_equal(updater_stage(&u, FROM("3"), &foreign, "id", &e), ERR_CONFIG);
    assert_int_equal(reboot(), UPDATE_TRIAL);
}

static void new_firmware_learns_which_slot_is_kept(void **state)
{
    arm("2");
    assert_int_equal(reboot(), UPDATE_TRIAL);
    assert_int_equal(updater_keep(&u, &e), 0);
    assert_int_equal(file_remove_all(AT_FDCWD, "os/efivars") ?: mkdir("os/efivars", 0700), 0);
    assert_int_equal(boot_slot("a"), UPDATE_ELSEWHERE);
    assert_int_equal(stage("3"), ERR_CONFIG);
    assert_int_equal(updater_sync(&u, &e), 0);
    assert_int_equal(reboot(), UPDATE_IDLE);
    assert_string_equal(u.running.name, "2");
}

static void firmware_that_refuses_leaves_nothing_armed(void **state)
{
    assert_int_equal(stage("2"), 0);
    assert_int_equal(symlink("missing/file", VARIABLE("BootNext")), 0);
    assert_int_equal(updater_arm(&u, 60, &e), -ENOENT);
    assert_int_equal(load(), UPDATE_STAGED);
    assert_int_equal(get("state/trial").n, 0);
    /* Now the firmware also refuses to undo the change. */
    assert_int_equal(unlink(VARIABLE("BootOrder")) ?: mkdir(VARIABLE("BootOrder"), 0700), 0);
    assert_int_equal(updater_arm(&u, 60, &e), -EISDIR);
    assert_int_equal(load(), UPDATE_STAGED);
}

static void firmware_that_forgets_the_order_still_falls_back(void **state)
{
    arm("2");
    assert_int_equal(reboot(), UPDATE_TRIAL);
    assert_int_equal(updater_sync(&u, &e), 0);
    put(VARIABLE("BootOrder"), SLICE_LIT("\7\0\0\0\4\0"));
    assert_int_equal(reboot(), UPDATE_FAILED);
}

static void an_entry_that_was_disabled_is_enabled(void **state)
{
    const struct slice entry = get(VARIABLE("Boot0002"));
    uint8_t *disabled = arena_dup(&fleet.a, entry.p, entry.n);

    disabled[4] = 0;
    put(VARIABLE("Boot0002"), slice_of(disabled, entry.n));
    assert_int_equal(updater_sync(&u, &e), 0);
    assert_true(slice_eq(get(VARIABLE("Boot0002")), entry));
}

static void a_url_names_its_release(void **state)
{
    static const struct {
        const char *source, *expected;
        int result;
    } cases[] = {
        {"http://host/r/2", NULL, 0},
        {"HTTPS://host/2//", NULL, 0},
        {"/srv/new", NULL, 0},
        {"http://host/latest", "2", 0},
        {"http://host/3", NULL, ERR_NOT_TRUSTED},
        {"http://host/12", NULL, ERR_NOT_TRUSTED},
        {"/srv/2", "3", ERR_NOT_TRUSTED},
    };
    const struct release release = make_release("2");

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(
            release_source_check_name(cases[i].source, cases[i].expected, &release, &e),
            cases[i].result);
}

static void a_damaged_state_is_not_taken_for_none(void **state)
{
    assert_int_equal(stage("2"), 0);
    put("state/state.json", SLICE_EMPTY);
    assert_int_equal(updater_load(&fleet, &paths, &u, &e), ERR_FORMAT);
    assert_int_equal(updater_keep(&u, &e), 0);
    assert_int_equal(load(), UPDATE_IDLE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(boot_entries_are_made_once_and_others_stay),
        TEST(a_kept_trial_lasts_and_the_slots_alternate),
        TEST(a_trial_that_is_not_kept_falls_back),
        TEST(a_reason_that_is_cut_off_says_so),
        TEST(a_trial_can_be_withdrawn),
        TEST(a_damaged_image_leaves_a_slot_that_cannot_start),
        TEST(a_slot_is_fetched_only_if_it_lacks_the_release),
        TEST(a_release_that_does_not_fit_changes_nothing),
        TEST(new_firmware_learns_which_slot_is_kept),
        TEST(firmware_that_refuses_leaves_nothing_armed),
        TEST(firmware_that_forgets_the_order_still_falls_back),
        TEST(an_entry_that_was_disabled_is_enabled),
        TEST(a_url_names_its_release),
        TEST(a_damaged_state_is_not_taken_for_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
