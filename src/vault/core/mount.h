/*
 * mount: which engine serves which path. The table is one JSON value in the store, decoded by memo.
 */
#ifndef VAULT_CORE_MOUNT_H
#define VAULT_CORE_MOUNT_H

#include "vault/core/engine.h"

#define MOUNT_PATH_MAX 200
#define SYSTEM_TTL_S   2764800 /* 768 h: the default and the maximum lease, unless configured */

struct mount {
    struct slice path;     /* "secret/", "auth/userpass/": with its last '/' */
    struct slice type;     /* as asked for: "kv" */
    struct slice uuid;     /* storage lies below "logical/UUID/" or "auth/UUID/" */
    struct slice accessor; /* "kv_1a2b3c4d" */
    struct slice description;
    const struct engine *engine;
    bool auth, local, seal_wrap, external_entropy;
    bool tainted;                     /* being unmounted */
    int64_t default_ttl_s, max_ttl_s; /* 0: the system's */
    const struct json *config;        /* tune: everything as stored, or NULL */
    const struct json *options;       /* object, or NULL */
    struct slice storage;             /* "logical/UUID/" */
};

struct mounts; /* immutable; one decoded table of both secret engines and auth methods */

/* The tables as of the request's transaction; alive until the request ends. */
int mounts_get(const struct view *root, const struct mounts **ret);
/* The mount whose path is the longest prefix of path, or NULL. */
const struct mount *mounts_find(const struct mounts *m, struct slice path);
/* By exact path ("secret/", "auth/token/"), or accessor. NULL when there is none. */
const struct mount *mounts_at(const struct mounts *m, struct slice path);
const struct mount *mounts_by_accessor(const struct mounts *m, struct slice accessor);
size_t mounts_count(const struct mounts *m);
const struct mount *mounts_nth(const struct mounts *m, size_t i); /* by path */
/* Effective lease times in seconds, system defaults filled in. */
int64_t mount_default_ttl(const struct request *rq, const struct mount *m);
int64_t mount_max_ttl(const struct request *rq, const struct mount *m);

/* The table as stored, {path: record}, to be changed and saved in this request's transaction. */
int mounts_table(struct request *rq, struct json **ret);
int mounts_save(struct request *rq, const struct json *table);
/* A new record with uuid and accessor; the caller adds config, options, local. */
struct json *mount_record(struct request *rq, struct slice type, bool auth,
                          struct slice description);
/* sys/, cubbyhole/, identity/ and auth/token/, unless there are mounts already: at init. */
int vault_first_mounts(struct request *rq);

#endif
