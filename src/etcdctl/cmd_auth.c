/* auth, user and role. */
#include "etcdctl/ctl.h"

#include <strings.h>

#include "etcdctl/kv_request.h"
#include "etcdctl/password.h"

#define KEY_ARENA_MAX (1u << 20) /* the end of a prefix that came as an argument */

struct auth_flags {
    struct ctl_flags g;
    bool interactive, no_password, detail, prefix, from_key;
    char *new_password;
};
#define INTERACTIVE_ROW                                                                            \
    OPT_BOOL("interactive", struct auth_flags, interactive, .def = "true",                         \
             .help = "ask for the password twice; false: read it from stdin")
static const struct opt add_rows[] = {
    INTERACTIVE_ROW,
    OPT_STR("new-user-password", struct auth_flags, new_password, .def = "",
            .help = "the password, instead of asking for it"),
    OPT_BOOL("no-password", struct auth_flags, no_password,
             .help = "a user who is known by the CN of a certificate only"),
    OPT_END};
static const struct opt passwd_rows[] = {INTERACTIVE_ROW, OPT_END};
static const struct opt detail_rows[] = {
    OPT_BOOL("detail", struct auth_flags, detail, .help = "show the permissions of the roles"),
    OPT_END};
static const struct opt range_rows[] = {
    OPT_BOOL("prefix", struct auth_flags, prefix, .help = "all keys that begin with the key"),
    OPT_BOOL("from-key", struct auth_flags, from_key, .help = "all keys from the key on"), OPT_END};

#define CALL(method, name, q, reads)                                                               \
    (&(const struct ctl_call){"/etcdserverpb.Auth/" method, &(q).base,                             \
                              &etcdserverpb__auth_##name##_response__descriptor, reads})

/* said: what the simple format prints; taken. */
static int change(struct ctl *ctl, const struct ctl_call *call, char *said)
{
    cleanup_free char *text = said;

    return ctl_call_print(ctl, call, OUT_AUTH_CHANGE, &(struct out_arg){.text = text});
}

/* --- auth --- */

/* The code of a call, with its words in e. */
static int attempt(struct client *c, const struct ctl_call *call, struct err *e)
{
    cleanup_response ProtobufCMessage *m = NULL;
    int status;
    int r = client_call(c, call->path, call->request, call->response, false, &m, &status, e);

    if (r < 0)
        ctl_call_text(e, r, status);
    return r;
}

static int make_root_role(struct client *c, struct err *e)
{
    Etcdserverpb__AuthRoleAddRequest add = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    char root[] = "root";

    add.name = grant.user = grant.role = root;
    int r = attempt(c, CALL("RoleAdd", role_add, add, false), e);
    return r < 0 && r != ERR_ROLE_EXISTS
               ? r
               : attempt(c, CALL("UserGrantRole", user_grant_role, grant, false), e);
}

static int run_enable(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthEnableRequest q = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    const struct ctl_call *enable = CALL("AuthEnable", enable, q, false);
    struct err e = {0};
    int code;

    if (argc != 0)
        return ctl_error(CTL_BAD_ARGS, "auth enable command does not accept any arguments");
    struct client *c = ctl_client(ctl, &code);
    if (!c)
        return code;
    int r = attempt(c, enable, &e);
    if (r == ERR_NO_ROOT_ROLE && (r = make_root_role(c, &e)) == 0)
        r = attempt(c, enable, &e);
    if (r < 0)
        return ctl_error(CTL_ERROR, "%s", e.msg);
    puts("Authentication Enabled");
    return CTL_OK;
}

static int run_disable(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthDisableRequest q = ETCDSERVERPB__AUTH_DISABLE_REQUEST__INIT;
    cleanup_response ProtobufCMessage *m = NULL;

    if (argc != 0)
        return ctl_error(CTL_BAD_ARGS, "auth disable command does not accept any arguments");
    int code = ctl_call(ctl, CALL("AuthDisable", disable, q, false), &m);
    if (code == CTL_OK)
        puts("Authentication Disabled");
    return code;
}

static int run_status(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthStatusRequest q = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;

    if (argc != 0)
        return ctl_error(CTL_BAD_ARGS, "auth status command does not accept any arguments");
    return ctl_call_print(ctl, CALL("AuthStatus", status, q, true), OUT_AUTH_STATUS, NULL);
}

/* --- role --- */

static int run_role_add(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthRoleAddRequest q = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "role add command requires role name as its argument");
    q.name = argv[0];
    return change(ctl, CALL("RoleAdd", role_add, q, false), xasprintf("Role %s created", q.name));
}

static int run_role_delete(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthRoleDeleteRequest q = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "role delete command requires role name as its argument");
    q.role = argv[0];
    return change(ctl, CALL("RoleDelete", role_delete, q, false),
                  xasprintf("Role %s deleted", q.role));
}

static int show_role(struct ctl *ctl, char *name)
{
    Etcdserverpb__AuthRoleGetRequest q = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;

    q.role = name;
    return ctl_call_print(ctl, CALL("RoleGet", role_get, q, true), OUT_ROLE,
                          &(struct out_arg){.text = name});
}

