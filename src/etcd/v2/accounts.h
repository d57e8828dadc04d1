/*
 * accounts: the users and roles of the v2 API, which have nothing to do with those of etcd/auth.
 * They are values of the tree, as JSON: /2/users/NAME, /2/roles/NAME and /2/enabled, as upstream
 * keeps them. Nothing is changed here: a change is planned as a request that holds only if what it
 * was planned on still stands.
 *
 * What is read lies in the arena. Functions fail as the store does, or with ERR_LIMIT.
 */
#ifndef ETCD_V2_ACCOUNTS_H
#define ETCD_V2_ACCOUNTS_H

#include "etcd/v2/tree.h"
#include "wire/json/json.h"

/* Of one user or role as JSON: each request reads its caller's. Some 2,000 permissions. */
#define V2_ACCOUNT_BYTES_MAX (64u * 1024)

struct v2_accounts {
    const struct table_reader *r;
    struct arena *arena;
};

int v2_accounts_enabled(const struct v2_accounts *x); /* 1 or 0 */
/* 0 and the user's record, or NULL if there is none. Its "password" is a bcrypt hash. */
int v2_accounts_user(const struct v2_accounts *x, struct slice name, struct json **ret);
bool v2_user_is_root(const struct json *user); /* NULL is not */

struct v2_wish {
    struct slice key; /* clean, without V2_KEYS */
    bool write, recursive;
};
/* Whether a role of the user allows it; with user NULL, the role guest. 1 or 0. */
int v2_accounts_may(const struct v2_accounts *x, const struct json *user, const struct v2_wish *w);

/* --- the pages below /v2/auth --- */

enum v2_account_page { V2_USERS, V2_ROLES, V2_ENABLE };

struct v2_account_call {
    enum v2_account_page page;
    struct slice method; /* GET, PUT or DELETE */
    struct slice name;   /* without a slash; empty: all, which GET alone takes */
    struct json *body;   /* of a PUT; NULL: no JSON object */
    struct slice hash;   /* of the body's "password", if that is not empty */
};
struct v2_plan {
    int status;
    struct json *answer; /* NULL: none. Of a refusal, {"message": why} */
    bool writes;         /* first this request; if it is refused, plan anew */
    bool goes_on;        /* plan anew also if it is done */
    struct v2_request request;
};
int v2_accounts_plan(const struct v2_accounts *x, const struct v2_account_call *c,
                     struct v2_plan *ret);

#endif
