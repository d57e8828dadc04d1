/*
 * rfc3339: times as text (RFC 3339, section 5.6), the way Go's encoding/json writes them.
 */
#ifndef BASE_RFC3339_H
#define BASE_RFC3339_H

#include "base/slice.h"

#define RFC3339_CHARS (sizeof "2023-07-22T05:20:00.123456789Z")

/* Nanoseconds since 1970 in UTC, without zeros at the end of the fraction. Returns the length of
 * the text, which ends with a NUL. */
size_t rfc3339_write(uint64_t ns, char text[RFC3339_CHARS]);
/* The other way, from any zone, for the years 1970 to 2500: 0 or -EINVAL. */
int rfc3339_read(struct slice s, uint64_t *ret_ns);

#endif
