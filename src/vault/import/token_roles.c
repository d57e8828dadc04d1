/* token_roles: imports the roles of auth/token through their route. */
#include "vault/import/access.h"
#include "vault/import/objects.h"
#include "vault/import/tables.h"

static const char *const token_types[] = {"default-service", "service", "batch", "default-service",
                                          "default-batch"};

const struct member token_role_members[] = {
    {"name", MEMBER_IGNORED},
    {"allowed_policies", MEMBER_LIST},
    {"allowed_policies_glob", MEMBER_LIST},
    {"disallowed_policies", MEMBER_LIST},
    {"disallowed_policies_glob", MEMBER_LIST},
    {"allowed_entity_aliases", MEMBER_LIST},
    {"orphan", MEMBER_BOOL},
    {"renewable", MEMBER_BOOL},
    {"path_suffix", MEMBER_TEXT},
    {"token_period", MEMBER_DURATION},
    {"period", MEMBER_DURATION, "token_period"},
    {"token_explicit_max_ttl", MEMBER_DURATION},
    {"explicit_max_ttl", MEMBER_DURATION, "token_explicit_max_ttl"},
    {"token_bound_cidrs", MEMBER_LIST},
    {"bound_cidrs", MEMBER_LIST, "token_bound_cidrs"},
    {"token_type", MEMBER_ENUM, MEMBER_WORDS(token_types)},
    {"token_num_uses", MEMBER_INT},
    {"token_no_default_policy", MEMBER_BOOL},
    {NULL},
};

int import_token_roles(const struct import_mount *m)
{
    static const struct import_kind kinds[] = {{"roles/", token_role_members, "roles/"}, {NULL}};

    return import_objects(m, kinds, NULL);
}
