/*
 * tokens: who is known by which bytes: simple tokens, and what is too slow to check at each call (a
 * JWT, a certificate). Pure; time is an argument, on any one clock. When the table is full, what
 * was used longest ago gives way.
 */
#ifndef ETCD_AUTH_TOKENS_H
#define ETCD_AUTH_TOKENS_H

#include "base/list.h"
#include "base/map.h"
#include "etcd/auth/auth.h"

#define TOKEN_LETTERS 16 /* of a simple token, before a dot and an index of the log */

struct tokens {
    struct map by_text;
    struct list by_use; /* the least recent first */
    size_t bytes, bytes_max;
    uint64_t idle_ns;
};

/* idle_ns: each use lets a token last so much longer; UINT64_MAX: for ever. */
void tokens_init(struct tokens *t, size_t bytes_max, uint64_t idle_ns, const uint64_t seed[2]);
/* Forgets all and frees their memory; t stays usable. */
void tokens_clear(struct tokens *t);
/* Both are copied. end_ns: it lasts no longer, used or not. */
void tokens_put(struct tokens *t, struct slice text, const struct auth_who *who, uint64_t now_ns,
                uint64_t end_ns);
/* Counts as a use. Valid until t is changed; NULL: unknown, or over. */
const struct auth_who *tokens_find(struct tokens *t, struct slice text, uint64_t now_ns);
void tokens_forget_user(struct tokens *t, struct slice name);
/* Frees those that have been idle for too long. */
void tokens_expire(struct tokens *t, uint64_t now_ns);

#endif
