/*
 * firmware: tells the boot manager which slot to start, through its variables (UEFI 2.10, sections
 * 3.1 and 3.3).
 *
 * The firmware changes a variable at once and whole, and deletes BootNext before it starts that
 * entry. So a trial happens at most once, whenever the power is cut.
 */
#ifndef FLEET_FIRMWARE_H
#define FLEET_FIRMWARE_H

#include "fleet/update/slot.h"

#define NO_SLOT SLOTS

/* Gives each slot a boot entry, and puts them first in BootOrder, the kept one before the other.
 * The next boot alone starts `next` instead; NO_SLOT withdraws such a choice. The entries of other
 * systems stay as they are, and nothing is written that is right already. Returns 0, a negated
 * errno, ERR_MALFORMED or ERR_LIMIT. */
int firmware_choose(struct fleet *f, const char *dir, enum slot kept, enum slot next,
                    struct err *e);

#endif
