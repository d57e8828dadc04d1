#include "fleet/cmd/command.h"
#include "fleet/core/window.h"
#include "fleet/update/locks.h"

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    int r = fleet_load(f, e);

    if (r < 0 || f->stage == STAGE_NONE)
        return r;
    r = window_check_open(&f->a, &f->roster.settings, f->self.role, fleet_now_s(), e);
    return r ?: locks_check_no_rollout(f, e);
}

const struct command command_permit_reboot = {
    "permit-reboot",
    .help =
        "Fails outside the fleet's maintenance window, and while 'stead upgrade' or 'stead config' "
        "restarts services. locksmithd runs it before and after it takes the reboot lock.\n",
    .run = run,
};
