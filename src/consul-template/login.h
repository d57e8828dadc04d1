/*
 * login: the life of the token that secrets are asked with. It is given, stands in a file, or comes
 * from a login. It is renewed while that can be done, and replaced before it ends. A Vault that is
 * away ends nothing: the same token is tried again.
 */
#ifndef CONSUL_TEMPLATE_LOGIN_H
#define CONSUL_TEMPLATE_LOGIN_H

#include "consul-template/asker.h"
#include "consul-template/conf.h"
#include "vault-client/vault.h"

/* What is known after each attempt to log in and each renewal. It is valid during the call. */
struct login_status {
    struct slice token;           /* It is empty before the first login. */
    struct slice accessor, path;  /* Of the token, and where it was made. Empty if not known. */
    uint64_t end_ns;              /* When the token expires (monotonic), or UINT64_MAX. */
    uint64_t successes, failures; /* Of all attempts to log in. */
};
typedef void login_observer(void *ctx, const struct login_status *status);

struct login;
/* Asks nothing yet. An agent's logs in at its first tick, another when it is first needed.
 * login_get, login_doubt and login_tick are for the asker's thread.
 *
 * before is NULL or a suspended login, which this call takes over. Its token stays in use if the
 * settings for the login are the same, since a secret id or a wrapping token may work only once. */
struct login *login_new(const struct conf *c, struct asker *asker, struct login *before);
/* Lets go of the configuration and the asker, which must have ended. Only login_new and login_free
 * may follow. */
void login_suspend(struct login *l);
void login_free(struct login *l);

/* Before the first tick: the token of an earlier agent, which is copied and may be empty. It takes
 * the place of the first login if Vault confirms it. */
void login_inherit(struct login *l, struct slice token);
/* The token in use, or before the first login the inherited one. It may be empty. */
struct slice login_token(const struct login *l);
/* Whether that is the inherited token, whose leases are then still good. */
bool login_is_inherited(const struct login *l);
/* The settings that decide whose token it is, as bytes. They may hold secrets. */
struct slice login_settings(const struct login *l);

/* Vault with a token, good as long as l. 0, or why there is no token. */
int login_get(struct login *l, struct vault **ret, struct err *e);
/* Vault has refused something: finds out whether the token has ended. */
void login_doubt(struct login *l);
/* The same from the main thread, without a request: a later tick finds it out. */
void login_doubt_later(struct login *l);
/* fn is called on the asker's thread, before the sinks get a new token. It must not wait. */
void login_observe(struct login *l, login_observer *fn, void *ctx);
/* Does what is due, and tells whether anything was. Failures are logged and tried again. */
bool login_tick(struct login *l);
/* When something is due next (monotonic); UINT64_MAX: never. */
uint64_t login_next_ns(const struct login *l);

/* How many tokens it has had. Leases end with the token that they were taken with. */
uint64_t login_count(const struct login *l);
/* Whether there is a token, and all sinks have it. */
bool login_is_settled(const struct login *l);
/* 0, or why the last login has failed. */
int login_failure(const struct login *l, struct err *e);
/* 0, or why a sink could not be written, unless that is only because Vault is away. */
int login_sink_failure(const struct login *l, struct err *e);

#endif
