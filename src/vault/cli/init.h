/*
 * init: initialising and unsealing a server, for the commands that share it.
 */
#ifndef VAULT_CLI_INIT_H
#define VAULT_CLI_INIT_H

#include "vault/cli/api.h"

struct init {
    int64_t shares, threshold, recovery_shares, recovery_threshold; /* as asked for */
    struct json *answer; /* NULL: shown instead of sent */
};
/* From the flags, with the defaults that fit the server's seal. 0, or the exit code after telling.
 */
int init_server(struct cli *c, struct init *ret);
/* -status: exit code 0 yes, 2 no, 1 error. */
int init_status(struct cli *c);

/* The body of sys/unseal for this key and the flag -migrate. With -reset, key is not used. */
struct json *unseal_body(struct cli *c, const char *key);
/* Asks for one key on the terminal. 0, or the exit code after telling. */
int unseal_ask_key(struct cli *c, char **ret);

#define INIT_ROWS                                                                                  \
    OPT_I64("key-shares", F(key_shares), .letter = 'n', .help = "Unseal keys to make; default 5"), \
        OPT_I64("key-threshold", F(key_threshold), .letter = 't',                                  \
                .help = "How many of them unseal; default 3"),                                     \
        OPT_LIST("pgp-keys", F(pgp_keys), .arg = "FILES",                                          \
                 .help = "Public PGP keys, one for each unseal key"),                              \
        OPT_STR("root-token-pgp-key", F(root_token_pgp_key), .arg = "FILE",                        \
                .help = "Public PGP key for the root token"),                                      \
        OPT_I64("recovery-shares", F(recovery_shares),                                             \
                .help = "Recovery keys of an auto seal; default 5"),                               \
        OPT_I64("recovery-threshold", F(recovery_threshold),                                       \
                .help = "How many of them are needed; default 3"),                                 \
        OPT_LIST("recovery-pgp-keys", F(recovery_pgp_keys), .arg = "FILES",                        \
                 .help = "Public PGP keys, one for each recovery key"),                            \
        OPT_IGNORED("stored-shares", .arg = "N", .hidden = true, .help = "Without effect")

#endif
