/*
 * secrets: answers of Vault that templates have asked for. Each is kept until it can be had anew:
 * leases are renewed, what cannot be renewed is read again before it ends, and while Vault is away
 * the last answer stays. Only secrets_tick talks to Vault, in the asker's thread.
 */
#ifndef CONSUL_TEMPLATE_SECRETS_H
#define CONSUL_TEMPLATE_SECRETS_H

#include "consul-template/login.h"
#include "wire/json/json.h"

/* What is asked. Strings are copied. Two that have the same method, path, query and body, and are
 * both of a certificate or both not, share one request: so a key goes with its certificate. */
struct secret_ask {
    const char *method; /* "GET", "LIST", "PUT" */
    const char *path;   /* clean (vault_path.h); it may lack the endpoint of kv version 2 */
    const char *query;  /* NULL: none */
    const char *body;   /* of PUT: a JSON object, sorted by its keys; NULL: none */
    const char *label;  /* what the log calls it */
    bool redact;        /* the path or the body may be made of a secret */
    const char *keeper; /* the file that a certificate is asked for; NULL: no certificate */
};

struct secret {
    struct secret *next;
    char *method, *path, *query, *body, *label; /* as it was asked first */
    char *key;                                  /* what it is found by */
    bool redact;
    char **keepers; /* the files of a certificate, which is taken from them while it is good */
    size_t nkeepers;
    bool restored;     /* the answer comes from those files */
    bool has_key;      /* the answer holds a certificate and a private key */
    struct buf answer; /* Vault's, or the certificate and its key; empty: nothing yet */
    uint64_t version;  /* grows with each change */
    char *real_path;   /* with what its mount needs; NULL: not asked yet */
    bool versioned;    /* the mount keeps versions */
    bool renewable;    /* the lease or the token in the answer can be renewed */
    bool leased;       /* it ends with the token ... */
    uint64_t token;    /* ... of this login_count */
    int64_t lease_s;   /* what it was at first */
    uint64_t next_ns;  /* when to ask again */
    unsigned failures; /* since the last answer */
};

struct secrets;
/* The login is borrowed. */
struct secrets *secrets_new(const struct conf *c, struct asker *asker, struct login *login);
/* After the asker has ended. */
void secrets_free(struct secrets *s);
/* Whether a template uses the secret, which is known by the address of its version. */
typedef bool secret_is_used(void *ctx, const uint64_t *version);
/* Frees the others. False: one of them is being asked for, and has to stay until a later call. */
bool secrets_keep_only(struct secrets *s, secret_is_used *is_used, void *ctx);
/* The one that is asked so; a new one has no answer yet, unless its files keep it. */
const struct secret *secrets_get(struct secrets *s, const struct secret_ask *ask);
/* The same, but NULL where nobody has asked so before. */
const struct secret *secrets_find(struct secrets *s, const struct secret_ask *ask);
/* Whether there is one that has neither an answer nor a failure yet. */
bool secrets_want(const struct secrets *s);
/* Asks for all whose time has come. An asker_work, of a struct secrets. */
bool secrets_tick(void *secrets, uint64_t *ret_next_ns);
/* 0, or the failure of Vault that the settings want the program to end with. A secret that is no
 * longer used ends nothing: its path may have been made of what was missing then. */
int secrets_failure(const struct secrets *s, secret_is_used *is_used, void *ctx, struct err *e);

/* The renewable leases of login_token, for the next agent. The result points into s. */
struct json *secrets_export(const struct secrets *s, struct arena *a);
/* Copies an export. A template gets such a secret in place of a new one once Vault has renewed it.
 */
void secrets_import(struct secrets *s, const struct json *state);

/* After how many seconds to ask again for such an answer; chance between 0 and 1. Sets *ret_renew:
 * its lease can be renewed. Pure. */
double secret_wait_s(const struct json *answer, double default_s, double threshold, int64_t now_s,
                     double chance, bool *ret_renew);

#endif
