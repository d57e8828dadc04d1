/*
 * rkt-full: all commands. A new group is a line here, and its files and libraries in meson.build.
 */
#include "rkt/cli/builtin.h"
#include "rkt/cli/run_prepared.h"
#include "rkt/engine/admit.h"

int main(int argc, char **argv)
{
    static const struct command *const groups[] = {
        commands_pod, commands_run, commands_app,    commands_fetch,   commands_image, commands_mds,
        commands_cri, commands_api, commands_runlog, builtin_commands, NULL,
    };

    builtin_groups = groups;
    run_prepared_admit = admit_start;
    return cli_main(argc, argv, groups, NULL);
}
