/* aws_user: IAM users and access keys, and how those of a failed request are deleted again. */
#include "base/clock.h"
#include "base/log.h"
#include "vault/core/vault.h"
#include "vault/engine/aws/aws.h"
#include "vault/store/store_log.h"

/* A request that makes a user has ended by then, even if each of 40 calls takes its 10 s. */
#define USER_PATIENCE_NS (600 * NS_PER_S)

/* IAM deletes only a user who has none of these. The keys go first, since that ends the access. */
static const struct {
    const char *list, *element, *remove, *parameter;
} belongings[] = {
    {"ListAccessKeys", "AccessKeyId", "DeleteAccessKey", "AccessKeyId"},
    {"ListAttachedUserPolicies", "PolicyArn", "DetachUserPolicy", "PolicyArn"},
    {"ListUserPolicies", "member", "DeleteUserPolicy", "PolicyName"},
    {"ListGroupsForUser", "GroupName", "RemoveUserFromGroup", "GroupName"},
};

/* Calls an action for a user, with one more parameter unless its name is NULL. */
static int for_user(struct aws_link *l, const char *action, const char *user, const char *name,
                    struct slice value)
{
    struct arena *a = l->rq->arena;

    return aws_iam(l, aws_action(a, action, "UserName", user, name, aws_copy(a, value), NULL),
                   NULL);
}

static int unless_gone(int r)
{
    return r == ERR_NOT_FOUND ? 0 : r;
}

int aws_key_delete(struct aws_link *l, const char *user, struct slice key)
{
    return key.n ? unless_gone(for_user(l, "DeleteAccessKey", user, "AccessKeyId", key)) : 0;
}

int aws_user_delete(struct aws_link *l, const char *user)
{
    struct arena *a = l->rq->arena;
    int r = *user ? 0 : -EINVAL; /* Without a name, IAM would list the engine's own keys. */

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(belongings); i++) {
        struct json *items = json_arr(a);
        r = aws_iam_list(l, aws_action(a, belongings[i].list, "UserName", user, NULL),
                         belongings[i].element, items);
        json_each (item, items)
            r = r
                    ?: unless_gone(for_user(l, belongings[i].remove, user, belongings[i].parameter,
                                            item->text));
    }
    r = r ?: for_user(l, "DeleteUser", user, NULL, SLICE_EMPTY);
    /* The user may have set a password for the console. Few policies for Vault allow this call. */
    if (r < 0 && strstr(l->error.msg, "login profile"))
        r = unless_gone(for_user(l, "DeleteLoginProfile", user, NULL, SLICE_EMPTY))
                ?: for_user(l, "DeleteUser", user, NULL, SLICE_EMPTY);
    return unless_gone(r);
}

/* What may have to be deleted once the handler has returned. */
struct leftover {
    struct aws_link link;
    struct slice path;   /* The record has this key in the whole store. */
    struct json *record; /* It has the user, the key unless the user is meant, and the time due. */
};

static struct leftover *leftover_new(const struct aws_link *l, const char *user, const char *key)
{
    struct arena *a = l->rq->arena;
    struct leftover *o = arena_alloc(a, sizeof *o);

    if (!o)
        return NULL;
    /* IAM's names are the same in any case. */
    const struct slice name = arena_lower(a, slice_str(key ?: user));
    *o = (struct leftover){
        *l, arena_fmt(a, "%.*swal/%.*s", SLICE_ARG(l->rq->view.prefix), SLICE_ARG(name)),
        json_obj(a)};
    o->link.client.session = NULL;
    json_set_cstr(o->record, "user", json_cstr(a, user));
    if (key)
        json_set_cstr(o->record, "key", json_cstr(a, key));
    else
        json_set_cstr(o->record, "due_ns",
                      json_i64(a, (int64_t)(l->rq->now_ns + USER_PATIENCE_NS)));
    return arena_failed(a) ? NULL : o;
}

static int note(struct request *rq, void *leftover)
{
    const struct leftover *o = leftover;
    struct slice other;
    const int r = view_get(&rq->root, o->path, &other);

    return r == -ENOENT ? view_put_json(&rq->root, o->path, o->record) : r ?: -EEXIST;
}

static int forget(struct request *rq, void *leftover)
{
    return view_delete(&rq->root, ((const struct leftover *)leftover)->path);
}

static int delete_noted(struct aws_link *l, const struct json *record)
{
    const char *user = aws_member(l->rq->arena, record, "user");
    const struct json *key = json_get(record, "key");
    const int r = key ? aws_key_delete(l, user, key->text) : aws_user_delete(l, user);

    if (r < 0 && r != REQ_ELSEWHERE)
        log_warn("aws",
                 key ? "cannot delete an unused access key" : "cannot delete an unused IAM user",
                 LOG_STR("user", user), LOG_STR("error", l->error.msg));
    return r;
}

static int delete_leftover(struct leftover *o)
{
    const int r = delete_noted(&o->link, o->record);

    aws_link_close(&o->link);
    if (r == 0)
        (void)vault_internal(o->link.rq->vault, forget, o);
    return r;
}

/* A commit that is not confirmed may still count, and then the user or key is in use. */
static void undo(void *leftover)
{
    struct leftover *o = leftover;

    if (o->link.rq->failure != STORE_UNCONFIRMED && delete_leftover(o) < 0 &&
        json_get(o->record, "key"))
        (void)vault_internal(o->link.rq->vault, note, o);
}

