#include "fleet/update/updater.h"

#include "base/file.h"
#include "base/gotext.h"
#include "fleet/disk/disk.h"
#include "fleet/machine/reboots.h"
#include "fleet/update/firmware.h"
#include "fleet/update/release_source.h"
#include "fleet/update/sealing.h"

#define FORMAT_VERSION 1
#define ARMED_FILE     "armed"
#define CONVERSION_DUE DISK_FILE("conversion-due")
/* The initrd forces a reboot this long after the trial's time, in case the service cannot. The
 * service counts from its own start, and needs time for an orderly shutdown. */
#define GUARD_MARGIN_S 300

const struct updater_paths updater_system = {UPDATER_OS_DIR, "/var/lib/stead-update"};

static const char *path_in(const struct updater *u, const char *dir, const char *name)
{
    return text_fmt(&u->f->a, "%s/%s", dir, name);
}

static bool parse_slot(struct slice name, enum slot *ret)
{
    *ret = slice_eq_str(name, slot_names[SLOT_A]) ? SLOT_A : SLOT_B;
    return slice_eq_str(name, slot_names[*ret]);
}

static int read_state(struct updater *u, struct err *e)
{
    const char *path = path_in(u, u->paths->state_dir, "state.json"), *text;
    struct arena *a = &u->f->a;
    struct json *obj = NULL;
    const int r = fleet_read_file(u->f, path, &text, e);

    /* A missing state file is no error: a machine that has never been updated has only the slot
     * that it has booted. */
    if (r < 0 && r != ERR_MALFORMED)
        return r == -ENOENT ? 0 : r;
    if (r < 0 || json_parse_object(a, slice_str(text), &obj, e) < 0)
        obj = NULL;
    const struct update_progress p = update_progress_read(a, obj);
    u->stored = p.phase;
    u->rollout = p.rollout;
    u->reason = p.reason;
    u->trial_s = json_get_i64(obj, "trial_s", -1);
    const bool has_our_version = json_get_i64(obj, "version", 0) == FORMAT_VERSION;
    const bool has_valid_trial = u->trial_s >= 0 && u->trial_s <= TRIAL_MAX_S;
    const bool has_valid_phase =
        p.phase == UPDATE_IDLE || p.phase == UPDATE_STAGED || p.phase == UPDATE_ARMED;
    if (!has_our_version || !has_valid_trial || !parse_slot(json_get_str(obj, "kept"), &u->kept) ||
        !has_valid_phase)
        return err_say(e, ERR_FORMAT,
                       "%s is damaged, or needs a newer release of stead: 'stead update keep' "
                       "replaces it, and keeps the running release",
                       path);
    return 0;
}

/* Reads a release's generation number from a file. A missing file means 0. */
static int read_generation(const struct updater *u, const char *dir, int64_t *ret, struct err *e)
{
    const char *path = path_in(u, dir, "generation"), *text = "0";
    const int r = fleet_read_file(u->f, path, &text, e);

    *ret = 0;
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    if (go_parse_int(text_copy(&u->f->a, slice_trim(slice_str(text), "\n")), 10, ret, e) < 0)
        return err_say(e, ERR_MALFORMED, "%s has no number", path);
    return 0;
}

int updater_load(struct fleet *f, const struct updater_paths *paths, struct updater *ret,
                 struct err *e)
{
    const char *slot;

    *ret = (struct updater){f, paths, .stored = UPDATE_IDLE, .rollout = "", .reason = ""};
    const char *path = path_in(ret, paths->os_dir, "slot");
    int r = fleet_read_file(f, path, &slot, e);
    if (r == -ENOENT)
        return err_say(e, ERR_CONFIG,
                       "this machine has not booted a release of 'stead update build', so its "
                       "package manager updates it");
    if (r == 0 && !parse_slot(slice_trim(slice_str(slot), "\n"), &ret->booted))
        return err_say(e, ERR_MALFORMED, "%s names no slot", path);
    ret->kept = ret->booted;
    r = r ?: slot_read(f, paths->os_dir, ret->booted, &ret->running, e);
    /* The generation is read from a file in the verified root, because anybody may have written the
     * slot's manifest. */
    r = r ?: read_generation(ret, paths->os_dir, &ret->running.generation, e) ?: read_state(ret, e);
    /* ARMED_FILE is looked for after the state is read, because it is created before the state is
     * written. */
    ret->armed_in_this_boot = access(path_in(ret, paths->os_dir, ARMED_FILE), F_OK) == 0;
    return r;
}

