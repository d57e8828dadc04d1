/*
 * The names of 2016 (0.6.1), with the lines they printed. Those that say the same as their
 * successors are handed on to them.
 */
#include "vault/cli/gotext.h"
#include "vault/cli/init.h"
#include "vault/cli/login.h"
#include "vault/cli/old.h"
#include "vault/cli/output.h"
#include "vault/cli/prompt.h"

#define ALIAS_WORDS_MAX 4

/* Runs the command named in `args` of the row, with the words behind the old name. */
static int run_alias(struct cli *c, int argc, char **argv)
{
    cleanup_free char **words = xcalloc((size_t)argc + ALIAS_WORDS_MAX + 1, sizeof *words);
    const char *p = c->cmd->args;
    int n = 0;

    words[n++] = argv[0];
    for (; *p && n < ALIAS_WORDS_MAX; p += strspn(p, " ")) {
        size_t len = strcspn(p, " ");
        words[n++] = cli_str(c, slice_of(p, len));
        p += len;
    }
    for (int i = 1; i < argc; i++)
        words[n++] = argv[i];
    c->old = true;
    return cli_main(c, n, words);
}

int old_request(struct cli *c, const char *method, const char *path, const struct json *body,
                const char *what, const char *done)
{
    struct json *unused;
    int r = api_json(c, method, path, body, &unused);

    if (r < 0)
        return api_fail(c, r, "%s", what);
    cli_say(c, "%s", done);
    return 0;
}

static int old_seal(struct cli *c, int argc, char **argv)
{
    return old_request(c, "PUT", "sys/seal", NULL, "Error sealing", "Vault is now sealed.");
}

static int print_unseal(struct cli *c, const struct json *s)
{
    cli_say(c, "Sealed: %s", json_get_bool(s, "sealed", false) ? "true" : "false");
    cli_say(c, "Key Shares: %" PRId64, json_get_i64(s, "n", 0));
    cli_say(c, "Key Threshold: %" PRId64, json_get_i64(s, "t", 0));
    cli_say(c, "Unseal Progress: %" PRId64, json_get_i64(s, "progress", 0));
    cli_say(c, "Unseal Nonce: %s", cli_str(c, json_get_str(s, "nonce")));
    return 0;
}

static int old_unseal(struct cli *c, int argc, char **argv)
{
    struct json *body = json_obj(&c->a), *s;
    char *key = argc ? argv[0] : NULL;
    struct err e = {0};

    if (!c->f.reset && !key && prompt_hidden(c, "Key (will be hidden): ", &key, &e) < 0)
        return cli_fail(c, 1, "Error attempting to ask for password: %s", e.msg);
    if (c->f.reset)
        json_set_cstr(body, "reset", json_bool(&c->a, true));
    else
        json_set_cstr(body, "key", json_cstr(&c->a, key));
    int r = api_json(c, "PUT", "sys/unseal", body, &s);
    return r < 0 ? api_fail(c, r, "Error unsealing") : print_unseal(c, s);
}

static void print_init_keys(struct cli *c, const struct json *answer, const char *which,
                            const char *title)
{
    const struct json *b64 = json_get(answer, cli_fmt(c, "%s_base64", which));
    int n = 0;

    b64 = b64 ? b64->first : NULL;
    json_each (it, json_get(answer, which)) {
        cli_say(c, "%s Key %d (hex)   : %s", title, ++n, cli_str(c, it->text));
        if (b64)
            cli_say(c, "%s Key %d (base64): %s", title, n, cli_str(c, b64->text));
        b64 = b64 ? b64->next : NULL;
    }
}

static int old_init(struct cli *c, int argc, char **argv)
{
    struct init i;

    if (c->f.status)
        return init_status(c);
    int r = init_server(c, &i);
    if (r || !i.answer)
        return r;
    print_init_keys(c, i.answer, "keys", "Unseal");
    print_init_keys(c, i.answer, "recovery_keys", "Recovery");
    cli_say(c, "Initial Root Token: %s\n", cli_str(c, json_get_str(i.answer, "root_token")));
    if (!i.shares) {
        cli_say(
            c, "Recovery key initialized with %" PRId64 " keys and a key threshold of %" PRId64 ".",
            i.recovery_shares, i.recovery_threshold);
        return 0;
    }
    cli_say(c,
            "Vault initialized with %" PRId64 " keys and a key threshold of %" PRId64 ". Please\n"
            "securely distribute the above keys. When the Vault is re-sealed,\n"
            "restarted, or stopped, you must provide at least %" PRId64 " of these keys\n"
            "to unseal it again.\n\n"
            "Vault does not store the master key. Without at least %" PRId64 " keys,\n"
            "your Vault will remain permanently sealed.",
            i.shares, i.threshold, i.threshold, i.threshold);
    return 0;
}

