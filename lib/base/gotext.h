/*
 * gotext: integers parsed as Go's strconv does it, with the same error messages.
 */
#ifndef BASE_GOTEXT_H
#define BASE_GOTEXT_H

#include "base/err.h"

/* strconv.ParseInt / ParseUint of 64 bits in base 10 or 16 (no prefix). 0 or ERR_USAGE with Go's
 * text in e. */
int go_parse_int(const char *s, unsigned base, int64_t *ret, struct err *e);
int go_parse_uint(const char *s, unsigned base, uint64_t *ret, struct err *e);

#endif