enum update_phase updater_phase(const struct updater *u)
{
    if (u->booted != u->kept)
        return u->stored == UPDATE_ARMED ? UPDATE_TRIAL : UPDATE_ELSEWHERE;
    if (u->stored == UPDATE_ARMED && !u->armed_in_this_boot)
        return UPDATE_FAILED;
    return u->stored;
}

struct update_progress updater_progress(const struct updater *u)
{
    struct update_progress p = {updater_phase(u), u->running.name, u->running.digest, u->rollout,
                                ""};

    if (p.phase == UPDATE_FAILED)
        p.reason =
            *u->reason ? u->reason : "the trial did not boot, hung, or was cut short by a reset";
    return p;
}

static int write_file(const struct updater *u, const char *name, const char *text, struct err *e)
{
    const char *dir = u->paths->state_dir;
    const int r = file_make_dirs(AT_FDCWD, dir, 0700) ?: file_sync_parent(AT_FDCWD, dir);

    return r < 0 ? err_set(e, r, "make %s", dir)
                 : fleet_write_file(u->f, path_in(u, dir, name), text, 0600, NULL, e);
}

static int write_state(const struct updater *u, struct err *e)
{
    struct arena *a = &u->f->a;
    struct json *obj =
        text_object(a, "kept", slot_names[u->kept], "phase", update_phase_names[u->stored],
                    "rollout", u->rollout, "reason", u->reason, NULL);

    json_set_cstr(obj, "trial_s", json_i64(a, u->trial_s));
    json_set_cstr(obj, "version", json_i64(a, FORMAT_VERSION));
    return write_file(u, "state.json", text_fmt(a, "%s\n", text_copy(a, json_text(a, obj))), e);
}

static int sync_guard(const struct updater *u, struct err *e)
{
    if (u->stored != UPDATE_ARMED)
        return fleet_remove_file(path_in(u, u->paths->state_dir, "trial"), e);
    return write_file(u, "trial",
                      text_fmt(&u->f->a, "%s %" PRId64 "\n", slot_names[slot_other(u->kept)],
                               u->trial_s + GUARD_MARGIN_S),
                      e);
}

/* Some firmware changes BootOrder by itself, so the return to the kept slot uses BootNext too. */
static int sync_firmware(const struct updater *u, struct err *e)
{
    const bool leaves = u->booted != u->kept || updater_phase(u) == UPDATE_ARMED;

    return firmware_choose(u->f, u->paths->os_dir, u->kept,
                           leaves ? slot_other(u->booted) : NO_SLOT, e);
}

int updater_sync(const struct updater *u, struct err *e)
{
    return sync_guard(u, e) ?: sync_firmware(u, e);
}

/* The firmware is changed before the state file, so it never starts a trial, or an old slot, that
 * the state does not expect. */
static int settle(struct updater *u, enum update_phase phase, struct err *e)
{
    assert(phase != UPDATE_ARMED);
    u->stored = phase;
    u->reason = "";
    return sync_firmware(u, e) ?: write_state(u, e) ?: sync_guard(u, e);
}

int updater_fetch_manifest(const struct updater *u, const char *source, char *const *key_files,
                           struct release *ret, struct err *e)
{
    const char *running_key = path_in(u, u->paths->os_dir, UPDATER_KEY_NAME);
    struct release_keys keys = {0};
    const int r = release_keys_of_machine(u->f, key_files, running_key, &keys, e);

    if (r != 0)
        return r;
    assert(keys.n > 0);
    return release_source_manifest(u->f, source, &keys, ret, e);
}

