/*
 * transit_text: how transit's results look as text: "vault:v3:BASE64", and base64 as Go reads it.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_TEXT_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_TEXT_H

#include "base/arena.h"
#include "base/err.h"

#define TRANSIT_VERSION_MAX (1 << 30) /* no key is rotated that often; keeps sums in 32 bits */

enum text_alphabet { TEXT_STD, TEXT_RAW_URL };

/* "vault:vVERSION:" and the bytes in base64, in the arena; empty when it is used up. */
struct slice transit_text(struct arena *a, int64_t version, struct slice bytes,
                          enum text_alphabet alphabet);
/* Takes the two apart: *ret_body is what stands behind the second ':', undecoded. what is
 * "ciphertext" or "signature", for the message: 0, or ERR_USAGE. */
int transit_text_split(struct slice text, const char *what, int64_t *ret_version,
                       struct slice *ret_body, struct err *e);

/* As strconv.Atoi: an optional sign and digits. What is beyond max comes as max + 1, negative the
 * same: as good as any number nobody has. 0 or -EINVAL. */
int text_integer(struct slice s, int64_t max, int64_t *ret);

/* Standard base64; line ends inside are skipped, as Go's decoder does, since people send what
 * base64(1) wrapped. 0, -EINVAL, -ENOMEM. */
int text_base64(struct arena *a, struct slice text, struct slice *ret);
/* URL-safe without padding. */
int text_base64_url(struct arena *a, struct slice text, struct slice *ret);
/* The bytes as base64 in the arena. */
struct slice text_to_base64(struct arena *a, struct slice bytes);
/* Where Go's decoder would complain: "illegal base64 data at input byte N". */
size_t text_base64_bad_at(struct slice text);

#endif
