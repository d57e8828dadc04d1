/*
 * conf_internal: what the files of conf share.
 */
#ifndef VAULT_SERVER_CONF_INTERNAL_H
#define VAULT_SERVER_CONF_INTERNAL_H

#include "vault/server/conf.h"

enum conf_value {
    V_STR,
    V_BOOL,
    V_SECONDS,
    V_TIMEOUT, /* In nanoseconds. A negative one is read as 0. */
    V_SIZE,
    V_SKIP, /* read elsewhere, or of no interest */
    V_WARN, /* upstream's, without effect here, and it neither guards nor limits */
};

struct conf_key {
    const char *name;
    enum conf_value value;
    size_t offset; /* in the target */
};

/* "FILE: line 3: KEY: expected ...": ERR_CONFIG. */
int conf_bad(struct err *e, const char *file, const struct json *v, const char *expected);
/* A warning with the place of v. */
void conf_warn(struct server_conf *c, const char *file, const struct json *v, const char *what);
/* A warning that becomes an error for new storage (server_conf.unserved). */
void conf_unserved(struct server_conf *c, struct json *said);
/* The members of obj into target, as keys (a NULL name at the end) say; unknown ones are warned of.
 */
int conf_take_keys(struct server_conf *c, const char *file, const struct conf_key *keys,
                   const struct json *obj, void *target, struct err *e);

/* Replaces *text, which may be NULL, by its result if it is a template such as
 * "{{ GetPrivateIP }}:8200". Returns 0, or fails unless that gives exactly one address: an empty
 * host would mean all of them. The result lies in the arena of c. */
int conf_expand_address(struct server_conf *c, const char **text, struct err *e);
/* conf_listener.c: one listener more. kind: its type and settings. */
int conf_take_listener(struct server_conf *c, const char *file, const struct json *kind,
                       struct err *e);

/* conf_storage.c: one storage block; the variables of the environment; the checks after all files;
 * and those of the addresses that other nodes are told, once their templates are expanded. */
int conf_take_storage(struct server_conf *c, const char *file, const struct json *kind,
                      struct err *e);
int conf_storage_environment(struct server_conf *c, struct err *e);
int conf_storage_check(struct server_conf *c, struct err *e);
int conf_check_advertised(struct server_conf *c, struct err *e);

/* conf_raft.c: the keys of storage "raft" beside its path; and the checks of those and of
 * cluster_addr, once its template is expanded. */
int conf_take_raft(struct server_conf *c, const char *file, const struct json *kind, struct err *e);
int conf_check_cluster(struct server_conf *c, struct err *e);

/* conf_registration.c: one service_registration block, with the variables that override it. */
int conf_take_registration(struct server_conf *c, const char *file, const struct json *kind,
                           struct err *e);

/* conf_seal.c: one seal block; the variables of the environment, after all files; and the blocks'
 * types for sys/config/state/sanitized. */
int conf_take_seal(struct server_conf *c, const char *file, const struct json *kind, struct err *e);
int conf_seal_environment(struct server_conf *c, struct err *e);
void conf_seal_sanitize(struct server_conf *c);

/* conf_tpm.c: an enabled block seal "tpm", and its checks once the storage is known. */
int conf_take_tpm(struct server_conf *c, const char *file, const struct json *kind, struct err *e);
int conf_tpm_check(struct server_conf *c, struct err *e);

#endif
