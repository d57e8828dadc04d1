/*
 * policy: what a token may do. Pure: text in, decisions out. Upstream's rules, ref: the
 * documentation of ACL policies; docs/reference/vault.md.
 */
#ifndef VAULT_POLICY_POLICY_H
#define VAULT_POLICY_POLICY_H

#include "base/arena.h"
#include "base/err.h"
#include "base/slice.h"
#include "wire/json/json.h"

#define POLICY_TEXT_MAX  (1024 * 1024)
#define POLICY_PATHS_MAX 10000 /* rules in one policy */

enum capability {
    CAP_CREATE = 1,
    CAP_READ = 2,
    CAP_UPDATE = 4,
    CAP_DELETE = 8,
    CAP_LIST = 16,
    CAP_SUDO = 32,
    CAP_DENY = 64,
    CAP_PATCH = 128,
    /* Policies may have these, but no request needs them: there are no events and no recovery. */
    CAP_SUBSCRIBE = 256,
    CAP_RECOVER = 512,
};

struct policy; /* immutable, own memory */
/* HCL or JSON. name: lower case. Errors: "failed to parse policy: ..." texts of upstream, and line
 * and column where the text is not HCL. */
int policy_parse(struct slice name, struct slice text, struct policy **ret, struct err *e);
/* The same of a text that is stored already: what an earlier version took is read, and means no
 * less of a deny. What policy_parse takes means the same here. */
int policy_parse_stored(struct slice name, struct slice text, struct policy **ret, struct err *e);
void policy_free(struct policy *p);
size_t policy_bytes(const struct policy *p); /* of memory */
bool policy_has_templates(const struct policy *p);

/* Who templates speak of; NULL members: not resolvable, the rule is dropped. */
struct policy_subject {
    struct slice entity_id, entity_name;
    const struct json *entity_metadata;
    /* [{mount_accessor, id, name, metadata, custom_metadata}] */
    const struct json *aliases;
    const struct json *groups; /* [{id, name, metadata}] */
    bool deny_slash;           /* A rule denies its path if a template puts a '/' into it. */
};

/* Appends what the templates of p make of subject (NULL: nobody): the same bytes mean the same
 * rules. 0 or -ENOMEM (the buf's max). */
int policy_templates(const struct policy *p, const struct policy_subject *subject, struct buf *to);

struct acl; /* immutable, own memory */
/* The rules of several policies merged. subject NULL: templates are dropped. A policy named "root"
 * makes an acl that allows all. */
int acl_new(const struct policy *const *policies, size_t n, const struct policy_subject *subject,
            struct acl **ret);
/* The same, with memory only for the rules that have templates. The others are those of base, the
 * acl of the same policies for no subject, which must be alive whenever this one is asked. */
int acl_new_over(const struct acl *base, const struct policy *const *policies, size_t n,
                 const struct policy_subject *subject, struct acl **ret);
void acl_free(struct acl *a);
size_t acl_bytes(const struct acl *a); /* of memory, without its base */
bool acl_is_root(const struct acl *a);

/* A path that is asked for. Parts of it may be names that are kept whatever their case, as a user's
 * or a policy's: they stand here in lower case, and a rule may have them in any letters. */
struct acl_path {
    struct slice text;         /* "secret/foo", a list's with its last '/' */
    const struct slice *names; /* parts of text's own bytes */
    size_t nnames;
};
/* Whether have, which is path's text or a part of it, begins with what a rule wants there. */
bool acl_path_starts(const struct acl_path *path, struct slice have, struct slice want);

/* What a route knows about parameters. A rule compares what they mean to the handler, not how they
 * were written. */
struct acl_fields {
    struct arena *arena;
    void *ctx;
    /* v (of a request, or of a rule) as the field of that name understands it: a scalar or an array
     * of them, else as it is; a node of no tree yet. NULL: it is no value of that field. */
    struct json *(*meaning)(void *ctx, struct slice name, const struct json *v);
    /* Another name of the same parameter, an older or a newer one; empty: none. */
    struct slice (*other_name)(void *ctx, struct slice name);
};

struct acl_query {
    uint16_t capability; /* one of enum capability; 0: help, which is for everybody */
    struct acl_path path;
    const struct json *data; /* parameters of create, update, patch and read; NULL: not checked */
    const struct acl_fields *fields; /* NULL: parameters are compared as they were sent */
    int64_t wrap_ttl_s;              /* 0: no wrapping asked for */
    bool sudo;                       /* the path needs sudo too */
};
enum acl_reason {
    ACL_ALLOWED,
    ACL_NO_RULE,    /* no rule matches the path */
    ACL_DENIED,     /* the rule says deny */
    ACL_CAPABILITY, /* the rule does not give the capability */
    ACL_SUDO,       /* sudo missing */
    ACL_PARAM_REQUIRED,
    ACL_PARAM_DENIED,
    ACL_PARAM_NOT_ALLOWED,
    ACL_WRAP_TTL, /* not wrapped, or with a ttl outside the bounds */
};
struct acl_verdict {
    bool allowed;
    enum acl_reason reason;
    struct slice
        rule; /* the path of the rule that decided; empty: none. Valid as long as the acl */
    const struct slice *policies; /* names of those with that rule */
    size_t npolicies;
    struct slice param;    /* which parameter */
    uint16_t capabilities; /* of the rule */
};
void acl_check(const struct acl *a, const struct acl_query *q, struct acl_verdict *ret);
/* Bits of enum capability on a path: CAP_DENY alone when there are none. root: all. */
uint16_t acl_capabilities(const struct acl *a, const struct acl_path *path);
/* Whether something below path is allowed at all (sys/internal/ui/mounts). */
bool acl_any_below(const struct acl *a, struct slice path);
/* {"exact_paths": {...}, "glob_paths": {...}, "root": bool}: sys/internal/ui/resultant-acl. */
struct json *acl_describe(const struct acl *a, struct arena *arena);
/* "denied: rule \"secret/+\" of policy \"app\" does not give capability update" ... for logs and
 * policy explain, a NUL behind it; never the value of a parameter. */
struct slice acl_explain(struct arena *arena, const struct acl_query *q,
                         const struct acl_verdict *v);

/* "read", ...: the name of a bit. */
const char *capability_name(uint16_t bit);
/* 0 or -EINVAL. */
int capability_parse(struct slice s, uint16_t *ret_bit);
/* The names of bits as answers list them: by letter; ["deny"] alone for none or denied. */
struct json *capability_list(struct arena *a, uint16_t bits);

/* The built-in texts. */
extern const char policy_default_text[];
extern const char policy_wrapping_text[];

#endif
