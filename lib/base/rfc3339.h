/*
 * rfc3339: times as text (RFC 3339, section 5.6).
 *
 * Times count from 1970-01-01T00:00:00Z without leap seconds, and are always written in UTC. The
 * module does its own calendar arithmetic, so it takes no lock and reads no time zone file.
 */
#ifndef BASE_RFC3339_H
#define BASE_RFC3339_H

#include "base/slice.h"

#define RFC3339_CHARS (sizeof "2023-07-22T05:20:00.123456789Z")

/* Each of the writers ends the text with a NUL and returns its length without the NUL. */

/* Drops the zeros at the end of the fraction, as Go's encoding/json does. */
size_t rfc3339_write(uint64_t ns, char text[RFC3339_CHARS]);
/* Writes exactly that many digits of the fraction (0 to 9), truncating the rest. */
size_t rfc3339_write_fixed(uint64_t ns, int digits, char text[RFC3339_CHARS]);
/* Writes any whole second from the year 0 on. A year after 9999 gets more digits, as in Go. */
size_t rfc3339_write_seconds(int64_t seconds, char text[RFC3339_CHARS]);

/* The readers accept any offset, and "t" or a space in place of "T". They return 0, or -EINVAL for
 * a malformed text, a date that does not exist, a leap second or a time out of range. */

/* Reads a time in the years 1970 to 2500. Digits beyond nanoseconds are dropped. */
int rfc3339_read(struct slice s, uint64_t *ret_ns);
/* Reads a time in the years 0 to 9999, which is negative before 1970. The fraction is dropped. */
int rfc3339_read_seconds(struct slice s, int64_t *ret_seconds);

#endif
