/*
 * secretbox: opens the values that vulcand seals with NaCl's secretbox.
 *
 * The sealed form is {"Encryption":"secretbox.v1","Value":{"Val":BASE64,"Nonce":BASE64}}.
 */
#ifndef WIRE_SECRETBOX_H
#define WIRE_SECRETBOX_H

#include "wire/json/json.h"

#define SECRETBOX_ENCRYPTION "secretbox.v1"
#define SECRETBOX_KEY_BYTES  32

/* Decodes a member of obj, which may be NULL, into the arena. As in Go, line ends are skipped. The
 * result is empty unless the member is standard, padded base64 and fits. */
struct slice secretbox_member(struct arena *a, const struct json *obj, const char *name);
/* Decrypts into the arena, which the caller wipes. Returns 0, ERR_CONFIG if the key does not open
 * the value, or ERR_MALFORMED if that has another form or does not fit. */
int secretbox_open(struct arena *a, const uint8_t key[SECRETBOX_KEY_BYTES], struct slice sealed,
                   struct slice *ret);

#endif
