#include <signal.h>

#include "vault/cli/cli.h"
#include "vault/seal/pkcs11_call.h"

int main(int argc, char **argv)
{
    struct cli c;
    const char *line = getenv("COMP_LINE");

    if (argc == 1 && strcmp(argv[0], PKCS11_CHILD_NAME) == 0)
        return pkcs11_child_main();
    signal(SIGPIPE, SIG_IGN); /* a reader that went away is a write error, told below */
    cli_init(&c, stdout, stderr);
    c.argv = argv;
    int code = line ? cli_complete(&c, line) : cli_main(&c, argc, argv);
    cli_deinit(&c);
    if (fflush(stdout) < 0 || ferror(stdout)) {
        fputs("vault: the output could not be written\n", stderr);
        return code ? code : 1;
    }
    return code;
}
