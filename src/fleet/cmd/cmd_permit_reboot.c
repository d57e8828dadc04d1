#include "fleet/cmd/command.h"
#include "fleet/core/window.h"
#include "fleet/update/locks.h"

/* The variable is inherited from locksmithd. Its strategies that do without etcd must still reboot
 * while that is down. */
static int check_no_rollout(struct fleet *f, struct err *e)
{
    const struct slice strategy = slice_str(getenv("REBOOT_STRATEGY"));
    const bool needs_etcd =
        slice_eq_str(strategy, "etcd-lock") || slice_eq_str(strategy, "best-effort");
    const int r = locks_check_no_rollout(f, e);

    return r == ERR_IN_USE || needs_etcd ? r : 0;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    int r = fleet_load(f, e);

    if (r < 0 || f->stage == STAGE_NONE)
        return r;
    r = window_check_open(&f->a, &f->roster.settings, f->self.role, fleet_now_s(), e);
    return r ?: check_no_rollout(f, e);
}

const struct command command_permit_reboot = {
    "permit-reboot",
    .help =
        "Fails outside the fleet's maintenance window, and while 'stead upgrade' or 'stead config' "
        "restarts services. locksmithd runs it before and after it takes the reboot lock.\n",
    .run = run,
};
