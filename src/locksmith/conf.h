/*
 * conf: the settings of locksmithctl and locksmithd: flags, and for each that is not given a
 * variable of the environment (LOCKSMITHCTL_GROUP, LOCKSMITHD_GROUP).
 */
#ifndef LOCKSMITH_CONF_H
#define LOCKSMITH_CONF_H

#include "base/opt.h"
#include "etcd-client/client.h"

enum { API_V3, API_V2 };

struct conf {
    int api;
    char **endpoints;
    char *key_file, *cert_file, *ca_file;
    char *username, *password;
    char *group;
    uint64_t ttl_ns;
    bool debug, version;
    /* of the daemon */
    char *window_start, *window_length;
    char *sentinel, *sentinel_command;
    uint64_t sentinel_ns;
    char *check_command, *before_command, *after_command, *reboot_command;
    char *permit_command;
    bool stay_when_off;
    uint64_t login_delay_ns, retry_ns;
    char *state_file, *utmp;
    char *fleet_url;
};
extern const struct opt ctl_rows[], daemon_rows[];

/* Whether any setting of etcd differs from its default. */
bool conf_names_store(const struct conf *c);
/* Adds the machine's client settings, which are for locksmithctl alone. 0 or ERR_CONFIG. */
int conf_add_client_settings(struct conf *c, struct err *e);
/* How to reach the store. Views into c, and into endpoints where c has none. */
struct client_conf conf_client(const struct conf *c);

#endif
