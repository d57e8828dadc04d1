/*
 * firmware: tells the boot manager which slot to start, through its variables (UEFI 2.10, sections
 * 3.1 and 3.3).
 *
 * The firmware changes a variable at once and whole, and deletes BootNext before it starts that
 * entry. So a trial happens at most once, whenever the power is cut.
 */
#ifndef FLEET_FIRMWARE_H
#define FLEET_FIRMWARE_H

#include "fleet/slot.h"

/* Gives each slot a boot entry, and puts them first in BootOrder, the kept one before the other.
 * With try_other, the next boot starts the other slot instead; without, that is withdrawn. The
 * entries of other systems stay as they are, and nothing is written that is right already. Returns
 * 0, a negated errno, ERR_MALFORMED or ERR_LIMIT. */
int firmware_choose(struct fleet *f, const char *dir, enum slot kept, bool try_other,
                    struct err *e);

#endif
