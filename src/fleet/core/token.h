/*
 * token: the text that lets a machine join: "stead1-ROLE-PIN-SECRET". The module is pure.
 *
 * PIN is the beginning of the fingerprint of the CA's key. The joining machine sends SECRET only to
 * a server with a certificate from that CA. ROLE is for the reader and for the first checks; the
 * role that counts is stored with the secret's hash. With the word "tpm" as SECRET, the machine's
 * TPM is its only proof.
 */
#ifndef FLEET_TOKEN_H
#define FLEET_TOKEN_H

#include "fleet/core/roster.h"

#define TOKEN_PART_CHARS 32 /* 128 bits in hexadecimal */

struct token {
    enum role role;
    char pin[TOKEN_PART_CHARS + 1];
    char secret[TOKEN_PART_CHARS + 1]; /* "" for "tpm". */
};

/* Blanks and quotes around the text and upper case are accepted. Returns 0, or ERR_USAGE with a
 * message that quotes nothing of the text. */
int token_parse(struct slice text, struct token *ret, struct err *e);
const char *token_format(struct arena *a, const struct token *t);

/* Takes the next word that has the form of one of vault's unseal keys from the text, whatever
 * stands around it. Returns an empty slice if there is none. */
struct slice token_next_share(struct slice *text);

#endif
