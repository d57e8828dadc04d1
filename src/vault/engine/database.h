/*
 * database: users of a PostgreSQL or MySQL server that come with a lease and go with it.
 *
 * Stored below the mount: config/NAME (connection, its password too: never shown), role/NAME,
 * static-role/NAME, wal/USER (a user about to be made: should the server die or lose the lead
 * before the lease is stored, the periodic work drops it).
 *
 * postgresql (the mount of 2016) is the same with one connection and older words.
 */
#ifndef VAULT_ENGINE_DATABASE_H
#define VAULT_ENGINE_DATABASE_H

#include "vault/core/engine.h"
#include "vault/engine/db_driver.h"
#include "vault/engine/db_lock.h"
#include "vault/engine/db_statements.h"

extern const struct engine database_engine, postgresql_engine;

#define DB_WAL_PATIENCE_S                                                                          \
    600 /* a request that makes a user has ended by then, one way or the other */

/* database_config.c: returns 0, -ENOENT, or an error of the store. */
int db_config(struct request *rq, struct slice name, const struct json **ret);
/* Whether a role of that name is allowed to use it. */
bool db_may_use(const struct json *config, struct slice role);
/* What lies at key of the mount's view, read in a transaction of its own: whoever goes on to change
 * it in further ones must not conflict with them. 0, -ENOENT. */
int db_load(struct request *rq, struct slice key, struct json **ret);
/* The plugin of a config that db_config has returned. */
const struct db_plugin *db_config_plugin(const struct json *config);
/* Its server. The connection text is in the arena, and is a secret. */
struct db_server db_config_server(struct request *rq, const struct json *config);
/* As db_lock, for a password in the config's server. */
int db_config_lock(struct db_lock *lock, struct request *rq, struct slice key,
                   const struct json *config, struct err *e);
/* Tells the client what the server said, without the connection text. */
int db_failed(struct request *rq, const char *what, int r, const struct err *e);
extern const struct route db_config_routes[];
/* Only an import uses these: "config/NAME" without connecting. */
extern const struct route db_config_import_routes[];
/* Stores a password that the server may or may not have got yet beside the current one. key is
 * "config/NAME" or "static-role/NAME". Returns 0, -ENOENT, or an error of the store. */
int db_keep_next_password(struct request *rq, struct slice key, struct slice password);

/* database.c: in an engine's renew and revoke, the lease's role as it is now. Returns 0, -ENOENT if
 * it has been deleted, or an error of the store. */
int db_lease_role(struct request *rq, const struct json **ret);

/* database_user.c: users made and dropped. */
/* What a connection's config says of db_user.hashed. */
bool db_hashes_passwords(const struct json *config);
int db_user_make(struct request *rq, const struct db_user *u, const struct json *statements,
                 struct err *e);
/* statements NULL or empty: everything the user was granted is revoked, then the user dropped. */
int db_user_drop(struct request *rq, const struct db_user *u, const struct json *statements,
                 struct err *e);
int db_user_extend(struct request *rq, const struct db_user *u, const struct json *statements,
                   struct err *e);
int db_user_password(struct request *rq, const struct db_user *u, const struct json *statements,
                     struct err *e);
/* By the connection's password_policy. Without one that works, as earlier versions stored them, of
 * our own kind, and a warning tells. config NULL: none. */
struct slice db_new_password(struct request *rq, const struct json *config);
/* Remembers, in a commit of its own, that a user of that name is about to be made for what config
 * and role say; and drops it should this request come to nothing. A user that was there before is
 * refused (ERR_INTERNAL), so that nobody else's is dropped. */
int db_wal_begin(struct request *rq, const struct db_user *u, struct slice config,
                 const struct json *revocation, struct err *e);
int db_wal_end(struct request *rq, struct slice user);
/* Finds the server of a config. -ENOENT means that it is gone, and its users are beyond reach. */
typedef int db_server_of(struct request *rq, struct slice config, struct db_server *ret);
/* Drops users that were begun DB_WAL_PATIENCE_S ago and never got their lease; what fails stays for
 * the next time. ERR_NOT_LEADER ends the work. */
int db_wal_tick(struct request *rq, db_server_of *server_of);
/* The same of all there are, before the mount's storage goes. */
int db_wal_unmounted(struct request *rq, db_server_of *server_of);

/* database_static.c */
extern const struct route db_static_routes[];
/* Only an import uses these: "static-roles/NAME" without a first rotation. The body also has
 * password, and last_rotation_ns and next_rotation_ns since 1970. */
extern const struct route db_static_import_routes[];
/* Both rotate the roles that are due, and return ERR_NOT_LEADER if that ends the work. The second
 * is called more often, and leaves out the roles whose rotation has failed or cannot begin. */
int db_static_tick(struct request *rq);
int db_static_rotate_due(struct request *rq);

#endif
