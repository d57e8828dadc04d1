/* secrets and auth: the same commands over sys/mounts and sys/auth, with words of their own. */
#include "vault/cli/api.h"
#include "vault/cli/gotext.h"
#include "vault/cli/mount_body.h"
#include "vault/cli/output.h"
#include "vault/cli/table.h"

#define MOVE_POLL_US 500000 /* the server moves at once as a rule */

struct kind {
    bool auth;
    const char *api;  /* where the table is */
    const char *the;  /* in success lines */
    const char *noun; /* in errors */
    const char *const *columns;
    unsigned ncolumns;
};
static const char *const secrets_columns[] = {"Path", "Type", "Accessor", "Description", NULL};
static const char *const auth_columns[] = {"Path",        "Type",    "Accessor",
                                           "Description", "Version", NULL};
static const struct kind secrets_kind = {
    false, "sys/mounts", "the secrets engine", "secrets engine", secrets_columns, 4};
static const struct kind auth_kind = {true,          "sys/auth",   "the auth method",
                                      "auth method", auth_columns, 5};

static char *api_path(struct cli *c, const struct kind *k, const char *path)
{
    return cli_fmt(c, "%s/%s", k->api, cli_path_trim(c, path));
}

static int enable(struct cli *c, const struct kind *k, const char *type)
{
    bool plugin = strcmp(type, "plugin") == 0 && c->f.plugin_name;
    const char *name = plugin ? c->f.plugin_name : type;
    const char *path = c->f.path && *c->f.path ? c->f.path : name;
    struct json *body = mount_enable_body(c, name), *unused;

    if (!body)
        return 1;
    path = cli_path_dir(c, cli_path_trim(c, path));
    int r = api_json(c, "POST", api_path(c, k, path), body, &unused);
    if (r < 0)
        return api_fail(c, r, "Error enabling %s", k->auth ? cli_fmt(c, "%s auth", name) : name);
    char *what = k->auth ? cli_fmt(c, "%s %s", name, plugin ? "plugin" : "auth method")
                         : cli_fmt(c, "the %s %s", name, plugin ? "plugin" : "secrets engine");
    cli_say(c, "Success! Enabled %s at: %s", what, path);
    return 0;
}

static int disable(struct cli *c, const struct kind *k, const char *arg)
{
    char *path = cli_path_dir(c, cli_path_trim(c, arg));
    struct json *unused;
    int r = api_json(c, "DELETE", api_path(c, k, path), NULL, &unused);

    if (r < 0)
        return api_fail(c, r, "Error disabling %s at %s", k->noun, path);
    cli_say(c, "Success! Disabled %s (if it existed) at: %s", k->the, path);
    return 0;
}

static int tune(struct cli *c, const struct kind *k, const char *arg)
{
    char *path = cli_path_dir(c, cli_path_trim(c, arg));
    struct json *body = mount_tune_body(c), *unused;

    if (!body)
        return 1;
    if (k->auth)
        mount_add_lockout(c, body);
    int r = api_json(c, "POST", cli_fmt(c, "%s/tune", api_path(c, k, path)), body, &unused);
    if (r < 0)
        return api_fail(c, r, "Error tuning %s %s", k->noun, path);
    cli_say(c, "Success! Tuned %s at: %s", k->the, path);
    return 0;
}

static char *member_text(struct cli *c, const struct json *obj, const char *key)
{
    const struct json *v = json_get(obj, key);

    return v && v->kind != JSON_NULL ? go_text(c, v) : cli_fmt(c, "%s", "");
}

static void simple_row(struct table *t, struct cli *c, const struct kind *k, const struct json *m)
{
    table_cell(t, cli_str(c, m->key));
    table_cell(t, member_text(c, m, "type"));
    table_cell(t, member_text(c, m, "accessor"));
    table_cell(t, member_text(c, m, "description"));
    if (k->auth)
        table_cell(t, member_text(c, m, "plugin_version"));
}

static char *ttl_text(struct cli *c, const struct json *m, const char *key)
{
    struct slice type = json_get_str(m, "type");
    int64_t ttl = json_get_i64(json_get(m, "config"), key, 0);

    if (slice_eq_str(type, "system") || slice_eq_str(type, "cubbyhole"))
        return cli_fmt(c, "%s", "");
    return ttl ? cli_fmt(c, "%" PRId64, ttl) : cli_fmt(c, "system");
}

static const char *truth(const struct json *obj, const char *key)
{
    return json_get_bool(obj, key, false) ? "true" : "false";
}

