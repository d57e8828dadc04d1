/*
 * ctl2: etcdctl for the v2 API, in the words and with the exit codes of upstream's 3.4.
 *
 * A command is a row of a table. Its function is called with the flags read, the arguments counted
 * and the endpoints known, and returns the process's exit code.
 */
#ifndef ETCDCTL_V2_CTL2_H
#define ETCDCTL_V2_CTL2_H

#include "base/opt.h"
#include "etcd-client/v2.h"

/* Whether a command's name begins with this word. */
bool ctl2_has(const char *word);
/* Whether the command line names a command that only v2 has. */
bool ctl2_is_meant(int argc, char **argv);
/* The whole program. chosen: by ETCDCTL_API=2, and not by the command's word alone. */
int ctl2_main(int argc, char **argv, bool chosen);

enum ctl2_exit {
    CTL2_OK = 0,
    CTL2_ERROR = 1, /* of the command line, and every failure of member, user, role and auth */
    CTL2_BAD_CONNECTION = 2,
    CTL2_NO_COMMAND = 3,
    CTL2_SERVER_ERROR = 4,
    CTL2_NOT_HEALTHY = 5,
};

struct ctl2_flags {
    /* Of all commands. */
    bool debug, no_sync, version, insecure_discovery;
    char *output, *endpoints, *endpoint, *peers, *discovery_srv, *discovery_srv_name;
    char *ca_file, *cert_file, *key_file, *username, *password;
    uint64_t timeout_ns, total_timeout_ns;
    /* Of those that have a row for them. */
    bool sort, quorum, recursive, slash, dir, in_order, forever, read, write, readwrite;
    int64_t ttl_s, index;
    char *previous, *path, **roles;
};

struct ctl2 {
    struct ctl2_flags flags;
    bool chosen;
    char **urls;        /* of the members, ending with NULL */
    size_t at;          /* the one that is asked first */
    struct arena arena; /* answers */
    /* Of the last failure. */
    struct buf why;
    struct buf tries; /* a line for each member; empty when it was not that all of them failed */
    bool unreachable; /* none of them could be connected to, or the time was up */
    const char *hint; /* what to do about it, or NULL */
};

enum ctl2_needs {
    CTL2_MEMBERS,   /* those that the endpoints name, unless --no-sync */
    CTL2_ENDPOINTS, /* as they are given */
    CTL2_NOTHING,
};
#define CTL2_ANY INT32_MAX
struct ctl2_command {
    const char *name; /* "member add" */
    const char *args; /* "<name> <peerURL>" */
    const char *summary;
    int (*run)(struct ctl2 *c, int argc, char **argv);
    const struct opt *rows; /* its own flags; NULL: none */
    int args_min, args_max;
    const char *complaint; /* the line that other counts get */
    enum ctl2_needs needs;
};
/* Each ends with name NULL. */
extern const struct ctl2_command ctl2_keys[], ctl2_members[], ctl2_auth[];
/* The command after this one; NULL begins, and ends. */
const struct ctl2_command *ctl2_next(const struct ctl2_command *at);

void ctl2_help_command(const struct ctl2_command *command);
/* Of those that begin with this word; NULL: of all. */
void ctl2_help_group(const char *group);

#endif
