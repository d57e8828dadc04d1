/*
 * vault: requests to Vault for programs that make files of its secrets, with a token that they get
 * for themselves, and anew when it has run out.
 */
#ifndef VAULT_CLIENT_H
#define VAULT_CLIENT_H

#include "vault-client/vault_path.h"
#include "vault-client/vault_response.h"

/* Texts may be NULL or "" where nothing is set. Borrowed as long as the vault is open. */
struct vault_conf {
    const char *address;
    const char *name_space, *user_agent;
    const char *ca_cert, *ca_path, *ca_bytes, *client_cert, *client_key, *server_name;
    bool insecure;
    unsigned timeout_ms; /* Of each request. 0 stands for 30 s. */
    /* How to log in: token, app-role, userpass, github, kubernetes, jwt, cert, ldap, app-id,
     * aws; at mount if set. */
    const char *type, *mount;
    const char *token, *username, *password, *role_id, *secret_id, *app_id, *user_id;
    const char *jwt; /* of jwt; of kubernetes in place of the pod's own */
    /* Each may be NULL. */
    const struct aws_login *aws;            /* It is declared in aws/login.h. */
    void (*on_wait)(void *ctx, bool begin); /* around each request */
    bool (*gives_up)(void *ctx);            /* once it says so, requests fail within a second */
    void *ctx;
};

struct vault;
/* Logs in, renews that token before a request once a third of its time has passed, and logs in
 * again when it has ended. Asks three times before it gives up. 0, ERR_CONFIG, or what kept it from
 * that. */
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

struct vault_request {
    const char *method; /* "GET", "LIST", "PUT" */
    const char *path;   /* without /v1/, and not escaped */
    /* Each of the others may be NULL. */
    const char *query; /* as it stands in a URL, without the '?' */
    const struct json *body;
    const char *header; /* one more line; one with a token takes the place of ours */
    /* Set where the path or the body may be made of a secret. Errors call the request so, and quote
     * nothing that could repeat a part of it. */
    const char *label;
};
/* *ret is the response as it came, or NULL when it has no body. 0, a code of vault_response_check,
 * or ERR_UNAVAILABLE when no response came. */
int vault_send(struct vault *v, struct arena *a, const struct vault_request *rq, struct json **ret,
               struct err *e);
/* The same, of a request without query, header and label. */
int vault_ask(struct vault *v, struct arena *a, const char *method, const char *path,
              const struct json *body, struct json **ret, struct err *e);
/* The same, of a PUT with a header. */
#define VAULT_TOKEN_HEADER "X-Vault-Token: "
int vault_ask_with(struct vault *v, struct arena *a, const char *header, const char *path,
                   const struct json *body, struct json **ret, struct err *e);

/* The names in a folder, as an array; NULL where Vault says that it is empty. The label is as in a
 * request. 0, or as vault_send. */
int vault_list(struct vault *v, struct arena *a, const char *path, const char *label,
               struct json **ret, struct err *e);

/* The mount of a clean path. It stays unknown where the question is refused; Vault then refuses a
 * path that does not fit the mount's version. The label is as in a request. 0 or ERR_UNAVAILABLE.
 */
int vault_find_mount(struct vault *v, struct arena *a, const char *path, const char *label,
                     struct vault_mount *ret, struct err *e);

/* Logs in again unless Vault confirms the token of vault_open's login. If that fails, the old token
 * stays, and the next request reports what is wrong. */
void vault_check_login(struct vault *v);
/* Whether Vault confirms that the token is valid. path: one that it has some right to. */
bool vault_token_is_valid(struct vault *v, struct arena *a, const char *path);

#endif
