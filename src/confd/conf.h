/*
 * conf: confd's settings: flags, then confd.toml over them, then the environment for what is still
 * unset. That the file beats the flags is what the program always did, though its pages said
 * otherwise.
 */
#ifndef CONFD_CONF_H
#define CONFD_CONF_H

#include "base/opt.h"
#include "base/slice.h"

struct conf {
    char *backend, **nodes;
    char *confdir, *config_file;
    int64_t interval_s;
    bool onetime, watch, noop, sync_only, keep_stage_file, version, diff;
    char *prefix, *log_level;
    char *scheme, *srv_domain, *srv_record;
    char *client_ca, *client_cert, *client_key;
    bool client_insecure, basic_auth;
    char *username, *password, *auth_token;
    char *auth_type, *app_id, *user_id, *role_id, *secret_id, *path; /* Vault */
    char *table, *separator;                                         /* stores that are not here */
    char **files, *filter;
    /* not of options */
    bool validate, help;
};
extern const struct opt conf_rows[];

/* Reads all of it. What has no effect is told as a warning. 0, ERR_USAGE: the command line is
 * wrong; else ERR_CONFIG or a negated errno. conf_free in either case. */
int conf_read(struct conf *c, struct opt_set *set, int argc, char **argv, struct err *e);
/* The text of a confd.toml, over what is set. 0, or negative with the place. */
int conf_take(struct opt_set *set, struct slice text, struct err *e);
void conf_free(struct opt_set *set);
/* The nodes, from DNS or the default of the backend where none are given. */
int conf_find_nodes(struct conf *c, struct err *e);

#endif
