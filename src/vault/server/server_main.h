/*
 * server_main: `vault server`.
 */
#ifndef VAULT_SERVER_SERVER_MAIN_H
#define VAULT_SERVER_SERVER_MAIN_H

/* argv[0] is "server"; the rest are its flags. The process's exit code. */
int vault_server_main(int argc, char **argv);

#endif
