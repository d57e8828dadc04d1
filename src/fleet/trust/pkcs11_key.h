/*
 * pkcs11_key: a private key in a PKCS #11 token, which a URI of RFC 7512 names.
 *
 * p11-kit reads the URI, and unless it has a module-path, finds the installed modules. Its library
 * is loaded only here, so the agent does not need it.
 *
 * A token locks its keys after a few wrong PINs. So the PIN goes to one token only, and a refused
 * PIN is not sent again. No error quotes the PIN or the URI.
 */
#ifndef FLEET_PKCS11_KEY_H
#define FLEET_PKCS11_KEY_H

#include "base/arena.h"
#include "base/err.h"
#include "crypto/digest.h"

#define PKCS11_PIN_VARIABLE "STEAD_PKCS11_PIN"

struct pkcs11_key;

bool pkcs11_is_uri(const char *text);
/* Logs in, and finds the key, which has to be of P-256 or RSA 2048. The PIN comes from the URI's
 * pin-source, PKCS11_PIN_VARIABLE, the token's own keypad or standard input, in this order. The key
 * lies in the arena, and the caller closes it, also after a failure. Returns 0, ERR_USAGE,
 * ERR_CONFIG, ERR_AUTH_FAILED, ERR_UNAVAILABLE, or the negated errno of reading the PIN. */
int pkcs11_key_open(struct arena *a, const char *uri, struct pkcs11_key **ret, struct err *e);
void pkcs11_key_close(struct pkcs11_key **key);
#define cleanup_pkcs11_key __attribute__((cleanup(pkcs11_key_close)))

/* Returns the modulus of an RSA key, or an empty slice for a key of P-256. */
struct slice pkcs11_key_modulus(const struct pkcs11_key *key);
/* Signs a SHA-256 digest as ECDSA in DER or RSASSA-PKCS1-v1_5. The signature lies in the key's
 * arena. Returns 0, ERR_AUTH_FAILED or ERR_UNAVAILABLE, after which the key may only be closed. */
int pkcs11_key_sign(struct pkcs11_key *key, const uint8_t digest[SHA256_BYTES], struct slice *ret,
                    struct err *e);

#endif
