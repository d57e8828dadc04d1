/*
 * token_data: what a token holds, for those who read rq->token. Tokens are made, found and revoked
 * in token/.
 */
#ifndef VAULT_CORE_TOKEN_DATA_H
#define VAULT_CORE_TOKEN_DATA_H

#include "vault/core/request.h"

struct token {
    struct slice id;       /* Empty unless it was made or imported with exportable_tokens. */
    struct slice id_hash;  /* hex HMAC; of a batch token: of its text */
    struct slice accessor; /* empty: batch */
    struct slice parent;   /* id_hash; empty: orphan */
    struct slice *policies;
    size_t npolicies;
    struct slice path;         /* "auth/userpass/login/ann": what made it */
    struct slice mount_path;   /* "auth/userpass/" */
    struct slice display_name; /* "userpass-ann" */
    struct json *meta;
    struct slice entity_id, role;
    struct slice lease_id; /* Of an imported token. Otherwise the id follows from path and hash. */
    uint64_t created_ns;
    uint64_t expires_ns; /* 0: never; as last renewed */
    int64_t ttl_s;       /* given at creation */
    int64_t explicit_max_ttl_s, period_s, max_ttl_s;
    int64_t num_uses; /* left; 0: unlimited; negative: to be revoked */
    uint64_t last_renewal_ns;
    struct slice *bound_cidrs;
    size_t nbound_cidrs;
    bool renewable, batch;      /* an orphan is one without parent */
    struct json *auth_internal; /* what the method left for its renewals */
};

#endif
