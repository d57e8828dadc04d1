/*
 * run_prepared: the start of a prepared pod. This is the path that has to be fast: no system call
 * without a reason.
 */
#ifndef RKT_CLI_RUN_PREPARED_H
#define RKT_CLI_RUN_PREPARED_H

#include "rkt/cli/cli.h"
#include "rkt/pod/pod.h"

struct run_prepared_flags {
    char **net, **dns, **dns_search, **dns_opt, **hosts_entries;
    char *dns_domain, *hostname;
    int ipc; /* index of ipc_choices */
    bool interactive, mds_register, best_effort_limits;
};

/* `run` has the same flags: its own struct begins with this one, and its table with these rows. */
#define BEST_EFFORT_ROW                                                                            \
    OPT_BOOL("best-effort-limits", struct run_prepared_flags, best_effort_limits,                  \
             .help = "go on without limits that cannot be enforced here, instead of refusing")
#define START_ROWS                                                                                 \
    OPT_LIST("net", struct run_prepared_flags, net, .bare = "default",                             \
             .help = "configure the pod's networking. Optionally, pass a list of user-configured " \
                     "networks to load and set arguments to pass to each network, respectively. "  \
                     "Syntax: --net[=n[:args], ...]"),                                             \
        OPT_LIST("dns", struct run_prepared_flags, dns,                                            \
                 .help = "name servers to write in /etc/resolv.conf. Pass 'host' to use host's "   \
                         "resolv.conf. Pass 'none' to ignore CNI DNS config"),                     \
        OPT_LIST("dns-search", struct run_prepared_flags, dns_search,                              \
                 .help = "DNS search domains to write in /etc/resolv.conf"),                       \
        OPT_LIST("dns-opt", struct run_prepared_flags, dns_opt,                                    \
                 .help = "DNS options to write in /etc/resolv.conf"),                              \
        OPT_STR("dns-domain", struct run_prepared_flags, dns_domain,                               \
                .help = "DNS domain to write in /etc/resolv.conf"),                                \
        OPT_LIST("hosts-entry", struct run_prepared_flags, hosts_entries,                          \
                 .help = "Entries to add to the pod-wide /etc/hosts. Pass 'host' to use the "      \
                         "host's /etc/hosts"),                                                     \
        OPT_STR("hostname", struct run_prepared_flags, hostname,                                   \
                .help = "pod's hostname. If empty, it will be \"rkt-$PODUUID\""),                  \
        OPT_ENUM("ipc", struct run_prepared_flags, ipc, .choices = ipc_choices, .def = "auto",     \
                 .help = "whether to stay in the host IPC namespace: auto, private or parent"),    \
        OPT_BOOL("mds-register", struct run_prepared_flags, mds_register,                          \
                 .help = "register pod with metadata service. needs network connectivity to the "  \
                         "host (--net=(default|default-restricted|host)"),                         \
        BEST_EFFORT_ROW
#define RUN_PREPARED_ROWS                                                                          \
    START_ROWS,                                                                                    \
        OPT_BOOL("interactive", struct run_prepared_flags, interactive,                            \
                 .help = "run pod interactively. If true, only one image may be supplied.")

/* admit_start in `rkt-full`. It is NULL in the static `rkt`, which cannot load the TPM's library,
 * and hands the command over if the log or a trust policy is on. */
extern int (*run_prepared_admit)(const struct rkt *r, const struct pod *p, const char *app,
                                 struct err *e);

extern const char *const ipc_choices[];
extern const struct opt run_prepared_opts[];
int run_prepared_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e);

/* What can be wrong with the flags by themselves: `run` asks before it fetches and prepares. */
int run_prepared_check(const struct run_prepared_flags *f, struct err *e);
/* Runs the pod of that UUID in place of this program; returns only a failure or CLI_HAND_OVER.
 * `rkt run` ends so. */
int run_prepared(const struct rkt *r, const struct run_prepared_flags *f, const char *uuid,
                 struct err *e);

#endif
