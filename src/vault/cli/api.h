/*
 * api: requests of the command line to the server: addresses, tokens and headers from flags,
 * environment and the token file; errors as upstream's client words them; the envelope taken apart.
 */
#ifndef VAULT_CLI_API_H
#define VAULT_CLI_API_H

#include "http-client/http.h"
#include "vault/cli/cli.h"

#define API_ERROR (-1) /* c->error says what */
#define API_SHOWN (-2) /* printed instead of sent: -output-curl-string, -output-policy */

struct api_call {
    const char *method;
    const char *path;        /* "secret/foo": below /v1/, not encoded */
    const char *query;       /* encoded, or NULL */
    const struct json *body; /* or NULL */
    const char *token;       /* instead of the usual one; "": none */
    const char *content_type;
    struct slice raw;      /* instead of body: bytes as they are */
    struct http_file file; /* It takes the place of raw. */
    FILE *to;         /* where a good answer's body goes as it comes, however long that takes */
    bool patient;     /* the server may take its time */
    bool aside;       /* a question of our own on the way: never shown or wrapped */
    unsigned good[2]; /* statuses of 400 and more that are answers */
};
struct api_answer {
    unsigned status;
    struct slice body;
    struct json *json; /* NULL: no body, or not JSON */
};
/* 0, API_ERROR (also for statuses of 400 and more; *ret is filled when the server answered), or
 * API_SHOWN. */
int api_call(struct cli *c, const struct api_call *call, struct api_answer *ret);
/* Prints "WHAT: the error" (the error alone when fmt is "") and returns the exit code for the
 * failure r of api_call: 2, or 0 when it was shown instead of sent. */
int api_fail(struct cli *c, int r, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* An answer in the envelope. */
struct api_secret {
    struct json *root;
    struct slice request_id, lease_id;
    int64_t lease_duration;
    bool renewable;
    struct json *data, *warnings, *auth, *wrap_info; /* NULL when null or absent */
};
/* Takes an envelope apart; NULL when json is no object. */
struct api_secret *secret_of(struct cli *c, struct json *json);

/* Returns the encoded query for an object of strings or arrays of them, or "" for NULL. */
char *api_query(struct cli *c, const struct json *params);

/* The four verbs. *ret NULL: an answer without body, or 404 without anything to tell. params of
 * api_read, api_delete: an object of strings or arrays of them for the query; NULL: none. */
int api_read(struct cli *c, const char *path, const struct json *params, struct api_secret **ret);
int api_list(struct cli *c, const char *path, struct api_secret **ret);
int api_write(struct cli *c, const char *path, const struct json *body, struct api_secret **ret);
int api_patch(struct cli *c, const char *path, const struct json *body, struct api_secret **ret);
int api_delete(struct cli *c, const char *path, const struct json *params, struct api_secret **ret);
/* The same where only the answer's bare JSON matters. */
int api_json(struct cli *c, const char *method, const char *path, const struct json *body,
             struct json **ret);

/* The token in force: the environment's, else the stored one, else "". */
const char *api_token(struct cli *c);
/* The server's address for messages and reports, without its password. */
const char *api_address(struct cli *c);

#endif
