/*
 * auth_members: the members that the roles and users of every auth method have.
 */
#ifndef VAULT_IMPORT_AUTH_MEMBERS_H
#define VAULT_IMPORT_AUTH_MEMBERS_H

#include "vault/core/members.h"

#define AUTH_TOKEN_TYPES 5
/* The names of the token types, by Vault's numbers. */
extern const char *const auth_token_types[AUTH_TOKEN_TYPES];

/* The names without "token_" are from before Vault 1.2, and count where the newer one is empty. */
#define AUTH_TOKEN_MEMBERS                                                                         \
    {"token_bound_cidrs", MEMBER_LIST, .optional = true},                                          \
        {"token_explicit_max_ttl", MEMBER_DURATION, .optional = true},                             \
        {"token_max_ttl", MEMBER_DURATION, .optional = true},                                      \
        {"token_no_default_policy", MEMBER_BOOL, .optional = true},                                \
        {"token_num_uses", MEMBER_INT, .optional = true},                                          \
        {"token_period", MEMBER_DURATION, .optional = true},                                       \
        {"token_policies", MEMBER_LIST, .optional = true},                                         \
        {"token_ttl", MEMBER_DURATION, .optional = true},                                          \
        {"token_type", MEMBER_ENUM, MEMBER_WORDS(auth_token_types)},                               \
        {"alias_metadata", MEMBER_MAP, .optional = true},                                          \
        {"bound_cidrs", MEMBER_LIST, "token_bound_cidrs", .optional = true},                       \
        {"BoundCIDRs", MEMBER_LIST, "token_bound_cidrs", .optional = true},                        \
        {"max_ttl", MEMBER_DURATION, "token_max_ttl", .optional = true},                           \
        {"MaxTTL", MEMBER_DURATION, "token_max_ttl", .optional = true},                            \
        {"num_uses", MEMBER_INT, "token_num_uses", .optional = true},                              \
        {"period", MEMBER_DURATION, "token_period", .optional = true},                             \
        {"policies", MEMBER_LIST, "token_policies", .optional = true},                             \
    {                                                                                              \
        "ttl", MEMBER_DURATION, "token_ttl", .optional = true                                      \
    }

#endif
