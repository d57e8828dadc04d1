/* What reading accounts and changing them share. */
#ifndef ETCD_V2_ACCOUNTS_INTERNAL_H
#define ETCD_V2_ACCOUNTS_INTERNAL_H

#include "etcd/v2/accounts.h"

#define V2_ROOT  SLICE_LIT("root")
#define V2_GUEST SLICE_LIT("guest")

struct v2_account {
    struct slice path;
    struct json *record; /* NULL: there is none */
    uint64_t modified;
};
/* For V2_ENABLE the name does not count. Without a name: the directory of all. */
struct slice v2_account_path(struct arena *a, enum v2_account_page page, struct slice name);
/* The role root is made up, and the user root always has it. */
int v2_account_read(const struct v2_accounts *x, enum v2_account_page page, struct slice name,
                    struct v2_account *ret);
/* A role that may read and write all keys. */
struct json *v2_role_of_all(struct arena *a, struct slice name);
/* The list "read" or "write" within {"kv": ...}, or NULL. */
struct json *v2_patterns(const struct json *permissions, bool write);
bool v2_list_has(const struct json *list, struct slice text);
/* Gives the user root the role root. */
void v2_user_complete(struct arena *a, struct json *user);

#endif
