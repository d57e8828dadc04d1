#include "etcd/proxy/proxy_command.h"

#include "base/log.h"

int proxy_command_parse(struct opt_set *set, int argc, char **argv, const char *about,
                        struct err *e)
{
    cleanup_free char **words = xcalloc((size_t)argc + 1, sizeof *words);
    int nwords = 0;
    bool help = false;
    int r = opt_parse_args(set, argc, argv, false, words, &nwords, &help, e);

    if (r < 0)
        return r;
    if (help) {
        printf("Usage: etcd %s start [flags]\n\n%s\n\n", argv[0], about);
        opt_print_help(set->rows, stdout);
        return 1;
    }
    if (nwords != 1 || strcmp(words[0], "start") != 0)
        return err_set(e, ERR_USAGE, "expected 'etcd %s start [flags]'", argv[0]);
    log_setup(LOG_INFO, LOG_JSON, STDERR_FILENO);
    for (const struct opt *o = set->rows; o->type != OPT_TYPE_END; o++)
        if (o->type == OPT_TYPE_IGNORED && opt_given(set, o->name))
            log_warn("etcdmain", "this flag is accepted and has no effect here",
                     LOG_STR("flag", o->name));
    return 0;
}
