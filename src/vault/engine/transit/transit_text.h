/*
 * transit_text: how transit's results look as text: "vault:v3:BASE64".
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_TEXT_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_TEXT_H

#include "base/arena.h"
#include "base/err.h"
#include "vault/core/go_text.h"

#define TRANSIT_VERSION_MAX (1 << 30) /* no key is rotated that often; keeps sums in 32 bits */

enum text_alphabet { TEXT_STD, TEXT_RAW_URL };

/* "vault:vVERSION:" and the bytes in base64, in the arena; empty when it is used up. */
struct slice transit_text(struct arena *a, int64_t version, struct slice bytes,
                          enum text_alphabet alphabet);
/* Takes the two apart: *ret_body is what stands behind the second ':', undecoded. what is
 * "ciphertext" or "signature", for the message: 0, or ERR_USAGE. */
int transit_text_split(struct slice text, const char *what, int64_t *ret_version,
                       struct slice *ret_body, struct err *e);

#endif
