#include "base/clock.h"
#include "fleet/cmd/command.h"
#include "fleet/trust/next_boot.h"
#include "fleet/update/sealing.h"

struct options {
    char *kek, *db, *dbx;
    bool replace, new_firmware, cancel;
    uint64_t within_ns;
};

static const struct opt table[] = {
    OPT_SECURE_BOOT_UPDATES(struct options),
    OPT_BOOL("new-firmware", struct options, new_firmware,
             .help = "seal the key without PCR 7, for the first boot with new firmware"),
    OPT_FIRMWARE_WITHIN(struct options),
    OPT_BOOL("cancel", struct options, cancel,
             .help = "withdraw what this command has prepared, and stop waiting for new firmware"),
    OPT_END,
};

static int expect(const struct updater *u, const struct options *o, struct err *e)
{
    struct secure_boot_updates updates;

    if (o->cancel)
        return sealing_expect_firmware(u, 0, e);
    if (o->new_firmware)
        return sealing_expect_firmware(u, next_boot_firmware_end_s(o->within_ns), e);
    return next_boot_read_updates(u->f, (char *const[]){o->kek, o->db, o->dbx}, o->replace,
                                  &updates, e)
               ?: sealing_expect_keys(u, &updates, e);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    const bool has_updates = o->kek || o->db || o->dbx || o->replace;
    struct updater u;

    if (has_updates + o->new_firmware + o->cancel > 1)
        return err_say(e, ERR_USAGE, "expected either updates, --new-firmware or --cancel");
    if (o->within_ns && !o->new_firmware)
        return err_say(e, ERR_USAGE, "--within needs --new-firmware");
    cleanup_close int lock = fleet_lock(UPDATER_LOCK, UPDATER_LOCK_WAIT_MS, e);
    int r = lock < 0 ? lock : updater_load(f, &updater_system, &u, e);
    if (r != 0)
        return r;
    if (!updater_is_encrypted(&u))
        return err_say(e, ERR_CONFIG, "this machine has no encrypted data partition");
    if (u.booted != u.kept)
        return err_say(e, ERR_CONFIG, "the running release is not kept: see 'stead update status'");
    r = updater_secure(&u, e) ?: expect(&u, o, e);
    if (r < 0)
        return r;
    const char *warning = sealing_warning(&u);
    printf("The disk's key is sealed. Planned states of Secure Boot: %" PRId64 ".\n",
           sealing_count_planned(&u));
    if (warning)
        printf("Warning: %s\n", warning);
    return 0;
}

const struct command command_update_expect = {
    "update expect",
    .help = "Prepares this machine's encrypted disk for a change of Secure Boot's keys or of the "
            "firmware, so that no boot needs the recovery key. Type it before you write the "
            "updates. Without options, it accepts the keys that the firmware has now. In a trusted "
            "fleet, 'stead trust collect' plans new keys instead.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
};