bool updater_is_encrypted(const struct updater *u)
{
    return u->running.generation && (access(OS_VOLUME_FILE, F_OK) == 0 || errno != ENOENT);
}

static int end_lower_generations(struct updater *u, struct err *e)
{
    struct fleet *f = u->f;
    int r = slot_erase(f, u->paths->os_dir, slot_other(u->booted), e);

    if (r == 0 && updater_is_encrypted(u))
        r = sealing_renew(u, NULL, e);
    return r
               ?: write_file(u, "generation",
                             text_fmt(&f->a, "%" PRId64 "\n", u->running.generation), e);
}

/* Erases the other slot and asks for a reboot, because the initrd encrypts the data partition when
 * it finds the other slot empty. */
static int request_conversion(struct updater *u, struct err *e)
{
    if (u->stored != UPDATE_IDLE || access(DISK_OBSTACLE, F_OK) == 0 ||
        access(CONVERSION_DUE, F_OK) == 0)
        return 0;
    return slot_erase(u->f, u->paths->os_dir, slot_other(u->booted), e)
               ?: updater_request_reboot(u, e) ?: fleet_write_file(u->f, CONVERSION_DUE, "", 0600, NULL, e);
}

/* After a boot with the recovery key, the disk's key is sealed again only for the running release,
 * so a staged release has to be staged again. */
static int finish_recovery(struct updater *u, struct err *e)
{
    int r = sealing_renew(u, NULL, e);

    if (r == 0 && u->stored == UPDATE_STAGED) {
        u->rollout = "";
        r = settle(u, UPDATE_IDLE, e);
    }
    return r ?: fleet_remove_file(DISK_RECOVERED, e);
}

static bool awaits_new_key(void)
{
    return access(DISK_NEXT_KEY, F_OK) == 0;
}

int updater_secure(struct updater *u, struct err *e)
{
    int64_t lowest;

    if (!u->running.generation || u->booted != u->kept)
        return 0;
    int r = read_generation(u, u->paths->state_dir, &lowest, e);
    if (r == ERR_MALFORMED)
        err_say(e, r, "%s; write this release's generation, %" PRId64 ", into it", e->msg,
                u->running.generation);
    if (r == 0 && lowest < u->running.generation)
        r = end_lower_generations(u, e);
    if (r == 0 && !updater_is_encrypted(u))
        r = request_conversion(u, e);
    if (r == 0 && access(DISK_RECOVERED, F_OK) == 0)
        r = finish_recovery(u, e);
    if (r < 0)
        (void)fleet_write_file(u->f, OS_DISK_WARNING_FILE, text_fmt(&u->f->a, "%s\n", e->msg), 0644,
                               NULL, &(struct err){0});
    if (awaits_new_key() || access(DISK_OBSTACLE, F_OK) == 0)
        return r;
    return r == 0 && updater_is_encrypted(u) ? fleet_remove_file(OS_DISK_WARNING_FILE, e) : r;
}

int updater_check_key_change(struct updater *u, struct err *e)
{
    if (!updater_is_encrypted(u))
        return err_say(e, ERR_CONFIG, "this machine has no encrypted data partition");
    if (u->booted != u->kept || updater_phase(u) == UPDATE_ARMED)
        return err_say(e, ERR_CONFIG, "an update is under way: see 'stead update status'");
    return disk_check_boot(e) ?: updater_secure(u, e);
}

int updater_request_key_change(struct updater *u, struct err *e)
{
    int r = 0;

    if (u->stored == UPDATE_STAGED) {
        u->rollout = "";
        r = settle(u, UPDATE_IDLE, e);
    }
    r = r ?: slot_erase(u->f, u->paths->os_dir, slot_other(u->booted), e);
    r = r ?: sealing_renew(u, NULL, e);
    r = r
            ?: fleet_write_file(u->f, OS_DISK_WARNING_FILE,
                                "the old recovery key opens the disk until the next reboot\n", 0644,
                                NULL, e);
    return r ?: updater_request_reboot(u, e);
}

