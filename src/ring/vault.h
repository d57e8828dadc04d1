/*
 * vault: requests to Vault for programs that make files of its secrets, with a token that they get
 * for themselves, and anew when it has run out.
 */
#ifndef RING_VAULT_H
#define RING_VAULT_H

#include "wire/json.h"

/* Texts may be NULL or "" where nothing is set. Borrowed as long as the vault is open. */
struct vault_conf {
    const char *address;
    const char *name_space, *user_agent;
    const char *ca_cert, *ca_path, *ca_bytes, *client_cert, *client_key, *server_name;
    bool insecure;
    /* How to log in: token, app-role, userpass, github, kubernetes, jwt, cert, app-id; at mount if
     * set.
     */
    const char *type, *mount;
    const char *token, *username, *password, *role_id, *secret_id, *app_id, *user_id;
    const char *jwt; /* of jwt; of kubernetes in place of the pod's own */
    /* Each may be NULL. */
    void (*on_wait)(void *ctx, bool begin); /* around each request */
    bool (*gives_up)(void *ctx);            /* once it says so, requests fail within a second */
    void *ctx;
};

struct vault;
/* Logs in, and does so again when a token is refused. Asks three times before it gives up. 0,
 * ERR_CONFIG, or what kept it from that. */
int vault_open(const struct vault_conf *c, struct vault **ret, struct err *e);
/* For who looks after the token and after failures without help: has no token yet, and asks
 * everything once. 0 or ERR_USAGE (the address). */
int vault_new(const struct vault_conf *c, struct vault **ret, struct err *e);
void vault_close(struct vault *v);
/* 0 if one can log in that way, else ERR_CONFIG. */
int vault_check_method(const char *type, struct err *e);
/* Logs in as c says, which is not kept. *ret_lease_s: how long the token lives; 0: for ever, or not
 * known. After a failure (as vault_ask's) the old token stays. */
int vault_log_in(struct vault *v, const struct vault_conf *c, int64_t *ret_lease_s, struct err *e);
/* The token, until the next one; empty: none. */
struct slice vault_token(const struct vault *v);
/* Another token from now on; copied. */
void vault_set_token(struct vault *v, struct slice token);

/* One request; path without /v1/. *ret is the answer as it came, or NULL when it has no body. 0;
 * with the server's own words ERR_UNAVAILABLE, ERR_NOT_TRUSTED (403), ERR_NOT_FOUND (404),
 * ERR_CONFIG. */
int vault_ask(struct vault *v, struct arena *a, const char *method, const char *path,
              const struct json *body, struct json **ret, struct err *e);
/* The same, a PUT with one more line in the head. One with a token takes the place of ours. */
#define VAULT_TOKEN_HEADER "X-Vault-Token: "
int vault_ask_with(struct vault *v, struct arena *a, const char *header, const char *path,
                   const struct json *body, struct json **ret, struct err *e);
/* As vault_ask, of an answer's data alone; *ret NULL when there is nothing. */
int vault_get(struct vault *v, struct arena *a, const char *method, const char *path,
              struct json **ret, struct err *e);

/* Where a mount keeps what, as its version has it. */
struct vault_mount {
    struct slice path; /* "secret/" */
    bool versioned;
};
/* Of a path. Who may not ask is told of a mount without versions, as all were once. 0,
 * ERR_UNAVAILABLE, ERR_LIMIT. */
int vault_find_mount(struct vault *v, struct arena *a, struct slice path, struct vault_mount *ret,
                     struct err *e);
/* "secret/app" of a mount that keeps versions is read at "secret/data/app"; what: "data" or
 * "metadata". In the arena. */
const char *vault_path(struct arena *a, const struct vault_mount *m, const char *what,
                       struct slice path);

#endif
