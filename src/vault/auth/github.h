/*
 * github: members of an organization on GitHub, or on a GitHub Enterprise server, with a personal
 * access token. What they may do hangs on their teams and on themselves.
 *
 * Stored below the mount: config; map/teams/SLUG and map/users/LOGIN, {"value": "policy,policy"}.
 * The name "default" in either map stands for everybody in the organization.
 */
#ifndef VAULT_AUTH_GITHUB_H
#define VAULT_AUTH_GITHUB_H

#include "vault/core/engine.h"

#define GITHUB_PAGE      100 /* entries asked for at once: the most GitHub gives */
#define GITHUB_PAGES_MAX 20  /* 2000 teams or organizations of one person */

extern const struct engine github_engine;
extern const struct route github_map_routes[];
/* Only an import uses these: "config" without asking GitHub for a missing organization_id. */
extern const struct route github_import_routes[];

struct github_user {
    struct slice login, org;
    struct slice *teams; /* names and slugs, each as GitHub has them */
    size_t nteams;
};

/* Asks GitHub who the token is. 0, or REQ_FAILED (not a member, a bad token, GitHub not there). */
int github_ask(struct request *rq, const struct json *config, const char *token,
               struct github_user *ret);
/* The number of the organization: 0 or REQ_FAILED. */
int github_org_id(struct request *rq, const struct json *config, int64_t *ret);
/* The policies of a user and of all teams. 0 or negative. */
int github_policies(struct request *rq, const struct github_user *u, struct slice **ret,
                    size_t *ret_n);

#endif