int updater_request_reboot(const struct updater *u, struct err *e)
{
    return fleet_remove_file(REBOOT_HOLD_FILE, e)
               ?: fleet_write_file(u->f, REBOOT_SENTINEL, "*** System restart required ***\n", 0644,
                                   NULL, e);
}

int updater_stage(struct updater *u, const struct release_source *source,
                  const struct release *release, const char *rollout, struct err *e)
{
    const enum slot other = slot_other(u->booted);

    if (other == u->kept)
        return err_say(e, ERR_CONFIG,
                       "the other slot is the one that this machine falls back to: reboot, or "
                       "type 'stead update keep'");
    if (awaits_new_key())
        return err_say(e, ERR_CONFIG,
                       "this machine has to reboot first, to change its recovery key");
    if (strcmp(release->architecture, u->running.architecture) != 0)
        return err_say(e, ERR_CONFIG, "the release is for %s, and this machine is %s",
                       release->architecture, u->running.architecture);
    if (release->generation < u->running.generation)
        return err_say(e, ERR_CONFIG,
                       "this machine takes only releases that were built with --encrypt and at "
                       "least --generation %" PRId64,
                       u->running.generation);
    u->rollout = "";
    int r = slot_check_room(u->f, u->paths->os_dir, other, release, e) ?: settle(u, UPDATE_IDLE, e);
    r = r ?: updater_secure(u, e) ?: slot_write(u->f, u->paths->os_dir, other, source, release, e);
    if (r == 0 && updater_is_encrypted(u))
        r = sealing_renew(u, release, e);
    u->rollout = rollout;
    return r ?: settle(u, UPDATE_STAGED, e);
}

int updater_arm(struct updater *u, int64_t trial_s, struct err *e)
{
    assert(updater_phase(u) == UPDATE_STAGED && trial_s > 0 && trial_s <= TRIAL_MAX_S);
    u->stored = UPDATE_ARMED;
    u->armed_in_this_boot = true;
    u->trial_s = trial_s;
    int r = fleet_write_file(u->f, path_in(u, u->paths->os_dir, ARMED_FILE), "", 0600, NULL, e);
    r = r ?: write_state(u, e) ?: updater_sync(u, e);
    /* After a failure the slot goes back to "staged". Otherwise the machine would seem ready for a
     * trial that the next boot does not make. */
    if (r < 0 && settle(u, UPDATE_STAGED, &(struct err){0}) < 0)
        (void)(write_state(u, &(struct err){0}) ?: sync_guard(u, &(struct err){0}));
    return r;
}

int updater_disarm(struct updater *u, struct err *e)
{
    assert(updater_phase(u) == UPDATE_ARMED);
    return settle(u, UPDATE_STAGED, e);
}

int updater_keep(struct updater *u, struct err *e)
{
    struct updater before = *u;

    /* Check that the TPM has measured the new release. The disk's key is still sealed for the
     * previous release too, which somebody may have put into this slot. */
    if (u->running.generation && disk_check_release(u->running.measurements.pcr, e) < 0)
        return e->code;
    u->kept = u->booted;
    u->trial_s = 0;
    u->rollout = "";
    const int r = settle(u, UPDATE_IDLE, e);
    /* If the state file still names the old slot, the firmware is set back, so that a reboot by the
     * initrd's guard gets to that slot. */
    if (r < 0 && read_state(&before, &(struct err){0}) == 0)
        (void)sync_firmware(&before, &(struct err){0});
    return r;
}

int updater_give_up(struct updater *u, const char *reason, struct err *e)
{
    const size_t max = ROLLOUT_REASON_MAX - strlen("...");

    assert(updater_phase(u) == UPDATE_TRIAL);
    u->reason = text_fmt(&u->f->a, "%s%s", text_ascii(&u->f->a, slice_str(reason), max),
                         strlen(reason) > max ? "..." : "");
    (void)write_state(u, &(struct err){0});
    return sync_firmware(u, e);
}
