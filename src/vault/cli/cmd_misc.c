/* The server, the agent, and names of upstream that are not here. */
#include "base/beside.h"
#include "base/log.h"
#include "crypto/bind_now.h"
#include "vault/cli/cli.h"
#include "vault/cli/token_file.h"
#include "vault/server/server_main.h"

static int cmd_server(struct cli *c, int argc, char **argv)
{
    fflush(c->out);
    int r = bind_now(c->argv);
    if (r < 0)
        log_warn("core",
                 "pieces of secrets may stay on the stack: start the server with LD_BIND_NOW=1 in "
                 "its environment, or let it see /proc",
                 LOG_STR("error", strerror(-r)));
    return vault_server_main(argc, argv, token_file_write);
}

/* The program tells by its name which of the two commands it is. */
static int cmd_agent(struct cli *c, int argc, char **argv)
{
    cleanup_free char *path = beside_program("vault-agent");
    const char *command = c->cmd->name;
    char proxy[] = "vault-proxy";

    if (path) {
        argv[0] = strcmp(command, "proxy") == 0 ? proxy : path;
        execv(path, argv);
    }
    return cli_fail(c, 1, "vault %s needs the program vault-agent beside this one: %s", command,
                    strerror(errno));
}

static int cmd_missing(struct cli *c, int argc, char **argv)
{
    return cli_fail(c, 1, "vault %s is not supported by this vault", argv[0]);
}

#define MISSING(name)                                                                              \
    {                                                                                              \
        name,                                                                                      \
        "",                                                                                        \
        "Not supported",                                                                           \
        NULL,                                                                                      \
        0,                                                                                         \
        CLI_ARGS_ANY,                                                                              \
        CLI_OLD | CLI_MISSING | CLI_ALL_ARGS,                                                      \
        NULL,                                                                                      \
        cmd_missing}

const struct cli_command misc_commands[] = {
    {"server", "[options]", "Start a Vault server", NULL, 0, CLI_ARGS_ANY,
     CLI_COMMON | CLI_ALL_ARGS, NULL, cmd_server},
    {"agent", "[options]", "Start a Vault agent", NULL, 0, CLI_ARGS_ANY, CLI_COMMON | CLI_ALL_ARGS,
     NULL, cmd_agent},
    {"proxy", "[options]", "Start a Vault proxy", NULL, 0, CLI_ARGS_ANY, CLI_COMMON | CLI_ALL_ARGS,
     NULL, cmd_agent},
    MISSING("namespace"),
    MISSING("events"),
    {0},
};