static int run_role_get(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "role get command requires role name as its argument");
    return show_role(ctl, argv[0]);
}

static int run_role_list(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthRoleListRequest q = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;

    if (argc != 0)
        return ctl_error(CTL_BAD_ARGS, "role list command requires no arguments");
    return ctl_call_print(ctl, CALL("RoleList", role_list, q, true), OUT_ROLES, NULL);
}

/* Of KEY [END] and the flags. The empty key stands for the smallest one. */
static int range_of(const struct auth_flags *f, int argc, char **argv, struct arena *a,
                    Authpb__Permission *ret)
{
    static uint8_t zero;
    const ProtobufCBinaryData nul = {1, &zero};

    if (f->prefix && f->from_key)
        return ctl_error(CTL_BAD_ARGS, "--from-key and --prefix flags are mutually exclusive");
    if (argc > 1 && (f->prefix || f->from_key))
        return ctl_error(CTL_BAD_ARGS, "unexpected endkey argument with --%s flag",
                         f->prefix ? "prefix" : "from-key");
    ret->key = *argv[0] ? CTL_BYTES(argv[0]) : nul;
    if (f->from_key || (f->prefix && !*argv[0]))
        ret->range_end = nul;
    else if (f->prefix)
        ret->range_end = kv_prefix_end(a, slice_str(argv[0]));
    else if (argc > 1)
        ret->range_end = CTL_BYTES(argv[1]);
    return CTL_OK;
}

static int type_of(const char *word, Authpb__Permission__Type *ret)
{
    const ProtobufCEnumDescriptor *d = &authpb__permission__type__descriptor;

    for (unsigned i = 0; i < d->n_values; i++) {
        *ret = (Authpb__Permission__Type)d->values[i].value;
        if (strcasecmp(d->values[i].name, word) == 0)
            return CTL_OK;
    }
    return ctl_error(CTL_BAD_ARGS, "invalid permission type: %s", word);
}

static int run_role_grant(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthRoleGrantPermissionRequest q =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Authpb__Permission perm = AUTHPB__PERMISSION__INIT;
    struct arena a;

    if (argc < 3)
        return ctl_error(CTL_BAD_ARGS, "role grant command requires role name, permission type, "
                                       "and key [endkey] as its argument");
    q.name = argv[0];
    q.perm = &perm;
    arena_init(&a, KEY_ARENA_MAX);
    int code = type_of(argv[1], &perm.permtype);
    if (code == CTL_OK)
        code = range_of((const void *)flags, argc - 2, argv + 2, &a, &perm);
    if (code == CTL_OK)
        code = change(ctl, CALL("RoleGrantPermission", role_grant_permission, q, false),
                      xasprintf("Role %s updated", q.name));
    arena_deinit(&a);
    return code;
}

static char *say_revoked(const char *role, const char *key, ProtobufCBinaryData end)
{
    if (end.len == 0)
        return xasprintf("Permission of key %s is revoked from role %s", key, role);
    if (end.data[0] == 0)
        return xasprintf("Permission of range [%s, <open ended> is revoked from role %s", key,
                         role);
    return xasprintf("Permission of range [%s, %.*s) is revoked from role %s", key, (int)end.len,
                     (const char *)end.data, role);
}

static int run_role_revoke(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthRoleRevokePermissionRequest q =
        ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    Authpb__Permission perm = AUTHPB__PERMISSION__INIT;
    struct arena a;

    if (argc < 2)
        return ctl_error(CTL_BAD_ARGS, "role revoke-permission command requires role name and key "
                                       "[endkey] as its argument");
    arena_init(&a, KEY_ARENA_MAX);
    int code = range_of((const void *)flags, argc - 1, argv + 1, &a, &perm);
    q.role = argv[0];
    q.key = perm.key;
    q.range_end = perm.range_end;
    if (code == CTL_OK)
        code = change(ctl, CALL("RoleRevokePermission", role_revoke_permission, q, false),
                      say_revoked(q.role, argv[1], q.range_end));
    arena_deinit(&a);
    return code;
}

/* --- user --- */

static int new_password(const struct auth_flags *f, const char *user, bool may_be_blank, char **ret)
{
    return f->interactive ? password_ask_new(user, ret) : password_read(may_be_blank, ret);
}

static int run_user_add(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    const struct auth_flags *f = (const void *)flags;
    Etcdserverpb__AuthUserAddRequest q = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    cleanup_free char *asked = NULL;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "user add command requires user name as its argument");
    cleanup_free char *name = xstrdup(argv[0]);
    char *colon = strchr(name, ':');
    if (f->no_password) {
        options.no_password = true;
    } else if (*f->new_password) {
        q.password = f->new_password;
    } else if (colon) {
        *colon = 0;
        q.password = colon + 1;
    } else {
        /* Scripts give a blank line for a user who is known by a certificate. Upstream stores the
         * empty password, with which anybody can log in. A root without one could lock all out. */
        int code = new_password(f, name, strcmp(name, "root") != 0, &asked);
        if (code != CTL_OK)
            return code;
        q.password = asked;
        options.no_password = !*asked;
        if (options.no_password)
            fprintf(stderr,
                    "Warning: the password is empty, so %s can log in only with a certificate, as "
                    "with --no-password\n",
                    name);
    }
    if (!*name)
        return ctl_error(CTL_BAD_ARGS, "empty user name is not allowed");
    q.name = name;
    q.options = &options;
    return change(ctl, CALL("UserAdd", user_add, q, false), xasprintf("User %s created", name));
}

