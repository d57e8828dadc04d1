#include "fleet/cmd/command.h"
#include "fleet/machine/guard.h"

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    if (strcmp(args[0], "etcd") != 0 && strcmp(args[0], "vault") != 0)
        return err_say(e, ERR_USAGE, "expected etcd or vault");
    return guard_start(f, args[0], e);
}

const struct command command_guard = {
    "guard",
    "etcd|vault",
    "Fails if this machine is a server of a fleet, and that service would start without its data. "
    "The service's unit runs this before each start.\n",
    .n_arguments = 1,
    .run = run,
};
