#include "stead/tool.h"

#include "base/beside.h"
#include "base/opt.h"

const struct tool tools[] = {
    {"etcd", "the key-value store"},
    {"etcdctl", "its command-line client"},
    {"etcdutl", "offline work on its files"},
    {"vault", "the secrets server and its command line"},
    {"rkt", "pods of verified images, without a daemon"},
    {"confd", "configuration files from their keys and secrets"},
    {"consul-template", "files from secrets and keys, and the program that reads them"},
    {"locksmithctl", "the lock that lets machines reboot one after another"},
    {"locksmithd", "reboots this machine when it is its turn"},
    {"skydns", "a name server for the records in etcd"},
    {"vulcand", "an HTTP load balancer that is configured in etcd"},
    {"vctl", "its command-line client"},
    {"flanneld", "a network that joins the pods of several machines"},
    {"announce", "keeps a service in skydns and vulcand while it runs"},
    {NULL, NULL},
};

int tool_find(const char *name, char **ret_path, struct err *e)
{
    static const char *const places[] = {"", "../libexec/stead/bin/"};
    cleanup_free char *dir = beside_program("");

    if (!dir)
        return err_set(e, -errno, "find my own folder");
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        cleanup_free char *path = xasprintf("%s%s%s", dir, places[i], name);
        if (access(path, X_OK) == 0) {
            *ret_path = take_ptr(&path);
            return 0;
        }
    }
    return err_set(e, ERR_CONFIG,
                   "'%s' is neither in %s nor in %s%s: install the package that has it "
                   "(docs/guides/install.md)",
                   name, dir, dir, places[1]);
}

static int check_name(const char *name, struct err *e)
{
    const char *names[ARRAY_LEN(tools) + 2] = {"up", "demo"};
    size_t n = 2;

    for (const struct tool *t = tools; t->name; t++) {
        if (strcmp(t->name, name) == 0)
            return 0;
        assert(n + 1 < ARRAY_LEN(names));
        names[n++] = t->name;
    }
    const char *near = opt_did_you_mean(name, names);
    return err_set(e, ERR_USAGE, "unknown command '%s'%s%s%s; stead --help lists them", name,
                   near ? " (did you mean '" : "", near ? near : "", near ? "'?)" : "");
}

int tool_exec(char **argv, struct err *e)
{
    cleanup_free char *path = NULL;
    int r = strcmp(argv[0], "stead-demo") == 0 ? 0 : check_name(argv[0], e);

    if (r == 0)
        r = tool_find(argv[0], &path, e);
    if (r < 0)
        return r;
    execv(path, argv);
    return err_set(e, -errno, "run %s", path);
}
