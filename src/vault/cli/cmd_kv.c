/* kv get, put, patch, list, delete and enable-versioning: both versions of the engine alike. */
#include "vault/cli/kv_walk.h"
#include "vault/cli/kvargs.h"
#include "vault/cli/output.h"

static char *data_path(struct cli *c, const struct kv_path *p)
{
    return p->v2 ? kv_api_path(c, p, "data") : cli_fmt(c, "%s", p->key);
}

/* A field of version 2 lies in the inner data; "data" itself means the whole unless there is one
 * of that name. */
static int get_field(struct cli *c, const struct api_secret *s, bool v2, const char *path)
{
    struct json *inner = json_get(s->data, "data");

    if (!v2)
        return output_field(c, s, c->f.field);
    if (!inner || inner->kind != JSON_OBJ)
        return cli_fail(c, 2, "No data found at %s", path);
    if (strcmp(c->f.field, "data") == 0 && !json_get(inner, "data"))
        return output_field(c, s, "data");
    return output_map_field(c, inner, c->f.field);
}

static int get_table(struct cli *c, const struct api_secret *s, bool v2, const char *path)
{
    struct json *meta = v2 ? json_get(s->data, "metadata") : NULL;
    struct json *data = v2 ? json_get(s->data, "data") : s->data;

    output_warnings(c, s);
    if (v2)
        kv_print_path(c, "Secret Path", path);
    if (meta && meta->kind == JSON_OBJ) {
        kv_print_map(c, "Metadata", meta);
        cli_say(c, "%s", "");
    }
    /* A deleted version has its metadata alone. */
    return data && data->kind == JSON_OBJ ? kv_print_map(c, "Data", data) : 0;
}

static int cmd_get(struct cli *c, int argc, char **argv)
{
    struct json *params = NULL;
    struct kv_path p;
    struct api_secret *s;
    int r = kv_resolve(c, argv[0], &p);

    if (r)
        return r;
    char *path = data_path(c, &p);
    if (p.v2 && c->f.version > 0) {
        params = json_obj(&c->a);
        json_set_cstr(params, "version", json_i64(&c->a, c->f.version));
    }
    r = api_read(c, path, params, &s);
    if (r < 0)
        return api_fail(c, r, "Error reading %s", path);
    if (!s)
        return cli_fail(c, 2, "No value found at %s", path);
    if (c->f.field && *c->f.field)
        return get_field(c, s, p.v2, path);
    return s->wrap_info || c->format != CLI_TABLE ? output_secret(c, s)
                                                  : get_table(c, s, p.v2, path);
}

/* {"data": data, "options": {"cas": n}} */
static struct json *v2_body(struct cli *c, struct json *data, int64_t cas, bool with_cas)
{
    struct json *body = json_obj(&c->a), *options = json_obj(&c->a);

    if (with_cas)
        json_set_cstr(options, "cas", json_i64(&c->a, cas));
    json_set_cstr(body, "data", data);
    json_set_cstr(body, "options", options);
    return body;
}

static int parse_data(struct cli *c, int argc, char **argv, struct json **ret)
{
    struct err e = {0};

    if (kvargs_parse(c, argc - 1, argv + 1, ret, &e) < 0)
        return cli_fail(c, 1, "Failed to parse K=V data: %s", e.msg);
    return 0;
}

static int cmd_put(struct cli *c, int argc, char **argv)
{
    struct json *data;
    struct kv_path p;
    struct api_secret *s;

    if (argc == 1)
        return cli_fail(c, 1, "Must supply data");
    int r = parse_data(c, argc, argv, &data);
    r = r ? r : kv_resolve(c, argv[0], &p);
    if (r)
        return r;
    char *path = data_path(c, &p);
    r = api_write(c, path, p.v2 ? v2_body(c, data, c->f.cas, c->f.cas >= 0) : data, &s);
    if (r < 0)
        return api_fail(c, r, "Error writing data to %s", path);
    return kv_print_written(c, path, p.v2, s);
}

