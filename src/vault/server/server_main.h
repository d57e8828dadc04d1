/*
 * server_main: `vault server`.
 */
#ifndef VAULT_SERVER_SERVER_MAIN_H
#define VAULT_SERVER_SERVER_MAIN_H

#include "base/err.h"

/* argv[0] is "server"; the rest are its flags. store_token keeps the root token of -dev for the
 * command line; its failure is only logged. Returns the process's exit code. */
int vault_server_main(int argc, char **argv, int (*store_token)(const char *token, struct err *e));

#endif
