/*
 * damage: where a snapshot is damaged. Its sum says only that it is; pages and records have checks
 * of their own that know the place.
 */
#ifndef ETCDUTL_DAMAGE_H
#define ETCDUTL_DAMAGE_H

#include "base/err.h"

/* Of a snapshot, ours or upstream's, that was refused with the words in e: adds the place to them,
 * if it can be found and they do not name it. Works on a copy beside that file, and removes it. */
void damage_add_place(const char *snapshot, const char *beside, struct err *e);

#endif