static int old_revoke(struct cli *c, int argc, char **argv)
{
    struct json *body = json_obj(&c->a);

    if (c->f.force && !c->f.prefix)
        return cli_fail(c, 1, "-force requires -prefix");
    json_set_cstr(body, "sync", json_bool(&c->a, true));
    if (c->f.prefix)
        return old_request(
            c, "PUT",
            cli_fmt(c, "sys/leases/revoke-%s/%s", c->f.force ? "force" : "prefix",
                    cli_path_trim(c, argv[0])),
            body, "Revoke error",
            cli_fmt(c, "Success! Revoked the secret with ID '%s', if it existed.", argv[0]));
    json_set_cstr(body, "lease_id", json_cstr(&c->a, argv[0]));
    return old_request(
        c, "PUT", "sys/leases/revoke", body, "Revoke error",
        cli_fmt(c, "Success! Revoked the secret with ID '%s', if it existed.", argv[0]));
}

static int old_policies(struct cli *c, int argc, char **argv)
{
    static char vault[] = "vault", policy[] = "policy", read[] = "read", list[] = "list";
    char *words[] = {vault, policy, argc ? read : list, argc ? argv[0] : NULL, NULL};

    return cli_main(c, argc ? 4 : 3, words);
}

static int old_policy_write(struct cli *c, int argc, char **argv)
{
    struct json *body = json_obj(&c->a);
    struct slice text;
    struct err e = {0};

    if (prompt_read_value(c, argv[1], &text, &e) < 0)
        return cli_fail(c, 1, "Error opening file: %s", e.msg);
    json_set_cstr(body, "policy", json_str(&c->a, text));
    return old_request(c, "PUT", cli_fmt(c, "sys/policies/acl/%s", argv[0]), body, "Error",
                       cli_fmt(c, "Policy '%s' written.", argv[0]));
}

static int old_policy_delete(struct cli *c, int argc, char **argv)
{
    return old_request(c, "DELETE", cli_fmt(c, "sys/policies/acl/%s", argv[0]), NULL, "Error",
                       cli_fmt(c, "Policy '%s' deleted.", argv[0]));
}

static int old_capabilities(struct cli *c, int argc, char **argv)
{
    struct json *body = json_obj(&c->a), *paths = json_arr(&c->a), *answer;

    json_add(paths, json_cstr(&c->a, argv[argc - 1]));
    json_set_cstr(body, "paths", paths);
    if (argc == 2)
        json_set_cstr(body, "token", json_cstr(&c->a, argv[0]));
    int r = api_json(c, "POST", argc == 2 ? "sys/capabilities" : "sys/capabilities-self", body,
                     &answer);
    if (r < 0)
        return api_fail(c, r, "Error retrieving capabilities");
    const struct json *data = json_get(answer, "data") ? json_get(answer, "data") : answer;
    cli_say(c, "Capabilities: %s", go_text(c, json_get(data, argv[argc - 1])));
    return 0;
}

/* Without flags and arguments it groups the commands of today. */
static int old_auth(struct cli *c, int argc, char **argv)
{
    static char vault[] = "vault", auth[] = "auth", list[] = "list", help[] = "help";
    const char *method = c->f.method && *c->f.method ? c->f.method : "token";
    char *name = cli_fmt(c, "%s", method);
    struct api_secret *s;

    /* The commands that take over have no such flags, so they would not free these. */
    if (c->f.methods || c->f.method_help) {
        free(take_ptr(&c->f.method));
        free(take_ptr(&c->f.path));
    }
    if (c->f.methods)
        return cli_main(c, 3, (char *[]){vault, auth, list, NULL});
    if (c->f.method_help)
        return cli_main(c, 4, (char *[]){vault, auth, help, name, NULL});
    if (!argc && !cli_given(c, "method")) {
        cli_help_command(c->cmd, c->err);
        return 1;
    }
    int r = login(c, method, c->f.path, argc, argv, true, &s);
    if (r || !s)
        return r;
    r = login_store(c, s);
    if (r)
        return r;
    cli_say(c, "Successfully authenticated! You are now logged in.");
    if (cli_given(c, "method"))
        cli_say(c, "The token below is already saved in the session. You do not\n"
                   "need to \"vault auth\" again with the token.");
    cli_say(c, "token: %s", cli_str(c, json_get_str(s->auth, "client_token")));
    cli_say(c, "token_duration: %" PRId64, json_get_i64(s->auth, "lease_duration", 0));
    cli_say(c, "token_policies: %s", go_text(c, json_get(s->auth, "policies")));
    return 0;
}