static void detailed_row(struct table *t, struct cli *c, const struct kind *k, const struct json *m)
{
    static const char *const tail[] = {"description",    "uuid",
                                       "plugin_version", "running_plugin_version",
                                       "running_sha256", "deprecation_status"};
    const struct json *options = json_get(m, "options"), *config = json_get(m, "config");

    table_cell(t, cli_str(c, m->key));
    table_cell(t, member_text(c, m, "type"));
    table_cell(t, member_text(c, m, "accessor"));
    table_cell(t, ttl_text(c, m, "default_lease_ttl"));
    table_cell(t, ttl_text(c, m, "max_lease_ttl"));
    table_cell(t, k->auth ? member_text(c, config, "token_type") : truth(config, "force_no_cache"));
    table_cell(t, json_get_bool(m, "local", false) ? "local" : "replicated");
    table_cell(t, truth(m, "seal_wrap"));
    table_cell(t, truth(m, "external_entropy_access"));
    table_cell(t, options && options->kind == JSON_OBJ ? go_text(c, options) : "map[]");
    for (size_t i = 0; i < ARRAY_LEN(tail); i++)
        table_cell(t, member_text(c, m, tail[i]));
}

static int print_mounts(struct cli *c, const struct kind *k, const struct json *mounts)
{
    const char *header[] = {"Path",
                            "Plugin",
                            "Accessor",
                            "Default TTL",
                            "Max TTL",
                            k->auth ? "Token Type" : "Force No Cache",
                            "Replication",
                            "Seal Wrap",
                            "External Entropy Access",
                            "Options",
                            "Description",
                            "UUID",
                            "Version",
                            "Running Version",
                            "Running SHA256",
                            "Deprecation Status",
                            NULL};
    struct table t;

    if (c->detailed)
        table_init(&t, c, header, ARRAY_LEN(header) - 1);
    else
        table_init(&t, c, k->columns, k->ncolumns);
    json_each (m, mounts) {
        if (c->detailed)
            detailed_row(&t, c, k, m);
        else
            simple_row(&t, c, k, m);
    }
    table_print(&t);
    return 0;
}

static int list(struct cli *c, const struct kind *k)
{
    struct json *answer;
    int r = api_json(c, "GET", k->api, NULL, &answer);

    if (r < 0)
        return api_fail(c, r, "Error listing %s",
                        k->auth ? "enabled authentications" : "secrets engines");
    struct json *mounts = json_get(answer, "data");
    if (!mounts || mounts->kind != JSON_OBJ)
        return cli_fail(c, 2, "Error listing %s: the answer holds no mounts", k->noun);
    output_sort(mounts);
    return c->format == CLI_TABLE ? print_mounts(c, k, mounts) : output_data(c, mounts);
}

/* success, failure, or asked again until one of them. */
static int wait_moved(struct cli *c, const struct kind *k, const char *from, const char *to,
                      const char *id)
{
    struct json *answer;

    for (;;) {
        int r = api_json(c, "GET", cli_fmt(c, "sys/remount/status/%s", id), NULL, &answer);
        if (r < 0)
            return api_fail(c, r, "Error checking migration status of %s %s to %s", k->noun, from,
                            to);
        const struct json *info = json_get(json_get(answer, "data"), "migration_info");
        struct slice status = json_get_str(info, "status");
        if (slice_eq_str(status, "success")) {
            cli_say(c, "Success! Finished moving %s %s to %s, with migration ID %s", k->noun, from,
                    to, id);
            return 0;
        }
        if (slice_eq_str(status, "failure"))
            return cli_fail(c, 2,
                            "Failure! Error encountered moving %s %s to %s, with migration ID %s",
                            k->noun, from, to, id);
        cli_say(c, "Waiting for terminal status in migration of %s %s to %s, with migration ID %s",
                k->noun, from, to, id);
        usleep(MOVE_POLL_US);
    }
}

/* The path in the table of mounts. An auth method may be named with or without "auth/". */
static struct json *mount_path(struct cli *c, const struct kind *k, const char *path)
{
    bool bare = k->auth && !slice_starts(slice_str(path), SLICE_LIT("auth/"));

    return json_fmt(&c->a, "%s%s", bare ? "auth/" : "", path);
}

static int move(struct cli *c, const struct kind *k, char **argv)
{
    char *from = cli_path_dir(c, cli_path_trim(c, argv[0]));
    char *to = cli_path_dir(c, cli_path_trim(c, argv[1]));
    struct json *body = json_obj(&c->a), *answer;

    json_set_cstr(body, "from", mount_path(c, k, from));
    json_set_cstr(body, "to", mount_path(c, k, to));
    int r = api_json(c, "POST", "sys/remount", body, &answer);
    if (r < 0)
        return api_fail(c, r, "Error moving %s %s to %s", k->noun, from, to);
    struct slice id = json_get_str(json_get(answer, "data"), "migration_id");
    if (!id.n) { /* a server of 2016 has moved already */
        cli_say(c, "Success! Moved %s %s to: %s", k->noun, from, to);
        return 0;
    }
    cli_say(c, "Started moving %s %s to %s, with migration ID %s", k->noun, from, to,
            cli_str(c, id));
    return wait_moved(c, k, from, to, cli_str(c, id));
}

