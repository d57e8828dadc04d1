/* read, write, patch, list, delete, unwrap: the paths of the API as they are. */
#include "vault/cli/api.h"
#include "vault/cli/kvargs.h"
#include "vault/cli/output.h"

/* K=V words as the query; NULL without any. 0, or 1 after telling. */
static int params_of(struct cli *c, int n, char **words, struct json **ret)
{
    struct err e = {0};

    *ret = NULL;
    if (n == 0)
        return 0;
    if (kvargs_strings(c, n, words, ret, &e) < 0)
        return cli_fail(c, 1, "Failed to parse K=V data: %s", e.msg);
    return 0;
}

static int print_secret(struct cli *c, const struct api_secret *s)
{
    return c->f.field && *c->f.field ? output_field(c, s, c->f.field) : output_secret(c, s);
}

static int read_raw(struct cli *c, const char *path, const struct json *params)
{
    struct api_answer a;
    int r = api_call(c, &(struct api_call){"GET", path, .query = api_query(c, params)}, &a);

    if (r < 0)
        return api_fail(c, r, "Error reading %s", path);
    if (!a.body.n)
        return cli_fail(c, 2, "No value found at %s", path);
    fwrite(a.body.p, 1, a.body.n, c->out);
    return 0;
}

static int cmd_read(struct cli *c, int argc, char **argv)
{
    char *path = cli_path_trim(c, argv[0]);
    struct api_secret *s;
    struct json *params;

    if (params_of(c, argc - 1, argv + 1, &params))
        return 1;
    if (c->format == CLI_RAW && !(c->f.field && *c->f.field))
        return read_raw(c, path, params);
    int r = api_read(c, path, params, &s);
    if (r < 0)
        return api_fail(c, r, "Error reading %s", path);
    return s ? print_secret(c, s) : cli_fail(c, 2, "No value found at %s", path);
}

static int cmd_list(struct cli *c, int argc, char **argv)
{
    char *path = cli_path_trim(c, argv[0]);
    struct api_secret *s;
    int r = api_list(c, path, &s);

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
    if (s && !s->data)
        return output_secret(c, s);
    return cli_fail(c, 2, s ? "No entries found at %s" : "No value found at %s", path);
}

static int written(struct cli *c, int r, const struct api_secret *s, const char *path)
{
    if (r < 0)
        return api_fail(c, r, "Error writing data to %s", path);
    if (s)
        return print_secret(c, s);
    if (c->format == CLI_TABLE)
        cli_say(c, "Success! Data written to: %s", path);
    return 0;
}

static int write_or_patch(struct cli *c, int argc, char **argv, bool patch)
{
    char *path = cli_path_trim(c, argv[0]);
    struct err e = {0};
    struct api_secret *s;
    struct json *data;

    if (argc == 1 && !c->f.force)
        return cli_fail(c, 1, "Must supply data or use -force");
    if (kvargs_parse(c, argc - 1, argv + 1, &data, &e) < 0)
        return cli_fail(c, 1, "Failed to parse K=V data: %s", e.msg);
    int r =
        patch ? api_patch(c, path, data, &s) : api_write(c, path, data->first ? data : NULL, &s);
    return written(c, r, s, path);
}

static int cmd_write(struct cli *c, int argc, char **argv)
{
    return write_or_patch(c, argc, argv, false);
}

static int cmd_patch(struct cli *c, int argc, char **argv)
{
    return write_or_patch(c, argc, argv, true);
}

static int cmd_delete(struct cli *c, int argc, char **argv)
{
    char *path = cli_path_trim(c, argv[0]);
    struct api_secret *s;
    struct json *params;

    if (params_of(c, argc - 1, argv + 1, &params))
        return 1;
    int r = api_delete(c, path, params, &s);
    if (r < 0)
        return api_fail(c, r, "Error deleting %s", path);
    if (s)
        return output_secret(c, s);
    if (c->format == CLI_TABLE)
        cli_say(c, "Success! Data deleted (if it existed) at: %s", path);
    return 0;
}

static int cmd_unwrap(struct cli *c, int argc, char **argv)
{
    const char *own = api_token(c);
    struct json *body = NULL;
    struct api_secret *s;

    if (argc && !*own) {
        c->token = argv[0];
    } else if (argc && strcmp(own, argv[0]) != 0) {
        body = json_obj(&c->a);
        json_set_cstr(body, "token", json_cstr(&c->a, argv[0]));
    }
    int r = api_write(c, "sys/wrapping/unwrap", body, &s);
    if (r < 0)
        return api_fail(c, r, "Error unwrapping");
    if (s && output_keys(s) && !(c->f.field && *c->f.field))
        return output_list(c, s);
    if (s)
        return print_secret(c, s);
    if (c->format == CLI_TABLE)
        cli_say(c, "Successfully unwrapped. There was no data in the wrapped secret.");
    return 0;
}

static const struct opt read_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, CLI_FIELD_ROW, OPT_END};
static const struct opt list_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, OPT_END};
static const struct opt write_rows[] = {
    CLI_HTTP_ROWS, CLI_FORMAT_ROWS, CLI_FIELD_ROW,
    OPT_BOOL("force", F(force), .letter = 'f', .help = "Write without any data"), OPT_END};

const struct cli_command logical_commands[] = {
    {"read", "[options] PATH [K=V...]", "Read data and retrieves secrets",
     "  Reads the path. What it gives depends on the engine there: a stored value, fresh\n"
     "  credentials, a certificate. K=V pairs become parameters of the request.\n\n"
     "      $ vault read secret/my-secret\n"
     "      $ vault read -field=password secret/my-secret\n",
     1, CLI_ARGS_ANY, CLI_COMMON | CLI_RAW_OK | CLI_PATH_ARG, read_rows, cmd_read},
    {"write", "[options] PATH [DATA K=V...]", "Write data, configuration, and secrets",
     "  Each value may be K=V, K=@file, K=- (stdin); @file.json and - take a whole JSON object.\n"
     "  A value that begins with @ is written \\@. -force writes without data.\n\n"
     "      $ vault write secret/my-secret user=ann\n"
     "      $ vault write -f transit/keys/my-key\n"
     "      $ echo $PASSWORD | vault write secret/my-secret password=-\n",
     1, CLI_ARGS_ANY, CLI_COMMON | CLI_PATH_ARG, write_rows, cmd_write},
    {"delete", "[options] PATH [K=V...]", "Delete secrets and configuration",
     "      $ vault delete secret/my-secret\n", 1, CLI_ARGS_ANY, CLI_COMMON | CLI_PATH_ARG,
     read_rows, cmd_delete},
    {"list", "[options] PATH", "List data or secrets", "      $ vault list secret/my-app/\n", 1, 1,
     CLI_COMMON | CLI_PATH_ARG, list_rows, cmd_list},
    {"patch", "[options] PATH [DATA K=V...]", "Patch data, configuration, and secrets",
     "  Changes only the fields given (JSON merge patch); a null in a JSON object removes one.\n",
     1, CLI_ARGS_ANY, CLI_PATH_ARG, write_rows, cmd_patch},
    {"unwrap", "[options] [TOKEN]", "Unwrap a wrapped secret",
     "  Without TOKEN the token in force is the one unwrapped.\n", 0, 1, CLI_COMMON, read_rows,
     cmd_unwrap},
    {0},
};
