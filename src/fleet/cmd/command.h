/*
 * command: the commands of stead-fleet, which `stead` passes on to it.
 */
#ifndef FLEET_COMMAND_H
#define FLEET_COMMAND_H

#include "base/opt.h"
#include "fleet/fleet.h"

struct command {
    const char *name;      /* One word, or two for a subcommand. */
    const char *arguments; /* For the usage line, or NULL. */
    const char *help;      /* Paragraphs for help_printf. */
    const struct opt *options;
    size_t options_size;
    int n_arguments; /* With -1, the function `run` checks the number of arguments. */
    /* options is the struct that the table has filled. Returns an exit status, or a failure. */
    int (*run)(struct fleet *f, const void *options, char **args, struct err *e);
    /* If set, this runs instead of `run` for a user who is logged in. It needs neither root nor the
     * lock. */
    int (*run_remote)(struct fleet *f, const void *options, char **args, struct err *e);
    int failure_status; /* If set, the exit status of every failure, also of a usage error. */
    /* The command changes the machine or the fleet, so only one such command runs at a time. */
    bool exclusive;
    /* Some uses of the command need neither root nor systemd, so it checks for them itself. */
    bool anywhere;
    /* If set, this other program runs the command. It gets the arguments from the last word of the
     * command's name on. */
    const char *program;
};

#define COMMAND_OPTIONS(table, type) .options = (table), .options_size = sizeof(type)
#define OPT_DRY_RUN(type)                                                                          \
    OPT_BOOL("dry-run", type, dry_run, .help = "say what would change, and change nothing")
#define OPT_RELEASE(type)                                                                          \
    OPT_STR("release", type, release, .arg = "NAME",                                               \
            .help = "the name that the release must have (default: the last part of a URL)")
#define OPT_TRIAL_TIME(type)                                                                       \
    OPT_DURATION("trial-time", type, trial_ns, .def = "10m", .min = NS_PER_S,                      \
                 .max = TRIAL_MAX_S * NS_PER_S,                                                    \
                 .help = "how long a machine has to become healthy before it falls back")

extern const struct command command_agent;
extern const struct command command_backup;
extern const struct command command_config;
extern const struct command command_config_apply;
extern const struct command command_config_get;
extern const struct command command_config_list;
extern const struct command command_config_load;
extern const struct command command_config_set;
extern const struct command command_config_trial;
extern const struct command command_config_unset;
extern const struct command command_doctor;
extern const struct command command_firewall;
extern const struct command command_firewall_serve;
extern const struct command command_guard;
extern const struct command command_init;
extern const struct command command_join;
extern const struct command command_join_ssh;
extern const struct command command_kubernetes;
extern const struct command command_kubernetes_addons;
extern const struct command command_kubernetes_database;
extern const struct command command_kubernetes_drain;
extern const struct command command_kubernetes_enable;
extern const struct command command_kubernetes_node;
extern const struct command command_kubernetes_upgrade;
extern const struct command command_leave;
extern const struct command command_probe_pod;
extern const struct command command_move;
extern const struct command command_permit_reboot;
extern const struct command command_login;
extern const struct command command_logout;
extern const struct command command_logs;
extern const struct command command_ready;
extern const struct command command_remove;
extern const struct command command_repair;
extern const struct command command_rotate_ca;
extern const struct command command_status;
extern const struct command command_restore;
extern const struct command command_token;
extern const struct command command_trust;
extern const struct command command_trust_admit;
extern const struct command command_trust_acknowledge;
extern const struct command command_trust_allow;
extern const struct command command_trust_apply;
extern const struct command command_trust_audit;
extern const struct command command_trust_check;
extern const struct command command_trust_collect;
extern const struct command command_trust_learn;
extern const struct command command_trust_machines;
extern const struct command command_trust_recovery_key;
extern const struct command command_trust_sign;
extern const struct command command_unseal;
extern const struct command command_update;
extern const struct command command_update_build;
extern const struct command command_update_daemon;
extern const struct command command_update_disk;
extern const struct command command_update_expect;
extern const struct command command_update_install;
extern const struct command command_update_keep;
extern const struct command command_update_sign;
extern const struct command command_update_start;
extern const struct command command_update_status;
extern const struct command command_update_stop;
extern const struct command command_update_token;
extern const struct command command_update_unlock;
extern const struct command command_update_verify;
extern const struct command command_upgrade;
extern const struct command command_webhook;

#endif
