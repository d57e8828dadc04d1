#include "fleet/cmd/command.h"
#include "fleet/core/window.h"
#include "fleet/kubernetes/drain.h"
#include "fleet/trust/next_boot.h"
#include "fleet/trust/os_files.h"
#include "fleet/update/locks.h"
#include "fleet/update/sealing.h"

/* REBOOT_STRATEGY is inherited from locksmithd. Strategies that do without etcd must still be
 * allowed to reboot while etcd is down. */
static int unless_outage(int r, int refusal)
{
    const struct slice strategy = slice_str(getenv("REBOOT_STRATEGY"));
    const bool needs_etcd =
        slice_eq_str(strategy, "etcd-lock") || slice_eq_str(strategy, "best-effort");

    return r == refusal || needs_etcd ? r : 0;
}

/* Only a refusal holds the reboot, because a reboot may cure whatever else has failed. */
static int check_disk(struct fleet *f, struct err *e)
{
    struct updater u;

    if (access(OS_VOLUME_FILE, F_OK) < 0)
        return 0;
    const int r = updater_load(f, &updater_system, &u, e) ?: sealing_check_next_boot(&u, e);
    if (r == 0 || r == ERR_PERMISSION_DENIED)
        return r;
    fprintf(stderr, "Warning: the next boot may need the recovery key: %s.\n", e->msg);
    return 0;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    int r = fleet_load(f, e);

    if (r < 0 || f->stage == STAGE_NONE)
        return r;
    r = window_check_open(&f->a, &f->roster.settings, f->self.role, fleet_now_s(), e);
    r = r ?: drain_check_not_paused(f, e);
    r = r ?: unless_outage(locks_check_no_rollout(f, e), ERR_IN_USE);
    r = r ?: check_disk(f, e);
    return r ?: unless_outage(next_boot_check(f, e), ERR_PERMISSION_DENIED);
}

const struct command command_permit_reboot = {
    "permit-reboot",
    .help = "Fails outside the fleet's maintenance window, if the trust policy lacks the next "
            "boot, if that boot would need the recovery key, for some hours after a drain that was "
            "called off, and while 'stead upgrade' or "
            "'stead config' "
            "restarts services. locksmithd runs it before and after it takes the reboot lock.\n",
    .run = run,
};