/* The version of a secret read for a patch, and its data; 0 or the exit code after telling. */
static int read_for_change(struct cli *c, const char *path, struct json **ret_data,
                           int64_t *ret_version)
{
    struct api_answer a;
    int r = api_call(c, &(struct api_call){"GET", path, .aside = true, .good = {404}}, &a);
    const struct json *found = json_get(a.json, "data");
    const struct json *meta = json_get(found, "metadata");

    if (r < 0)
        return api_fail(c, r, "Error doing pre-read at %s", path);
    if (!found)
        return cli_fail(c, 2, "No value found at %s", path);
    if (!meta || meta->kind != JSON_OBJ)
        return cli_fail(c, 2, "No metadata found at %s; patch only works on existing data", path);
    struct json *data = json_get(found, "data");
    if (!data || data->kind != JSON_OBJ)
        return cli_fail(c, 2, "No data found at %s; patch only works on existing data", path);
    *ret_data = json_clone(&c->a, data);
    *ret_version = json_get_i64(meta, "version", 0);
    return 0;
}

static int patch_by_rewriting(struct cli *c, const char *path, const struct json *change)
{
    struct json *data = NULL;
    struct api_secret *s;
    int64_t version = 0;
    int r = read_for_change(c, path, &data, &version);

    if (r)
        return r;
    if (c->f.cas > 0 && c->f.cas != version)
        return cli_fail(
            c, 2,
            "Error writing data to %s: check-and-set parameter did not match the current version",
            path);
    json_each (it, change) {
        if (it->kind == JSON_NULL)
            json_remove(data, it->key);
        else
            json_set(data, it->key, json_clone(&c->a, it));
    }
    r = api_write(c, path, v2_body(c, data, version, true), &s);
    if (r < 0)
        return api_fail(c, r, "Error writing data to %s", path);
    return kv_print_written(c, path, true, s);
}

static int patch_by_merging(struct cli *c, const char *path, struct json *change, bool may_rewrite)
{
    struct json *body = v2_body(c, json_clone(&c->a, change), c->f.cas, c->f.cas > 0);
    struct api_answer a;
    int r = api_call(c,
                     &(struct api_call){"PATCH", path, .body = body,
                                        .content_type = "application/merge-patch+json"},
                     &a);

    /* 405: a server before 1.9. 403: a policy from before there was a patch capability. */
    if (may_rewrite && (a.status == 405 || a.status == 403)) {
        r = patch_by_rewriting(c, path, change);
        if (r == 0 && a.status == 403)
            cli_warn(c,
                     "Data was written to %s but we recommend that you add the \"patch\" "
                     "capability to your ACL policy in order to use HTTP PATCH in the future.",
                     path);
        return r;
    }
    if (r < 0)
        return api_fail(c, r, "Error writing data to %s", path);
    return kv_print_written(c, path, true, secret_of(c, a.json));
}

static int cmd_patch(struct cli *c, int argc, char **argv)
{
    const char *method = c->f.method ? c->f.method : "";
    struct json *change;
    struct kv_path p;

    if (argc == 1 && !c->f.remove_data)
        return cli_fail(c, 1, "Must supply data");
    int r = parse_data(c, argc, argv, &change);
    r = r ? r : kv_resolve(c, argv[0], &p);
    if (r)
        return r;
    if (!p.v2)
        return cli_fail(c, 2, "K/V engine mount must be version 2 for patch support");
    for (char **key = c->f.remove_data; key && *key; key++)
        json_set_cstr(change, *key, json_null(&c->a));
    char *path = data_path(c, &p);
    if (strcmp(method, "rw") == 0)
        return patch_by_rewriting(c, path, change);
    if (!*method || strcmp(method, "patch") == 0)
        return patch_by_merging(c, path, change, !*method);
    return cli_fail(c, 2, "Unsupported method provided to -method flag: %s", method);
}

static int cmd_list(struct cli *c, int argc, char **argv)
{
    struct kv_path p;
    struct api_secret *s;

    if (!argc && !(c->f.mount && *c->f.mount))
        return cli_fail(c, 1, "Not enough arguments (expected 1, got 0)");
    int r = kv_resolve(c, argc ? argv[0] : "", &p);
    if (r)
        return r;
    if (c->f.recursive)
        return kv_list_recursive(c, &p);
    char *path = p.v2 ? kv_api_path(c, &p, "metadata") : cli_fmt(c, "%s", p.key);
    r = api_list(c, path, &s);
    if (r < 0)
        return api_fail(c, r, "Error listing %s", path);
    if (s && s->wrap_info)
        return output_secret(c, s);
    if (output_keys(s))
        return output_list(c, s);
    if (c->format != CLI_TABLE) {
        output_data(c, json_obj(&c->a));
        return 2;
    }
    return cli_fail(c, 2, s ? "No entries found at %s" : "No value found at %s", path);
}

