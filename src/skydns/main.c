/*
 * skydns: a name server for the records in etcd. It takes the flags, variables and keys of
 * SkyDNS 2.
 */
#include "base/help.h"
#include "base/log.h"
#include "skydns/server.h"

static void print_help(void)
{
    help_printf(stdout, "Usage: skydns [flags]\n\n"
                        "Serves DNS records from etcd, and forwards other queries. The key "
                        "/skydns/config in etcd overrides the flags.\n\n");
    opt_print_help(flag_rows, stdout);
}

static int parse(struct opt_set *set, int argc, char **argv, bool *ret_help, struct err *e)
{
    cleanup_free char **words = xcalloc((size_t)argc, sizeof *words);
    int n;
    const int r = opt_parse_args(set, argc, argv, false, words, &n, ret_help, e);

    if (r < 0 || *ret_help)
        return r;
    if (n > 0)
        return err_say(e, ERR_USAGE, "unexpected argument '%s'; a switch is written -flag=false",
                       words[0]);
    return flags_from_environment(set, getenv, e);
}

int main(int argc, char **argv)
{
    struct flags flags = {0};
    struct opt_set set;
    struct err e = {0};
    bool help = false;
    int status = 0;

    log_setup(LOG_INFO, LOG_KV, STDERR_FILENO);
    opt_init(&set, flag_rows, &flags, NULL);
    if (parse(&set, argc, argv, &help, &e) < 0)
        status = 2;
    else if (help)
        print_help();
    else if (flags.version)
        printf("skydns server version: %s (stead %s)\n", SKYDNS_VERSION, STEAD_VERSION);
    else if (server_run(&flags, &e) < 0)
        status = 1;
    if (status)
        fprintf(stderr, "skydns: %s\n", e.msg);
    opt_free(&set);
    return status;
}
