#include "vault/cli/api.h"
#include "vault/cli/output.h"

static int cmd_list(struct cli *c, int argc, char **argv)
{
    static const char *const types[] = {"auth", "database", "secret"};
    struct json *answer, *by_type = json_obj(&c->a);
    const bool all =
        !argc || !*argv[0] || strcmp(argv[0], "unknown") == 0; /* Upstream's word for any type. */
    bool known = all;

    for (size_t i = 0; !known && i < ARRAY_LEN(types); i++)
        known = strcmp(argv[0], types[i]) == 0;
    if (!known)
        return cli_fail(c, 2, "Error parsing type: \"%s\" is not a supported plugin type", argv[0]);
    int r = api_json(c, "GET", "sys/plugins/catalog", NULL, &answer);
    if (r < 0)
        return api_fail(c, r, "Error listing available plugins");
    const struct json *data = json_get(answer, "data");
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        struct json *names = json_get(data, types[i]);
        if (names && (all || strcmp(argv[0], types[i]) == 0))
            json_set_cstr(by_type, types[i], json_clone(&c->a, names));
    }
    return output_map(c, by_type);
}

static int cmd_info(struct cli *c, int argc, char **argv)
{
    char *path = cli_fmt(c, "sys/plugins/catalog/%s/%s", argv[0], argv[1]);
    struct api_secret *s;
    int r = api_read(c, path, NULL, &s);

    if (r < 0)
        return api_fail(c, r, "Error reading plugin named %s", argv[1]);
    if (!s || !s->data)
        return cli_fail(c, 2, "No value found for plugin \"%s\"", argv[1]);
    return c->f.field && *c->f.field ? output_map_field(c, s->data, c->f.field)
                                     : output_map(c, s->data);
}

static const struct opt group_rows[] = {OPT_END};
static const struct opt list_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, OPT_END};
static const struct opt info_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, CLI_FIELD_ROW, OPT_END};

const struct cli_command plugin_commands[] = {
    {"plugin", NULL, "Interact with Vault plugins and catalog", NULL, 0, 0, 0, group_rows, NULL},
    {"plugin list", "[options] [auth|database|secret]", "Lists available plugins", NULL, 0, 1, 0,
     list_rows, cmd_list},
    {"plugin info", "[options] TYPE NAME", "Read information about a plugin in the catalog", NULL,
     2, 2, 0, info_rows, cmd_info},
    {0},
};