static int cmd_enable_versioning(struct cli *c, int argc, char **argv)
{
    char *mount = cli_path_trim(c, argv[0]);
    struct json *body = json_obj(&c->a), *options = json_obj(&c->a), *unused;

    json_set_cstr(options, "version", json_cstr(&c->a, "2"));
    json_set_cstr(body, "options", options);
    int r = api_json(c, "POST", cli_fmt(c, "sys/mounts/%s/tune", mount), body, &unused);
    if (r < 0)
        return api_fail(c, r, "Error tuning secrets engine %s", mount);
    cli_say(c, "Success! Tuned the secrets engine at: %s/", mount);
    return 0;
}

static const struct opt group_rows[] = {OPT_END};
static const struct opt get_rows[] = {
    CLI_HTTP_ROWS,
    CLI_FORMAT_ROWS,
    CLI_FIELD_ROW,
    CLI_MOUNT_ROW,
    OPT_I64("version", F(version), .help = "This version instead of the newest"),
    OPT_END};
static const struct opt put_rows[] = {
    CLI_HTTP_ROWS,
    CLI_FORMAT_ROWS,
    CLI_FIELD_ROW,
    CLI_MOUNT_ROW,
    OPT_I64("cas", F(cas), .def = "-1",
            .help = "Write only if the key's version is this one; 0: only if it is new"),
    OPT_END};
static const struct opt patch_rows[] = {
    CLI_HTTP_ROWS,
    CLI_FORMAT_ROWS,
    CLI_FIELD_ROW,
    CLI_MOUNT_ROW,
    OPT_I64("cas", F(cas), .help = "Write only if the key's version is this one"),
    OPT_STR("method", F(method), .help = "patch: HTTP PATCH only; rw: read, change, write"),
    OPT_LIST("remove-data", F(remove_data), .help = "A key to remove; may be repeated"),
    OPT_END};
static const struct opt list_rows[] = {
    CLI_HTTP_ROWS, CLI_FORMAT_ROWS, CLI_MOUNT_ROW,
    OPT_BOOL("recursive", F(recursive),
             .help = "The secrets of all directories below it that you may list"),
    OPT_END};
static const struct opt search_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, CLI_MOUNT_ROW, OPT_END};
static const struct opt http_rows[] = {CLI_HTTP_ROWS, OPT_END};

const struct cli_command kv_commands[] = {
    {"kv", NULL, "Interact with Vault's Key-Value storage",
     "      $ vault kv put -mount=secret my-app/database user=ann password=-\n"
     "      $ vault kv get -mount=secret my-app/database\n",
     0, 0, 0, group_rows, NULL},
    {"kv get", "[options] KEY", "Retrieves data from the KV store",
     "      $ vault kv get -mount=secret foo\n      $ vault kv get -version=1 secret/foo\n", 1, 1,
     CLI_PATH_ARG, get_rows, cmd_get},
    {"kv put", "[options] KEY [DATA]", "Sets or updates data in the KV store",
     "      $ vault kv put -mount=secret foo bar=baz\n"
     "      $ vault kv put -mount=secret -cas=1 foo @data.json\n",
     1, CLI_ARGS_ANY, CLI_PATH_ARG, put_rows, cmd_put},
    {"kv patch", "[options] KEY [DATA]", "Sets or updates data in the KV store without overwriting",
     "      $ vault kv patch -mount=secret foo bar=baz\n"
     "      $ vault kv patch -mount=secret -remove-data=bar foo\n",
     1, CLI_ARGS_ANY, CLI_PATH_ARG, patch_rows, cmd_patch},
    {"kv list", "[options] PATH", "List data or secrets", "      $ vault kv list secret/my-app/\n",
     0, 1, CLI_PATH_ARG, list_rows, cmd_list},
    {"kv search", "[options] PATTERN [PATH]", "Finds secrets by their names",
     "  Prints the paths that contain PATTERN in any letter case, where * stands for any text.\n"
     "  Without a PATH, all kv mounts are searched. No secret is read.\n\n"
     "      $ vault kv search postgres\n      $ vault kv search 'prod*key' secret/team-a\n",
     1, 2, 0, search_rows, kv_search},
    {"kv enable-versioning", "[options] PATH", "Turns on versioning for a KV store",
     "      $ vault kv enable-versioning secret\n", 1, 1, CLI_PATH_ARG, http_rows,
     cmd_enable_versioning},
    {0},
};
