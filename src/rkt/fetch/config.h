/*
 * config: the folders of settings, as upstream's documentation defines them.
 *
 * Below each of /usr/lib/rkt, /etc/rkt and the user's folder lie auth.d, log.d, paths.d and
 * stage1.d with files *.json. A later folder wins over an earlier one by domain, registry or
 * member; saying the same twice in one folder is an error. Every error names the file.
 *
 * Links libc and our JSON only, so that the small `rkt` can ask it where the data lies.
 */
#ifndef RKT_FETCH_CONFIG_H
#define RKT_FETCH_CONFIG_H

#include "rkt/conf.h"
#include "wire/json/json.h"

#define CONFIG_FILE_MAX  (1 << 20) /* bytes; upstream's examples have some 200 */
#define CONFIG_FILES_MAX 1000      /* in one folder */

enum config_part {
    CONFIG_AUTH = 1,
    CONFIG_PATHS = 2,
    CONFIG_STAGE1 = 4,
    CONFIG_LOG = 8,
    CONFIG_ALL = 15
};

/* Whether starts go into the log of what ran, and whether an app starts if that fails. */
enum runlog_mode { RUNLOG_OFF, RUNLOG_TRY, RUNLOG_REQUIRE };

enum auth_type { AUTH_BASIC, AUTH_OAUTH, AUTH_AWS };
struct auth {
    const char *host; /* a domain, or a registry */
    enum auth_type type;
    const char *user, *password; /* aws: the key's id and the secret */
    const char *token;           /* oauth */
    const char *region;          /* aws */
    unsigned origin;             /* which folder said so */
};
struct auths {
    struct auth *v;
    size_t n;
};

struct config_value {
    const char *text; /* NULL: nobody said */
    unsigned origin;
};
struct config {
    struct arena arena; /* all below lies in it */
    struct auths domains, registries;
    struct config_value data, stage1_images;
    struct config_value stage1_name, stage1_version, stage1_location;
    struct config_value log_mode_name, log_timeout;
    struct config_value log_file, log_tpm; /* These and the next two have defaults. */
    enum runlog_mode log_mode;
    unsigned log_timeout_ms;
};

/* Reads the parts (of enum config_part) of r's three folders; those that are not there are good. 0,
 * or ERR_CONFIG or a negated errno with the file's name. ret is good for config_free either way. */
int config_load(const struct rkt *r, unsigned parts, struct config *ret, struct err *e);
void config_free(struct config *c); /* leaves no password in memory */
#define cleanup_config __attribute__((cleanup(config_free)))

/* What is configured for a host ("example.com:5000"), or NULL. */
const struct auth *auth_find(const struct auths *list, const char *host);

/* The value of the header Authorization, a new string that holds a secret; NULL for AUTH_AWS, which
 * signs each request instead. */
char *auth_header(const struct auth *auth);

/* As `rkt config` shows it: {"stage0": [...]}, an entry a domain. */
struct json *config_json(struct arena *a, const struct config *c);

/* Sets r->dir, when it is NULL, from the configuration, or to /var/lib/rkt. */
int config_fill_paths(struct rkt *r, struct err *e);

#endif