int aws_wal_sweep(struct request *rq, const char *config_key, uint64_t now_ns)
{
    cleanup_aws_link struct aws_link l = {0};
    struct json *names = NULL, *record = NULL;
    int r = aws_link_open(&l, rq, config_key)
                ?: view_list(&rq->view, SLICE_LIT("wal/"), SLICE_EMPTY, 0, &names);

    json_each (name, names) {
        const struct slice key = view_keyf(&rq->view, "wal/%.*s", SLICE_ARG(name->text));
        r = r ?: view_get_json(&rq->view, key, &record);
        if (r < 0 || (uint64_t)json_get_i64(record, "due_ns", 0) > now_ns)
            continue;
        const int deleted = delete_noted(&l, record);
        if (deleted == 0 || deleted == ERR_NOT_LEADER || deleted == REQ_ELSEWHERE)
            r = deleted ?: view_delete(&rq->view, key);
    }
    return r;
}

static int create_key(struct aws_link *l, const char *user, struct json *record)
{
    struct arena *a = l->rq->arena;
    struct aws_credentials made = {0};
    struct slice xml = SLICE_EMPTY;
    const int r = aws_iam(l, aws_action(a, "CreateAccessKey", "UserName", user, NULL), &xml)
                      ?: aws_credentials_read(a, xml, &made, &l->error);

    if (r < 0)
        return r;
    json_set_cstr(record, "access_key", json_cstr(a, made.key_id));
    json_set_cstr(record, "secret_key", json_cstr(a, made.secret));
    return 0;
}

int aws_key_create(struct aws_link *l, const char *user, struct json *record)
{
    const int r = create_key(l, user, record);
    struct leftover *o =
        r == 0 ? leftover_new(l, user, aws_member(l->rq->arena, record, "access_key")) : NULL;

    if (!o)
        return r ?: -ENOMEM;
    request_on_undo(l->rq, undo, o);
    return 0;
}

/* The old key signs its own deletion, because a new one takes seconds to become valid. */
static void retire(void *leftover)
{
    struct leftover *o = leftover;

    if (delete_leftover(o) < 0)
        req_warn(o->link.rq,
                 "the old access key is still valid, and its deletion is tried every minute: %s",
                 o->link.error.msg);
}

int aws_key_retire(struct aws_link *l, const char *user, const char *key)
{
    struct leftover *o = leftover_new(l, user, key);

    if (!o)
        return -ENOMEM;
    request_on_done(l->rq, retire, o);
    return view_put_json(&l->rq->root, o->path, o->record);
}

/* A template may give the name of somebody else's user, whom a record in wal/ would delete. */
static int check_unused(struct aws_link *l, const char *user)
{
    if (!json_get_str(l->config, "username_template").n)
        return 0;
    return unless_gone(for_user(l, "ListAccessKeys", user, NULL, SLICE_EMPTY) ?: -EEXIST);
}

static int create_user(struct aws_link *l, const struct json *role, const char *user)
{
    struct request *rq = l->rq;
    struct arena *a = rq->arena;
    struct leftover *o = leftover_new(l, user, NULL);
    int r = o ? check_unused(l, user) ?: vault_internal(rq->vault, note, o) : -ENOMEM;

    if (r == -EEXIST)
        return req_fail(
            rq, 400,
            "the IAM user %s exists already: username_template needs something like {{random 20}}",
            user);
    if (r < 0)
        return r;
    r = aws_iam(l,
                aws_action(a, "CreateUser", "UserName", user, "Path",
                           aws_member(a, role, "user_path"), "PermissionsBoundary",
                           aws_member(a, role, "permissions_boundary_arn"), NULL),
                NULL);
    if (r == ERR_PERMISSION_DENIED) /* After other failures, the user may yet appear. */
        (void)vault_internal(rq->vault, forget, o);
    if (r < 0)
        return r;
    request_on_undo(rq, undo, o);
    return forget(rq, o);
}

static int grant(struct aws_link *l, const struct json *role, const char *user)
{
    struct arena *a = l->rq->arena;
    const char *document = aws_member(a, role, "policy_document");
    const struct json *tags = json_get(role, "iam_tags");
    int r = 0;

    json_each (arn, json_get(role, "policy_arns"))
        r = r ?: for_user(l, "AttachUserPolicy", user, "PolicyArn", arn->text);
    json_each (group, json_get(role, "iam_groups"))
        r = r ?: for_user(l, "AddUserToGroup", user, "GroupName", group->text);
    if (r == 0 && *document)
        r = aws_iam(l,
                    aws_action(a, "PutUserPolicy", "UserName", user, "PolicyName",
                               req_cstr(l->rq, "name"), "PolicyDocument", document, NULL),
                    NULL);
    if (r < 0 || !tags || !tags->n)
        return r;
    struct json *action = aws_action(a, "TagUser", "UserName", user, NULL);
    aws_add_tags(a, action, tags);
    return aws_iam(l, action, NULL);
}

int aws_user_issue(struct aws_link *l, const struct json *role, struct secret *secret)
{
    struct request *rq = l->rq;
    struct json *data = json_obj(rq->arena);
    const char *user = "";
    int r = aws_lease_ttls(rq, secret) ?: aws_make_name(l, AWS_IAM_USER, &user) ?: aws_link_prepare(l, &l->iam);

    r = r ?: create_user(l, role, user) ?: grant(l, role, user) ?: create_key(l, user, data);
    if (r < 0)
        return r;
    rq->resp.data = data;
    out_null(rq, "session_token");
    if (req_seconds(rq, "ttl"))
        req_warn(rq, "ttl has no effect on an IAM user, whose lease follows config/lease");
    secret->renewable = true;
    json_set_cstr(secret->internal, "username", json_cstr(rq->arena, user));
    return 0;
}
