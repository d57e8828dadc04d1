/*
 * snappy: decompresses Snappy's framed format, in which Vault stores entities and groups
 * (framing_format.txt and format_description.txt of Snappy). Pure.
 */
#ifndef VAULT_IMPORT_SNAPPY_H
#define VAULT_IMPORT_SNAPPY_H

#include "base/arena.h"

/* The bytes of the stream, in the arena. Returns 0, ERR_MALFORMED (also for a wrong checksum), or
 * -ENOMEM if the arena cannot hold them. */
int snappy_decode(struct arena *a, struct slice stream, struct slice *ret);

#endif
