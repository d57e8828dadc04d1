/*
 * go_text: numbers, base64 and patterns, read as upstream's Go libraries read them. Pure.
 */
#ifndef VAULT_CORE_GO_TEXT_H
#define VAULT_CORE_GO_TEXT_H

#include "base/arena.h"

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

/* '*' stands for any run of bytes, none included. */
bool text_glob(struct slice pattern, struct slice s);

#endif
