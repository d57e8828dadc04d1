/* version, options and completion. */
#include "cli/completion.h"
#include "etcdctl/commands.h"

static int run_version(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    fputs("etcdctl version: " ETCD_VERSION "\nAPI version: " ETCD_API_VERSION "\n", stdout);
    return CTL_OK;
}

static int run_options(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    fputs("Every command takes these options:\n\n", stdout);
    opt_print_help(ctl_global_rows, stdout);
    return CTL_OK;
}

static const struct opt *flags_of(const void *row)
{
    return ((const struct command *)row)->rows;
}

static int complete_for(const char *shell)
{
    completion_print(&(struct completion){"etcdctl", &command_tables, ctl_global_rows, flags_of},
                     shell, stdout);
    return CTL_OK;
}

static int run_bash(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    return complete_for("bash");
}

static int run_zsh(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    return complete_for("zsh");
}

static int run_fish(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    return complete_for("fish");
}

static int run_powershell(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    return complete_for("powershell");
}

const struct command commands_misc[] = {
    {"version", "", "Prints the version of etcdctl", NULL, NULL, 0, run_version, true},
    {"options", "", "Lists the options that every command takes", NULL, NULL, 0, run_options, true},
    {"completion bash", "", "Prints the completion script for bash",
     "$ source <(etcdctl completion bash)\n", NULL, 0, run_bash, true},
    {"completion zsh", "", "Prints the completion script for zsh",
     "$ source <(etcdctl completion zsh)\n", NULL, 0, run_zsh, true},
    {"completion fish", "", "Prints the completion script for fish",
     "$ etcdctl completion fish | source\n", NULL, 0, run_fish, true},
    {"completion powershell", "", "Prints the completion script for PowerShell",
     "> etcdctl completion powershell | Out-String | Invoke-Expression\n", NULL, 0, run_powershell,
     true},
    {.name = NULL}};
