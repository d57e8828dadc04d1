/* stead-check: runs InSpec's profiles and Goss's files against machines, containers and pods. */
#include <signal.h>

#include "base/beside.h"
#include "base/help.h"
#include "check/command.h"

static void print_help(void)
{
    help_printf(stdout,
                "Usage: stead check COMMAND [FLAGS]\n\n"
                "Tests that machines, containers and pods are as a profile describes them. A "
                "profile is a directory or archive in InSpec's format, one Ruby file, or Goss's "
                "YAML.\n\n"
                "Commands:\n"
                "  exec PROFILE...  Run the profiles' controls\n"
                "  validate         Run a Goss file, with Goss's exit codes\n"
                "  check PROFILE    Look for mistakes in a profile, without running it\n"
                "  detect           Show the target's operating system\n"
                "  version          Show the version\n\n"
                "Flags:\n");
    opt_print_help(check_options, stdout);
}

/* Returns only on failure. */
static int execute_fleet(char **argv, struct err *e)
{
    cleanup_free char *path = beside_program("stead-check-fleet");

    if (path)
        execv(path, argv);
    return err_set(e, -errno, "run %s", path ?: "stead-check-fleet");
}

static int run(struct check_conf *conf, int argc, char **argv)
{
    struct err e = {0};
    int r = check_conf_parse(conf, argc, argv, &e);

    if (r == 0 &&
        (conf->help || (conf->n_words ? !strcmp(conf->words[0], "help") : !conf->version))) {
        print_help();
        return conf->help || conf->n_words || argc == 1 ? EXIT_SUCCESS : EXIT_FAILURE;
    }
    if (r == 0)
        r = conf->fleet ? execute_fleet(argv, &e) : check_conf_resolve_targets(conf, &e);
    if (r < 0) {
        fprintf(stderr, "stead check: %s\n", e.msg);
        return EXIT_FAILURE;
    }
    return check_command(conf, (const char *const *)conf->targets, NULL, NULL);
}

int main(int argc, char **argv)
{
    struct check_conf conf = {0};
    int code;

    signal(SIGPIPE, SIG_IGN);
    code = run(&conf, argc, argv);
    check_conf_deinit(&conf);
    return code;
}
