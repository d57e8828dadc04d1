/*
 * updater: the update of this machine's operating system (docs/components/update.md).
 *
 * One file says which slot is kept, and whether the other is staged or armed. The remaining phases
 * follow from that and from the slot that was booted, so a boot has nothing to write. Whoever
 * changes something holds the lock UPDATER_LOCK from before updater_load on.
 *
 * The functions return 0, or what those of slot.h and firmware.h do. After a failure, the updater
 * has to be loaded again.
 *
 * The file has `version` (1), `kept`, `phase`, `rollout`, `trial_s` and `reason`. The file `armed`
 * in UPDATER_OS_DIR says that the slot was armed in this boot.
 */
#ifndef FLEET_UPDATER_H
#define FLEET_UPDATER_H

#include "fleet/update/rollout.h"
#include "fleet/update/slot.h"

#define UPDATER_LOCK "update"
/* How long to wait for the updater's lock. The update service holds it that long only while it
 * fetches. */
#define UPDATER_LOCK_WAIT_MS 30000
#define UPDATER_OS_DIR       "/run/stead-os"
#define UPDATER_KEY_NAME     "key.pem"

struct updater_paths {
    const char *os_dir; /* The initrd's directory, which each boot makes again. */
    const char *state_dir;
};
extern const struct updater_paths updater_system;

struct updater {
    struct fleet *f;
    const struct updater_paths *paths;
    enum slot booted, kept;
    struct release running;
    /* The phase in the state file: UPDATE_IDLE, UPDATE_STAGED or UPDATE_ARMED. */
    enum update_phase stored;
    const char *rollout; /* The id of the roll-out that has staged the other slot, or "". */
    const char *reason;  /* Why the trial was given up, or "". */
    bool armed_in_this_boot;
    int64_t trial_s;
};

/* Returns ERR_CONFIG on a machine that has not booted a release. After ERR_FORMAT, which means that
 * the file is damaged, only updater_keep may follow. */
int updater_load(struct fleet *f, const struct updater_paths *paths, struct updater *ret,
                 struct err *e);
enum update_phase updater_phase(const struct updater *u);
struct update_progress updater_progress(const struct updater *u);
bool updater_is_encrypted(const struct updater *u);

/* Brings the firmware and the initrd's guard in line with the state, as after a crash. */
int updater_sync(const struct updater *u, struct err *e);
/* Reads a manifest, and verifies it with the keys of release_keys_of_machine. key_files is the
 * option --key, or NULL. */
int updater_fetch_manifest(const struct updater *u, const char *source, char *const *key_files,
                           struct release *ret, struct err *e);
/* Writes a release whose manifest is verified to the other slot. Returns ERR_CONFIG if that slot is
 * the kept one, or the release is for another architecture or of a retired generation. */
int updater_stage(struct updater *u, const struct release_source *source,
                  const struct release *release, const char *rollout, struct err *e);
/* Has the next boot try the staged slot, which gets trial_s seconds to become healthy. */
int updater_arm(struct updater *u, int64_t trial_s, struct err *e);
int updater_disarm(struct updater *u, struct err *e);
/* Makes the booted slot the kept one. */
int updater_keep(struct updater *u, struct err *e);
/* Does what is due for the data partition once a release that encrypts is kept: it ends the lower
 * generations, asks for the reboot that converts a plain partition, and seals the key again after a
 * boot with the recovery key. It is cheap when nothing is due. */
int updater_secure(struct updater *u, struct err *e);
/* Returns ERR_CONFIG unless the recovery key can be changed now. */
int updater_check_key_change(struct updater *u, struct err *e);
/* Has the next boot change the recovery key to DISK_NEXT_KEY, and asks for that reboot. It erases
 * the other slot, whose release might not understand a partition that has two keys. */
int updater_request_key_change(struct updater *u, struct err *e);
/* Asks locksmithd to reboot the machine in its turn. */
int updater_request_reboot(const struct updater *u, struct err *e);
/* Prepares the reboot after a trial that has failed. A full disk does not prevent that. */
int updater_give_up(struct updater *u, const char *reason, struct err *e);

#endif
