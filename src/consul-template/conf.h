/*
 * conf: what consul-template is told: flags, then files in HCL or JSON, then the environment.
 */
#ifndef CONSUL_TEMPLATE_CONF_H
#define CONSUL_TEMPLATE_CONF_H

#include <sys/types.h>

#include "base/arena.h"
#include "base/client_env.h"
#include "base/err.h"
#include "base/opt.h"
#include "consul-template/proxy/conf.h"
#include "wire/json/json.h"

/* Exit codes of upstream. */
enum {
    EXIT_INTERRUPTED = 12,
    EXIT_FLAGS = 13,
    EXIT_RUNNER = 14,
    EXIT_CONFIG = 15,
};

#define CONF_BYTES_MAX (16u << 20) /* of one file */

/* After a change: until nothing has changed for min, or max is over. min 0: no waiting. */
struct wait {
    uint64_t min_ns, max_ns;
};

/* Which variables a command gets. Each list ends with NULL, or is NULL. */
struct environment {
    bool pristine;        /* It inherits nothing. */
    char **custom;        /* These are added, as NAME=VALUE. */
    char **allow, **deny; /* Patterns of the names that it inherits, and does not. */
};

/* A file that gets the token. */
struct sink {
    const struct sink *next;
    const char *path;
    int64_t mode;
    int64_t uid, gid; /* -1: ours */
    uint64_t wrap_ns; /* 0: the token itself */
};

/* One file to be made. Strings lie in the conf's arena. */
struct item {
    struct slice contents;  /* p is NULL if there is a source instead */
    struct environment env; /* of the command */
    const char *source, *dest, *command, *left, *right, *user, *group;
    const char *label;   /* what the log calls a dest that may be made of a secret, or NULL */
    uint64_t timeout_ns; /* of the command */
    int64_t mode;        /* -1: that of the file that is there, or 0644 */
    int64_t uid, gid;    /* -1: whose it is */
    bool make_dirs, backup, error_on_missing_key;
    bool is_variable;    /* dest names a variable of the child's environment, and no file */
    int fatal;           /* whether its failure ends the program; -1: as for all */
    struct wait wait;    /* its own */
    char **denied;       /* patterns of functions, ending with NULL; or NULL */
    const char *sandbox; /* the folder that `file` may read in, or NULL */
};

struct conf {
    char **configs, **templates;
    bool once, dry, version, help, parse_only;
    bool template_fatal, lookup_fatal, login_fatal;
    struct {
        char *file; /* "": none */
        uint64_t rotate_bytes, rotate_ns;
        int64_t old_files;
        bool syslog, json;
        char *facility, *name;
        char *format_flag; /* The agent's -log-format, or NULL. */
    } log;
    char *left, *right, *wait, *log_level, *pid_file, *kill_signal, *reload_signal;
    char *exec, *exec_kill_signal, *exec_reload_signal;
    uint64_t exec_splay_ns, exec_kill_timeout_ns, exec_timeout_ns;
    bool exec_enabled;
    bool exec_is_list; /* The command was given as a list of words. */
    struct environment env;
    char *vault_addr, *vault_namespace, *vault_token, *token_file, *vault_threshold;
    char *ca_cert, *ca_path, *ca_bytes, *user_agent, *cert, *key, *server_name;
    char *auth_method, *auth_mount, *role_id, *secret_id, *username, *password;
    char *role_id_file, *secret_id_file, *wrapping_path, *jwt, *jwt_file, *password_file;
    char *aws_region, *aws_server_id, *aws_key_id, *aws_secret, *aws_token;
    bool remove_secret_id, remove_jwt, remove_password, remove_follows_symlinks;
    bool reauth; /* New content in jwt_file or password_file leads to a new login. */
    bool vault_verify, vault_renew, vault_unwrap, vault_retry;
    uint64_t vault_attempts, vault_backoff_ns, vault_max_backoff_ns, vault_lease_ns;
    unsigned vault_timeout_ms;
    /* What the machine's client settings add. It is kept apart, so that commands do not get it as
     * variables and show the certificate to another server. */
    struct client_env vault_added;
    char **etcd_endpoints;
    char *etcd_user, *etcd_cacert, *etcd_cert, *etcd_key;

    bool agent;           /* It is `vault agent` or `vault proxy`, and takes SIGTERM for itself. */
    bool auto_auth;       /* It logs in unasked, and renders nothing before. */
    bool non_interactive; /* A flag of every vault command. The agent never prompts anyway. */
    bool child_stays;     /* whatever changes */
    const struct sink *sinks;
    struct proxy_conf proxy;
    struct wait wait_all;
    struct arena arena;
    struct item *items;
    size_t nitems;
};

extern const struct opt conf_rows[];

/* All defaults; conf_free. */
void conf_init(struct conf *c, struct opt_set *set);
/* conf_init, and all that consul-template is told. 0; ERR_USAGE: the command line is wrong;
 * ERR_CONFIG: a file. */
int conf_read(struct conf *c, struct opt_set *set, int argc, char **argv, struct err *e);
typedef int conf_take_fn(struct conf *c, struct opt_set *set, struct slice text, struct err *e);
/* Gives take the file, or all files in and below the folder by their names. 0, or negative with the
 * path. */
int conf_read_path(struct conf *c, struct opt_set *set, const char *path, conf_take_fn *take,
                   struct err *e);
/* Takes the environment and checks the whole. 0, ERR_USAGE, ERR_CONFIG. */
int conf_finish(struct conf *c, struct opt_set *set, struct err *e);
/* Settings as a file has them. 0, or negative with the line. */
int conf_take(struct conf *c, struct opt_set *set, struct slice text, struct err *e);
void conf_free(struct conf *c, struct opt_set *set);
/* The address of Vault, which is valid as long as c. */
const char *conf_vault_address(const struct conf *c);
/* The longest pause before Vault is asked again, after so many failures before this one. */
uint64_t conf_pause_ns(const struct conf *c, unsigned failures);
/* "SIGHUP" or "HUP": its number, 0 of "" and "SIGNULL", or -EINVAL. */
int conf_signal(const char *name);

#endif
