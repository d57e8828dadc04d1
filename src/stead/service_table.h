/*
 * service_table: what `stead up` can bring up, a row each: the program, its command line, where it
 * serves, and what to tell about it.
 */
#ifndef STEAD_SERVICE_TABLE_H
#define STEAD_SERVICE_TABLE_H

#include "base/err.h"

#define SERVICE_ARGS_MAX 24 /* words of one service's command line */
#define SERVICES         2  /* rows */
#define MEMBERS_MAX      9  /* of etcd on one machine: to try a cluster out, not to be safer */

struct up_conf {
    char *dir;
    char *client_url, *peer_url;
    char *vault_addr; /* NULL: what vault.hcl says, else the default */
    char **services;  /* NULL: all */
    int log_level;    /* index into service_log_levels */
    uint64_t members; /* of etcd */
    /* Of each member, made from the URLs: */
    char *name, *cluster;
};

extern const char *const service_log_levels[];

struct service_row {
    const char *program;
    void (*command)(const struct up_conf *c, const char *data_dir,
                    const char *args[SERVICE_ARGS_MAX]);
    /* Where it will serve; owned by the caller. Its data directory may not be there yet. */
    int (*url)(const struct up_conf *c, const char *data_dir, char **ret, struct err *e);
    const char *move; /* how to have it serve elsewhere */
    const char *what, *try_this;
    /* Before the first start, once the data directory is there; may be NULL. */
    int (*prepare)(const struct up_conf *c, const char *data_dir, struct err *e);
    bool runs_in_data_dir; /* Its command line names files relative to that directory. */
};

extern const struct service_row service_table[SERVICES];

#endif
