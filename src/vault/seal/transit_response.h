/*
 * transit_response: reads what the Vault behind a transit seal responds. These functions are pure,
 * and their errors never quote a key.
 */
#ifndef VAULT_SEAL_TRANSIT_RESPONSE_H
#define VAULT_SEAL_TRANSIT_RESPONSE_H

#include "vault/seal/auto_seal.h"

/* Parses the body into the arena; *ret points into body. 0 for status 200 with a JSON object;
 * ERR_UNAVAILABLE for another status, with the service's first error in e; or ERR_MALFORMED. */
int transit_response_parse(struct arena *a, unsigned status, struct slice body, struct json **ret,
                           struct err *e);
/* The results of encrypt and of decrypt. 0, or ERR_MALFORMED. */
int transit_response_ciphertext(const struct json *response, struct wrapped_key *ret,
                                struct err *e);
int transit_response_plaintext(const struct json *response, uint8_t ret[SEAL_KEY_BYTES],
                               struct err *e);
/* When a token should be renewed again after this response of renew-self, in milliseconds. 0 means
 * that it does not expire. */
uint64_t transit_response_renew_ms(const struct json *response);

#endif