static int run_user_delete(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthUserDeleteRequest q = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "user delete command requires user name as its argument");
    q.name = argv[0];
    return change(ctl, CALL("UserDelete", user_delete, q, false),
                  xasprintf("User %s deleted", q.name));
}

static int run_user_get(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    const struct auth_flags *f = (const void *)flags;
    Etcdserverpb__AuthUserGetRequest q = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    cleanup_response ProtobufCMessage *m = NULL;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "user get command requires user name as its argument");
    q.name = argv[0];
    int code = ctl_call(ctl, CALL("UserGet", user_get, q, true), &m);
    if (code != CTL_OK)
        return code;
    if (!f->detail)
        return ctl_print(ctl, OUT_USER, m, &(struct out_arg){.text = q.name});
    const Etcdserverpb__AuthUserGetResponse *user = (const void *)m;
    printf("User: %s\n", q.name);
    for (size_t i = 0; i < user->n_roles && code == CTL_OK; i++) {
        putchar('\n');
        code = show_role(ctl, user->roles[i]);
    }
    return code;
}

static int run_user_list(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthUserListRequest q = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;

    if (argc != 0)
        return ctl_error(CTL_BAD_ARGS, "user list command requires no arguments");
    return ctl_call_print(ctl, CALL("UserList", user_list, q, true), OUT_USERS, NULL);
}

static int run_user_passwd(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthUserChangePasswordRequest q =
        ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    cleanup_free char *password = NULL;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "user passwd command requires user name as its argument");
    int code = new_password((const void *)flags, argv[0], false, &password);
    if (code != CTL_OK)
        return code;
    q.name = argv[0];
    q.password = password;
    return change(ctl, CALL("UserChangePassword", user_change_password, q, false),
                  xstrdup("Password updated"));
}

static int run_user_grant(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthUserGrantRoleRequest q = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;

    if (argc != 2)
        return ctl_error(CTL_BAD_ARGS,
                         "user grant command requires user name and role name as its argument");
    q.user = argv[0];
    q.role = argv[1];
    return change(ctl, CALL("UserGrantRole", user_grant_role, q, false),
                  xasprintf("Role %s is granted to user %s", q.role, q.user));
}

static int run_user_revoke(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AuthUserRevokeRoleRequest q = ETCDSERVERPB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;

    if (argc != 2)
        return ctl_error(CTL_BAD_ARGS,
                         "user revoke-role requires user name and role name as its argument");
    q.name = argv[0];
    q.role = argv[1];
    return change(ctl, CALL("UserRevokeRole", user_revoke_role, q, false),
                  xasprintf("Role %s is revoked from user %s", q.role, q.name));
}

#define FLAGS(rows) rows, sizeof(struct auth_flags)
const struct command commands_auth[] = {
    {"auth enable", "", "Enables authentication",
     "There must be a user root, who is given the role root.\n", NULL, 0, run_enable},
    {"auth disable", "", "Disables authentication", NULL, NULL, 0, run_disable},
    {"auth status", "", "Returns authentication status", NULL, NULL, 0, run_status},
    {"user add", "<name>[:<password>]", "Adds a new user", NULL, FLAGS(add_rows), run_user_add},
    {"user delete", "<name>", "Deletes a user", NULL, NULL, 0, run_user_delete},
    {"user get", "<name>", "Shows the roles of a user", NULL, FLAGS(detail_rows), run_user_get},
    {"user list", "", "Lists all users", NULL, NULL, 0, run_user_list},
    {"user passwd", "<name>", "Changes the password of a user", NULL, FLAGS(passwd_rows),
     run_user_passwd},
    {"user grant-role", "<name> <role>", "Grants a role to a user", NULL, NULL, 0, run_user_grant},
    {"user revoke-role", "<name> <role>", "Revokes a role from a user", NULL, NULL, 0,
     run_user_revoke},
    {"role add", "<role>", "Adds a new role", NULL, NULL, 0, run_role_add},
    {"role delete", "<role>", "Deletes a role", NULL, NULL, 0, run_role_delete},
    {"role get", "<role>", "Shows the permissions of a role", NULL, NULL, 0, run_role_get},
    {"role list", "", "Lists all roles", NULL, NULL, 0, run_role_list},
    {"role grant-permission", "<role> read|write|readwrite <key> [<end>]", "Grants keys to a role",
     "$ etcdctl role grant-permission web readwrite /web/ --prefix\n", FLAGS(range_rows),
     run_role_grant},
    {"role revoke-permission", "<role> <key> [<end>]", "Revokes keys from a role",
     "The range must be named as it was granted.\n", FLAGS(range_rows), run_role_revoke},
    {.name = NULL}};
