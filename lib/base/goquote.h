/*
 * goquote: strings between double quotes as Go writes them (%q) and reads them (strconv.Unquote):
 * what etcdctl prints with --write-out=fields, hands to watch commands, and reads in txn, and what
 * stands in templates.
 */
#ifndef BASE_GOQUOTE_H
#define BASE_GOQUOTE_H

#include "base/buf.h"

/* Appends s quoted. Bytes that are no UTF-8 become \xhh. 0 or -ENOBUFS. */
int go_quote(struct buf *out, struct slice s);

/* Reads one quoted string ("..." with escapes, or `...` raw) from the front of *in, appends what it
 * says to out and moves *in behind it. 0, -EINVAL when it is none, or -ENOBUFS. On failure *in
 * stays. */
int go_unquote(struct slice *in, struct buf *out);
/* The same of one character between single quotes, whose code point is returned. -EINVAL when it is
 * none. */
int go_unquote_char(struct slice *in, uint32_t *ret);

/* Whether Go writes the character as it is, and not as an escape. */
bool go_printable(uint32_t c);

#endif
