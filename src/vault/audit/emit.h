/*
 * emit: the pieces entries are written with: members that vanish when empty, and values that come
 * out hashed. Private to src/vault/audit.
 */
#ifndef VAULT_AUDIT_EMIT_H
#define VAULT_AUDIT_EMIT_H

#include "vault/audit/entry.h"

struct emit {
    struct json_writer w;
    const struct audit_format *format;
    struct arena *scratch;
    /* The first values that were hashed. They are the token and its accessor, which come twice. */
    struct hashed {
        struct slice value;
        char text[AUDIT_HMAC_CHARS + 2];
    } first[2];
    size_t nfirst;
};

void emit_begin(struct emit *m, const char *key);
void emit_end(struct emit *m);
/* All of these leave the member out when it is empty or 0. */
void emit_str(struct emit *m, const char *key, struct slice v);
void emit_i64(struct emit *m, const char *key, int64_t v);
void emit_strs(struct emit *m, const char *key, const struct slice *v, size_t n);
void emit_tree(struct emit *m, const char *key, const struct json *v); /* clear */
void emit_secret(struct emit *m, const char *key, struct slice v);
void emit_accessor(struct emit *m, const char *key, struct slice v);
void emit_time(struct emit *m, const char *key, uint64_t ns, bool fraction);
/* An object's members, strings hashed but below the top keys in clear_keys (an array of strings, or
 * NULL). elide: "keys" and "key_info" as their number. */
void emit_data(struct emit *m, const char *key, const struct json *data,
               const struct json *clear_keys, bool elide);
/* The request's path, with hashes for the secrets in it. */
struct slice clean_path(struct emit *m, const struct request *rq);
/* An error's text, with hashes for what it quotes of the request's values, token and path's
 * secrets.
 */
struct slice clean_error(struct emit *m, const struct request *rq, struct slice text);
/* One value, hashed or not as the device wants it. */
void emit_hashed(struct emit *m, struct slice v);

#endif
