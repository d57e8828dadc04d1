/* kv metadata: what is kept about a key beside its versions. */
#include "vault/cli/kv_path.h"
#include "vault/cli/output.h"

static int by_number(const void *a, const void *b)
{
    int64_t x = strtoll(*(char *const *)a, NULL, 10), y = strtoll(*(char *const *)b, NULL, 10);

    return (x > y) - (x < y);
}

/* Vault's command line prints the authors of a version as JSON. */
static void authors_to_text(struct cli *c, struct json *version)
{
    static const char *const names[] = {"created_by", "deleted_by"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        struct json *author = json_get(version, names[i]);
        if (!author || author->kind != JSON_OBJ)
            continue;
        json_sort(author);
        json_set_cstr(version, names[i], json_str(&c->a, json_text(&c->a, author)));
    }
}

static void print_versions(struct cli *c, const struct json *versions)
{
    cleanup_free char **names = xcalloc(versions->n + 1, sizeof *names);
    size_t n = 0;

    json_each (it, versions)
        names[n++] = cli_str(c, it->key);
    qsort(names, n, sizeof *names, by_number);
    for (size_t i = 0; i < n; i++) {
        fputc('\n', c->out);
        authors_to_text(c, json_get(versions, names[i]));
        kv_print_map(c, cli_fmt(c, "Version %s", names[i]), json_get(versions, names[i]));
    }
}

static int cmd_get(struct cli *c, int argc, char **argv)
{
    struct kv_path p;
    struct api_secret *s;
    int r = kv_resolve_v2(c, argv[0], "Metadata", &p);

    if (r)
        return r;
    char *path = kv_api_path(c, &p, "metadata");
    r = api_read(c, path, NULL, &s);
    if (r < 0)
        return api_fail(c, r, "Error reading %s", path);
    if (!s)
        return cli_fail(c, 2, "No value found at %s", path);
    if (c->f.field && *c->f.field)
        return output_field(c, s, c->f.field);
    if (s->wrap_info || c->format != CLI_TABLE)
        return output_secret(c, s);
    struct json *versions = json_get(s->data, "versions");
    if (!versions || versions->kind != JSON_OBJ)
        return cli_fail(c, 2, "No value found at %s", path);
    versions = json_clone(&c->a, versions);
    json_remove(s->data, SLICE_LIT("versions"));
    kv_print_path(c, "Metadata Path", path);
    kv_print_map(c, "Metadata", s->data);
    print_versions(c, versions);
    return 0;
}

/* What the flags say; NULL after telling. Removing is setting null: only a patch does that. */
static struct json *settings(struct cli *c)
{
    struct arena *a = &c->a;
    struct json *body = json_obj(a), *custom = NULL;

    if (c->f.max_versions >= 0)
        json_set_cstr(body, "max_versions", json_i64(a, c->f.max_versions));
    if (cli_given(c, "cas-required"))
        json_set_cstr(body, "cas_required", json_bool(a, c->f.cas_required));
    if (c->f.delete_version_after)
        json_set_cstr(body, "delete_version_after",
                      json_cstr(a, cli_duration(c, c->f.delete_version_after)));
    if (c->f.custom_metadata || c->f.remove_custom_metadata) {
        custom = cli_pairs(c, "custom-metadata", c->f.custom_metadata);
        if (!custom)
            return NULL;
        for (char **key = c->f.remove_custom_metadata; key && *key; key++)
            json_set_cstr(custom, *key, json_null(a));
        json_set_cstr(body, "custom_metadata", custom);
    }
    return body;
}

static int change(struct cli *c, const char *arg, bool patch)
{
    struct kv_path p;
    struct api_secret *s;
    struct json *body = settings(c);

    if (!body)
        return 1;
    int r = kv_resolve_v2(c, arg, "Metadata", &p);
    if (r)
        return r;
    char *path = kv_api_path(c, &p, "metadata");
    r = patch ? api_patch(c, path, body, &s) : api_write(c, path, body, &s);
    if (r < 0)
        return api_fail(c, r, "Error writing data to %s", path);
    return kv_print_written(c, path, false, s);
}

static int cmd_put(struct cli *c, int argc, char **argv)
{
    return change(c, argv[0], false);
}

static int cmd_patch(struct cli *c, int argc, char **argv)
{
    return change(c, argv[0], true);
}

static int cmd_delete(struct cli *c, int argc, char **argv)
{
    struct kv_path p;
    struct api_secret *s;
    int r = kv_resolve_v2(c, argv[0], "Metadata", &p);

    if (r)
        return r;
    char *path = kv_api_path(c, &p, "metadata");
    r = api_delete(c, path, NULL, &s);
    if (r < 0)
        return api_fail(c, r, "Error deleting %s", path);
    if (c->format == CLI_TABLE)
        cli_say(c, "Success! Data deleted (if it existed) at: %s", path);
    return 0;
}

#define SETTING_ROWS                                                                               \
    CLI_HTTP_ROWS, CLI_FORMAT_ROWS, CLI_MOUNT_ROW,                                                 \
        OPT_I64("max-versions", F(max_versions), .def = "-1",                                      \
                .help = "How many versions to keep"),                                              \
        OPT_BOOL("cas-required", F(cas_required), .help = "Writes must name the version"),         \
        OPT_STR("delete-version-after", F(delete_version_after), .arg = "DURATION",                \
                .help = "Versions are deleted after that time"),                                   \
        OPT_LIST("custom-metadata", F(custom_metadata), .arg = "K=V",                              \
                 .help = "Your own metadata; may be repeated")

static const struct opt group_rows[] = {OPT_END};
static const struct opt get_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, CLI_FIELD_ROW, CLI_MOUNT_ROW,
                                      OPT_END};
static const struct opt put_rows[] = {SETTING_ROWS, OPT_END};
static const struct opt patch_rows[] = {
    SETTING_ROWS,
    OPT_LIST("remove-custom-metadata", F(remove_custom_metadata), .help = "A key to remove"),
    OPT_END};
static const struct opt delete_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, CLI_MOUNT_ROW, OPT_END};

const struct cli_command kv_metadata_commands[] = {
    {"kv metadata", NULL, "Interact with Vault's Key-Value storage", NULL, 0, 0, 0, group_rows,
     NULL},
    {"kv metadata get", "[options] KEY", "Retrieves key metadata from the KV store", NULL, 1, 1,
     CLI_PATH_ARG, get_rows, cmd_get},
    {"kv metadata put", "[options] KEY", "Sets or updates key settings in the KV store", NULL, 1, 1,
     CLI_PATH_ARG, put_rows, cmd_put},
    {"kv metadata patch", "[options] KEY", "Patches key settings in the KV store", NULL, 1, 1,
     CLI_PATH_ARG, patch_rows, cmd_patch},
    {"kv metadata delete", "[options] KEY",
     "Deletes all versions and metadata for a key in the KV store", NULL, 1, 1, CLI_PATH_ARG,
     delete_rows, cmd_delete},
    {0},
};
