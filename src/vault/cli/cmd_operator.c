/* operator: keys of the barrier, members, usage. */
#include <time.h>

#include "base/rfc3339.h"
#include "vault/cli/api.h"
#include "vault/cli/gotext.h"
#include "vault/cli/output.h"
#include "vault/cli/table.h"

static int cmd_step_down(struct cli *c, int argc, char **argv)
{
    struct json *unused;
    int r = api_json(c, "PUT", "sys/step-down", NULL, &unused);

    if (r < 0)
        return api_fail(c, r, "Error stepping down");
    cli_say(c, "Success! Stepped down: %s", api_address(c));
    return 0;
}

/* RFC 822 as Go writes it, "22 Jul 23 05:20 UTC", of an RFC 3339 time. Others are unchanged. */
static char *rfc822(struct cli *c, struct slice s)
{
    int64_t seconds;
    struct tm tm;
    char text[64];

    if (rfc3339_read_seconds(s, &seconds) < 0)
        return cli_str(c, s);
    const time_t at = seconds;
    gmtime_r(&at, &tm);
    strftime(text, sizeof text, "%d %b", &tm); /* the year has two digits there */
    return cli_fmt(c, "%s %02d %02d:%02d UTC", text, tm.tm_year % 100, tm.tm_hour, tm.tm_min);
}

static int print_key_status(struct cli *c, const struct json *answer)
{
    const struct json *s = json_get(answer, "data") ? json_get(answer, "data") : answer;
    struct table t;

    if (c->format != CLI_TABLE)
        return output_data(c, s);
    table_init(&t, c, NULL, 2);
    table_pair(&t, "Key Term", "%" PRId64, json_get_i64(s, "term", 0));
    table_pair(&t, "Install Time", "%s", rfc822(c, json_get_str(s, "install_time")));
    table_pair(&t, "Encryption Count", "%" PRId64, json_get_i64(s, "encryptions", 0));
    table_print(&t);
    return 0;
}

static int cmd_key_status(struct cli *c, int argc, char **argv)
{
    struct json *answer;
    int r = api_json(c, "GET", "sys/key-status", NULL, &answer);

    return r < 0 ? api_fail(c, r, "Error reading key status") : print_key_status(c, answer);
}

static int cmd_rotate(struct cli *c, int argc, char **argv)
{
    struct json *answer;
    int r = api_json(c, "PUT", "sys/rotate", NULL, &answer);

    if (r < 0)
        return api_fail(c, r, "Error rotating key");
    r = api_json(c, "GET", "sys/key-status", NULL, &answer);
    if (r < 0)
        return api_fail(c, r, "Error reading key status");
    if (c->format == CLI_TABLE)
        cli_say(c, "Success! Rotated key\n");
    return print_key_status(c, answer);
}

/* Vault's command line shows the time of an echo without the fraction of its second. */
static const char *without_fraction(struct cli *c, const char *time)
{
    const char *dot = strchr(time, '.');

    if (!dot)
        return time;
    return cli_fmt(c, "%.*s%s", (int)(dot - time), time, dot + 1 + strspn(dot + 1, "0123456789"));
}

static int cmd_members(struct cli *c, int argc, char **argv)
{
    static const char *const header[] = {"Host Name",       "API Address", "Cluster Address",
                                         "Active Node",     "Version",     "Upgrade Version",
                                         "Redundancy Zone", "Last Echo",   NULL};
    static const char *const keys[] = {"hostname",        "api_address", "cluster_address",
                                       "active_node",     "version",     "upgrade_version",
                                       "redundancy_zone", "last_echo"};
    struct json *answer;
    struct table t;
    int r = api_json(c, "GET", "sys/ha-status", NULL, &answer);

    if (r < 0)
        return api_fail(c, r, "%s", "");
    const struct json *data = json_get(answer, "data") ? json_get(answer, "data") : answer;
    if (c->format != CLI_TABLE) {
        /* Vault's command line spells this key with a capital, and earlier releases of ours did
         * not. */
        struct json *shown = json_obj(&c->a);
        json_set_cstr(shown, "Nodes", json_clone(&c->a, json_get(data, "nodes")));
        json_set_cstr(shown, "nodes", json_clone(&c->a, json_get(data, "nodes")));
        return output_data(c, shown);
    }
    table_init(&t, c, header, ARRAY_LEN(keys));
    json_each (node, json_get(data, "nodes"))
        for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
            const struct json *v = json_get(node, keys[i]);
            const char *text = v && v->kind != JSON_NULL ? go_text(c, v) : "";
            table_cell(&t, !strcmp(keys[i], "last_echo") ? without_fraction(c, text) : text);
        }
    table_print(&t);
    return 0;
}

static int cmd_usage(struct cli *c, int argc, char **argv)
{
    struct json *params = json_obj(&c->a);
    struct api_secret *s;

    if (c->f.start_time && *c->f.start_time)
        json_set_cstr(params, "start_time", json_cstr(&c->a, c->f.start_time));
    if (c->f.end_time && *c->f.end_time)
        json_set_cstr(params, "end_time", json_cstr(&c->a, c->f.end_time));
    int r = api_read(c, "sys/internal/counters/activity", params, &s);
    if (r < 0)
        return api_fail(c, r, "Error retrieving client counts");
    if (!s || !s->data)
        return cli_fail(c, 2,
                        "No data is available. Either the time range was empty, or the "
                        "server keeps no counters.");
    return output_secret(c, s);
}

static const struct opt group_rows[] = {OPT_END};
static const struct opt http_rows[] = {CLI_HTTP_ROWS, OPT_END};
static const struct opt output_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, OPT_END};
static const struct opt usage_rows[] = {
    CLI_HTTP_ROWS, CLI_FORMAT_ROWS,
    OPT_STR("start-time", F(start_time), .help = "First month, RFC 3339 or Unix time"),
    OPT_STR("end-time", F(end_time), .help = "Last month"), OPT_END};

const struct cli_command operator_commands[] = {
    {"operator", NULL, "Perform operator-specific tasks", NULL, 0, 0, 0, group_rows, NULL},
    {"operator step-down", "[options]", "Forces Vault to resign active duty", NULL, 0, 0, 0,
     http_rows, cmd_step_down},
    {"operator rotate", "[options]", "Rotates the underlying encryption key", NULL, 0, 0, 0,
     output_rows, cmd_rotate},
    {"operator key-status", "[options]", "Provides information about the active encryption key",
     NULL, 0, 0, 0, output_rows, cmd_key_status},
    {"operator members", "[options]", "Returns the list of nodes in the cluster", NULL, 0, 0, 0,
     output_rows, cmd_members},
    {"operator usage", "[options]", "Lists historical client counts", NULL, 0, 0, 0, usage_rows,
     cmd_usage},
    {0},
};