#define KIND_COMMANDS(k)                                                                           \
    static int k##_enable(struct cli *c, int argc, char **argv)                                    \
    {                                                                                              \
        return enable(c, &k##_kind, argv[0]);                                                      \
    }                                                                                              \
    static int k##_disable(struct cli *c, int argc, char **argv)                                   \
    {                                                                                              \
        return disable(c, &k##_kind, argv[0]);                                                     \
    }                                                                                              \
    static int k##_tune(struct cli *c, int argc, char **argv)                                      \
    {                                                                                              \
        return tune(c, &k##_kind, argv[0]);                                                        \
    }                                                                                              \
    static int k##_list(struct cli *c, int argc, char **argv)                                      \
    {                                                                                              \
        return list(c, &k##_kind);                                                                 \
    }                                                                                              \
    static int k##_move(struct cli *c, int argc, char **argv)                                      \
    {                                                                                              \
        return move(c, &k##_kind, argv);                                                           \
    }
KIND_COMMANDS(secrets)
KIND_COMMANDS(auth)

/* The help of an auth method as the server has it. */
static int auth_help(struct cli *c, int argc, char **argv)
{
    struct api_answer a;
    char *path = cli_fmt(c, "auth/%s", cli_path_trim(c, argv[0]));
    int r = api_call(c, &(struct api_call){"GET", path, .query = "help=1"}, &a);

    if (r < 0)
        return api_fail(c, r, "Error listing help for %s", argv[0]);
    cli_say(c, "%s", cli_str(c, json_get_str(a.json, "help")));
    return 0;
}

static const struct opt group_rows[] = {OPT_END};
static const struct opt enable_rows[] = {
    MOUNT_SETTING_ROWS,
    OPT_STR("path", F(path), .help = "Where it shall be; default: its type"),
    OPT_BOOL("local", F(local), .help = "Not replicated"),
    OPT_BOOL("seal-wrap", F(seal_wrap), .help = "Wrapped by the seal too"),
    OPT_BOOL("external-entropy-access", F(external_entropy_access),
             .help = "May use the seal's randomness"),
    OPT_BOOL("force-no-cache", F(force_no_cache), .help = "Without cache"),
    OPT_STR("plugin-name", F(plugin_name), .help = "Name of the plugin"),
    OPT_END};
static const struct opt tune_rows[] = {MOUNT_SETTING_ROWS, OPT_END};
static const struct opt auth_tune_rows[] = {
    MOUNT_SETTING_ROWS,
    OPT_I64("user-lockout-threshold", F(user_lockout_threshold),
            .help = "Failed logins after which a user is locked out"),
    OPT_STR("user-lockout-duration", F(user_lockout_duration), .arg = "DURATION",
            .help = "How long a user is locked out"),
    OPT_STR("user-lockout-counter-reset-duration", F(user_lockout_counter_reset_duration),
            .arg = "DURATION", .help = "How long a failure counts"),
    OPT_BOOL("user-lockout-disable", F(user_lockout_disable), .help = "Lock nobody out"),
    OPT_END};
static const struct opt http_rows[] = {CLI_HTTP_ROWS, OPT_END};
static const struct opt list_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, OPT_END};

const struct cli_command mount_commands[] = {
    {"secrets", NULL, "Interact with secrets engines", NULL, 0, 0, 0, group_rows, NULL},
    {"secrets enable", "[options] TYPE", "Enable a secrets engine",
     "      $ vault secrets enable -path=my-kv -version=2 kv\n", 1, 1, 0, enable_rows,
     secrets_enable},
    {"secrets disable", "[options] PATH", "Disable a secrets engine; its secrets are revoked", NULL,
     1, 1, CLI_PATH_ARG, http_rows, secrets_disable},
    {"secrets list", "[options]", "List enabled secrets engines", NULL, 0, 0, 0, list_rows,
     secrets_list},
    {"secrets tune", "[options] PATH", "Tune a secrets engine configuration",
     "      $ vault secrets tune -default-lease-ttl=72h pki/\n", 1, 1, CLI_PATH_ARG, tune_rows,
     secrets_tune},
    {"secrets move", "[options] SOURCE DESTINATION", "Move a secrets engine to a new path", NULL, 2,
     2, CLI_PATH_ARG, http_rows, secrets_move},
    {"auth enable", "[options] TYPE", "Enables a new auth method",
     "      $ vault auth enable userpass\n", 1, 1, 0, enable_rows, auth_enable},
    {"auth disable", "[options] PATH", "Disables an auth method; its tokens are revoked", NULL, 1,
     1, 0, http_rows, auth_disable},
    {"auth list", "[options]", "Lists enabled auth methods", NULL, 0, 0, 0, list_rows, auth_list},
    {"auth tune", "[options] PATH", "Tunes an auth method configuration",
     "      $ vault auth tune -user-lockout-threshold=10 -user-lockout-duration=5m userpass/\n", 1,
     1, 0, auth_tune_rows, auth_tune},
    {"auth move", "[options] SOURCE DESTINATION", "Move an auth method to a new path", NULL, 2, 2,
     0, http_rows, auth_move},
    {"auth help", "[options] TYPE | PATH", "Prints usage for an auth method", NULL, 1, 1, 0,
     http_rows, auth_help},
    {0},
};
