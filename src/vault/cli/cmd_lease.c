#include "base/duration.h"
#include "vault/cli/api.h"
#include "vault/cli/gotext.h"
#include "vault/cli/output.h"

static int print_secret(struct cli *c, const struct api_secret *s)
{
    return s ? output_secret(c, s) : 0;
}

static struct json *id_body(struct cli *c, const char *id)
{
    struct json *body = json_obj(&c->a);

    json_set_cstr(body, "lease_id", json_cstr(&c->a, id));
    return body;
}

static int cmd_lookup(struct cli *c, int argc, char **argv)
{
    struct api_secret *s;
    int r = api_write(c, "sys/leases/lookup", id_body(c, argv[0]), &s);

    return r < 0 ? api_fail(c, r, "error looking up lease id %s", argv[0]) : print_secret(c, s);
}

static int cmd_renew(struct cli *c, int argc, char **argv)
{
    struct json *body = id_body(c, argv[0]);
    const char *increment = argc > 1 ? argv[1] : c->f.increment;
    struct api_secret *s;
    uint64_t ns = 0;

    if (increment && *increment && duration_parse(cli_duration(c, increment), &ns) < 0)
        return cli_fail(c, 1,
                        "-increment: expected seconds or a duration such as 30m, found \"%s\"",
                        increment);
    json_set_cstr(body, "increment", json_i64(&c->a, (int64_t)(ns / 1000000000)));
    int r = api_write(c, "sys/leases/renew", body, &s);
    return r < 0 ? api_fail(c, r, "Error renewing %s", argv[0]) : print_secret(c, s);
}

static int revoke_prefix(struct cli *c, const char *prefix, struct json *body)
{
    char *path = cli_fmt(c, "sys/leases/revoke-%s/%s", c->f.force ? "force" : "prefix",
                         cli_path_trim(c, prefix));
    struct json *unused;

    if (c->f.force)
        cli_warn(c, "%s",
                 go_wrap(c,
                         "Warning! Force-removing leases can cause Vault to become out of sync "
                         "with secret engines!",
                         0));
    int r = api_json(c, "PUT", path, body, &unused);
    if (r < 0)
        return api_fail(c, r, "Error %srevoking leases with prefix %s", c->f.force ? "force " : "",
                        prefix);
    if (c->f.force)
        cli_say(c, "Success! Force revoked any leases with prefix: %s", prefix);
    else if (c->f.sync)
        cli_say(c, "Success! Revoked any leases with prefix: %s", prefix);
    else
        cli_say(c, "All revocation operations queued successfully!");
    return 0;
}

static int cmd_revoke(struct cli *c, int argc, char **argv)
{
    struct json *body = json_obj(&c->a), *unused;

    if (c->f.force && !c->f.prefix)
        return cli_fail(c, 1, "Specifying -force requires also specifying -prefix");
    json_set_cstr(body, "sync", json_bool(&c->a, c->f.sync));
    if (c->f.prefix)
        return revoke_prefix(c, argv[0], body);
    json_set_cstr(body, "lease_id", json_cstr(&c->a, argv[0]));
    int r = api_json(c, "PUT", "sys/leases/revoke", body, &unused);
    if (r < 0)
        return api_fail(c, r, "Error revoking lease %s", argv[0]);
    if (c->f.sync)
        cli_say(c, "Success! Revoked lease: %s", argv[0]);
    else
        cli_say(c, "All revocation operations queued successfully!");
    return 0;
}

static const struct opt group_rows[] = {OPT_END};
static const struct opt output_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, OPT_END};
static const struct opt renew_rows[] = {
    CLI_HTTP_ROWS, CLI_FORMAT_ROWS,
    OPT_STR("increment", F(increment), .letter = 'i', .arg = "DURATION", .help = "How much longer"),
    OPT_END};
static const struct opt revoke_rows[] = {
    CLI_HTTP_ROWS,
    OPT_BOOL("force", F(force), .letter = 'f',
             .help = "Forget the leases even when the engine fails to revoke; with -prefix"),
    OPT_BOOL("prefix", F(prefix), .help = "All leases whose ids begin with the argument"),
    OPT_BOOL("sync", F(sync), .help = "Wait until it is done"), OPT_END};

const struct cli_command lease_commands[] = {
    {"lease", NULL, "Interact with leases", NULL, 0, 0, 0, group_rows, NULL},
    {"lease lookup", "[options] ID", "Lookup the details of a lease", NULL, 1, 1, 0, output_rows,
     cmd_lookup},
    {"lease renew", "[options] ID [INCREMENT]", "Renews the lease of a secret", NULL, 1, 2, 0,
     renew_rows, cmd_renew},
    {"lease revoke", "[options] ID", "Revokes leases and secrets",
     "      $ vault lease revoke database/creds/readonly/2f6a614c\n"
     "      $ vault lease revoke -prefix database/creds\n",
     1, 1, 0, revoke_rows, cmd_revoke},
    {0},
};
