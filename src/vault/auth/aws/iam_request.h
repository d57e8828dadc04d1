/*
 * iam_request: checks the signed request that a client logs in with, and reads ARNs. Pure.
 *
 * The server sends that request on and believes the response. So it has to be sts:GetCallerIdentity
 * and nothing else, and it never decides where it goes. Results lie in the arena.
 */
#ifndef VAULT_AUTH_AWS_IAM_REQUEST_H
#define VAULT_AUTH_AWS_IAM_REQUEST_H

#include "aws/login.h"

#define IAM_HEADERS_MAX 32 /* AWS's clients send about ten. */

struct iam_request {
    const char *host, *region;                /* The client has signed for these. */
    const char *headers[IAM_HEADERS_MAX + 2]; /* They begin with Host, and end with NULL. */
    struct slice body;
};

/* login has the fields iam_* of a login, and config those of config/client. Returns 0 or
 * ERR_MALFORMED, whose message holds no header's value. */
int iam_request_read(struct arena *a, const struct json *login, const struct json *config,
                     struct iam_request *ret, struct err *e);

/* A user or a role. */
struct iam_principal {
    const char *arn, *account, *name;
    const char *session;   /* It is NULL unless arn is that of an assumed role. */
    const char *stem;      /* This is "arn:PARTITION:iam::ACCOUNT:TYPE/". */
    const char *canonical; /* This is the stem and the name, without a path. */
    bool is_role;
    bool lacks_path; /* Only IAM knows the path, as with an assumed role. */
};

/* Returns whether arn names a user, a role or an assumed role. ret borrows it. */
bool iam_principal_read(struct arena *a, const char *arn, struct iam_principal *ret);
/* Returns whether pattern names an account of IAM, and ends with its only '*'. */
bool iam_is_wildcard(const char *pattern);

#endif