static const struct opt http_rows[] = {CLI_HTTP_ROWS, OPT_END};
static const struct opt output_rows[] = {CLI_HTTP_ROWS, CLI_FORMAT_ROWS, OPT_END};
static const struct opt unseal_rows[] = {
    CLI_HTTP_ROWS, OPT_BOOL("reset", F(reset), .help = "Forget the keys entered so far"), OPT_END};
static const struct opt init_rows[] = {
    CLI_HTTP_ROWS, INIT_ROWS,
    OPT_BOOL("check", F(status), .help = "Only tell whether it is initialised: exit code 0 or 2"),
    OPT_END};
static const struct opt revoke_rows[] = {
    CLI_HTTP_ROWS,
    OPT_BOOL("prefix", F(prefix), .help = "All leases whose ids begin with the argument"),
    OPT_BOOL("force", F(force), .help = "Even when the engine fails; with -prefix"), OPT_END};
static const struct opt auth_rows[] = {
    CLI_HTTP_ROWS,
    OPT_STR("method", F(method), .help = "token, userpass, github..."),
    OPT_BOOL("methods", F(methods), .help = "List the enabled methods"),
    OPT_BOOL("method-help", F(method_help), .help = "Help of the method"),
    OPT_STR("path", F(path), .help = "Where the method is enabled"),
    OPT_IGNORED("no-verify", .arg = "", .help = "Without effect"),
    OPT_END};

#define ALIAS(old_name, new_name)                                                                  \
    {                                                                                              \
        old_name, new_name,     "2016's name of " new_name, NULL,                                  \
        0,        CLI_ARGS_ANY, CLI_OLD | CLI_ALL_ARGS,     NULL,                                  \
        run_alias}

const struct cli_command old_commands[] = {
    {"auth", "[options] [TOKEN | K=V...]", "Interact with auth methods",
     "  With a token or -method it is the login of 2016; see vault login.\n", 0, CLI_ARGS_ANY, 0,
     auth_rows, old_auth},
    {"init", "[options]", "Initialize a new Vault server", NULL, 0, 0, CLI_OLD, init_rows,
     old_init},
    {"unseal", "[options] [KEY]", "Unseals the vault server", NULL, 0, 1, CLI_OLD, unseal_rows,
     old_unseal},
    {"seal", "[options]", "Seals the vault server", NULL, 0, 0, CLI_OLD, http_rows, old_seal},
    {"revoke", "[options] ID", "Revoke a secret", NULL, 1, 1, CLI_OLD, revoke_rows, old_revoke},
    {"policies", "[options] [NAME]", "List the policies on the server", NULL, 0, 1, CLI_OLD,
     output_rows, old_policies},
    {"policy-write", "[options] NAME PATH", "Write a policy to the server", NULL, 2, 2, CLI_OLD,
     http_rows, old_policy_write},
    {"policy-delete", "[options] NAME", "Delete a policy from the server", NULL, 1, 1, CLI_OLD,
     http_rows, old_policy_delete},
    {"capabilities", "[options] [TOKEN] PATH", "Fetch the capabilities of a token", NULL, 1, 2,
     CLI_OLD, http_rows, old_capabilities},
    ALIAS("renew", "lease renew"),
    ALIAS("rotate", "operator rotate"),
    ALIAS("key-status", "operator key-status"),
    ALIAS("step-down", "operator step-down"),
    ALIAS("token-create", "token create"),
    ALIAS("token-lookup", "token lookup"),
    ALIAS("token-renew", "token renew"),
    ALIAS("token-revoke", "token revoke"),
    ALIAS("audit-list", "audit list"),
    {0},
};
