/* stead kubernetes database: a connection and a role of vault's database engine, for one namespace.
 */
#include "cli/ask.h"
#include "fleet/client/vault.h"
#include "fleet/cmd/command.h"
#include "fleet/core/kube_rules.h"
#include "fleet/machine/found.h"

/* The SQL that creates a temporary database user. What the user creates belongs to the shared role,
 * so the next pod can use it, and the user can be dropped. */
#define CREATE_USER                                                                                \
    "CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' IN ROLE " \
    "\"%s\"; "                                                                                     \
    "ALTER ROLE \"{{name}}\" SET ROLE \"%s\";"

static int mount_engine(struct fleet *f, struct err *e)
{
    struct json *mounts = NULL;
    const int r = vault_call(f, "GET", "sys/mounts", NULL, &mounts, e);
    const struct json *mount = json_get(json_get(mounts, "data"), "database/");

    if (mount && !slice_eq_str(json_get_str(mount, "type"), "database"))
        return err_say(e, ERR_CONFIG, "vault has another engine at database/");
    return r < 0 || mount ? r
                          : vault_call(f, "POST", "sys/mounts/database",
                                       text_object(&f->a, "type", "database", NULL), NULL, e);
}

static const char *take_password(struct fleet *f)
{
    cleanup_free char *line = isatty(STDIN_FILENO) ? ask_secret("Password: ") : ask_line(NULL);
    const char *password = text_fmt(&f->a, "%s", line);

    explicit_bzero(line, strlen(line));
    return password;
}

/* Writes vault's role. One that exists keeps its lifetimes, which the operator may have changed. */
static int write_role(struct fleet *f, const char *name, const char *sql_role, struct err *e)
{
    const char *path = text_fmt(&f->a, "database/roles/%s", name);
    struct json *users =
        text_object(&f->a, "db_name", name, "creation_statements",
                    text_fmt(&f->a, CREATE_USER, sql_role, sql_role), "revocation_statements",
                    "DROP ROLE IF EXISTS \"{{name}}\";", NULL);
    const int r = vault_call(f, "GET", path, NULL, NULL, e);

    if (r == ERR_NOT_FOUND)
        json_set_cstr(users, "default_ttl", json_cstr(&f->a, "24h"));
    else if (r < 0)
        return r;
    return vault_call(f, "POST", path, users, NULL, e);
}

/* Has vault create one database user as a test. A missing role or right would otherwise show only
 * in a pod's events. */
static int try_user(struct fleet *f, const char *name, struct err *e)
{
    struct json *user = NULL;
    const int r = vault_call(f, "GET", text_fmt(&f->a, "database/creds/%s", name), NULL, &user, e);

    return r
               ?: vault_call(
                      f, "PUT", "sys/leases/revoke",
                      text_object(&f->a, "lease_id", text_member(&f->a, user, "lease_id"), NULL),
                      NULL, e);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    struct arena *a = &f->a;
    char space[64], role[64], user[64];
    int end = 0, host = 0;

    if (sscanf(args[0], "%63[a-z0-9-]/%63[a-z0-9_-]%n", space, role, &end) != 2 || args[0][end])
        return err_say(e, ERR_USAGE, "expected NAMESPACE/ROLE in lower case, such as shop/web");
    if (sscanf(args[1], "postgre%*[sql]://%63[^:@/]@%n", user, &host) != 1 || !host)
        return err_say(
            e, ERR_USAGE,
            "expected postgresql://USER@HOST/DATABASE, with the password on standard input");
    int r = fleet_load_member(f, ROLE_SERVER, e);
    if (r != 0)
        return r;
    if (!kube_has_addon(&f->roster.settings, ADDON_VAULT))
        return err_say(e, ERR_CONFIG,
                       "this needs 'stead kubernetes enable', with the addon " ADDON_VAULT);
    if (found_take_root_token(f, e) < 0)
        return err_say(
            e, ERR_CONFIG,
            "this changes vault: type 'stead vault login' as an administrator, or set VAULT_TOKEN");
    const char *name = text_fmt(a, "%s.%s", space, role);
    const struct json *connection = text_object(
        a, "plugin_name", "postgresql-database-plugin", "allowed_roles", name, "connection_url",
        text_fmt(a, "postgresql://{{username}}:{{password}}@%s", args[1] + host), "username", user,
        "password", take_password(f), NULL);
    r = mount_engine(f, e)
            ?: vault_call(f, "POST", text_fmt(a, "database/config/%s", name), connection, NULL, e);
    r = r ?: write_role(f, name, role, e) ?: try_user(f, name, e);
    if (r == 0)
        printf("Each pod in the namespace %s gets a user of its own from this volume:\n"
               "  csi: {driver: vault.stead, volumeAttributes: {path: database/creds/%s}}\n",
               space, name);
    return r;
}

const struct command command_kubernetes_database = {
    "kubernetes database",
    "NAMESPACE/ROLE postgresql://USER@HOST/DATABASE",
    "Has vault give each pod of the namespace a PostgreSQL user in ROLE. It asks for the password "
    "of USER, "
    "who creates them. Type it on a server, after 'stead vault login' or with VAULT_TOKEN set.\n",
    .n_arguments = 2,
    .run = run,
};
