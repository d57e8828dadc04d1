/*
 * slot: one half of the disk, with a boot and a root partition (docs/formats/release.md).
 *
 * `dir` is the directory in which the initrd has left the links to the partitions. A slot has a
 * manifest only while both images are whole, and the firmware cannot start one whose root is not.
 */
#ifndef FLEET_SLOT_H
#define FLEET_SLOT_H

#include "fleet/update/release_source.h"

enum slot { SLOT_A, SLOT_B, SLOTS };
extern const char *const slot_names[SLOTS];

static inline enum slot slot_other(enum slot s)
{
    return s == SLOT_A ? SLOT_B : SLOT_A;
}

/* Reads the slot's manifest. Returns 0, ERR_NOT_FOUND if the slot is empty, ERR_MALFORMED or a
 * negated errno. */
int slot_read(struct fleet *f, const char *dir, enum slot slot, struct release *ret, struct err *e);
/* Returns 0, a negated errno, or ERR_LIMIT if an image is too large for its partition. */
int slot_check_room(struct fleet *f, const char *dir, enum slot slot, const struct release *release,
                    struct err *e);
/* Empties the slot. Returns 0, ERR_MALFORMED or a negated errno. */
int slot_erase(struct fleet *f, const char *dir, enum slot slot, struct err *e);
/* Writes a release, whose manifest the caller has verified, and reads it back. A slot that has it
 * already is only read. After a failure the slot is empty or as it was. Returns 0,
 * ERR_DATA_DAMAGED, or what slot_check_room and release_source_image do. */
int slot_write(struct fleet *f, const char *dir, enum slot slot,
               const struct release_source *source, const struct release *release, struct err *e);

#endif
