/*
 * sealing: for which boots the key of this machine's disk is sealed (docs/components/update.md).
 *
 * The key is sealed for the installed releases with the present PCR 7, and with each value to which
 * a planned change leads from there. It is sealed before the firmware changes, so the power may
 * fail at any time. Changes lead only forward, so after a boot with the new value the old one stops
 * working. The fleet's signed policy plans changes, and outside a trusted fleet root does too.
 *
 * Anybody may have written the sealed keys and the slots' manifests. What is to be sealed therefore
 * comes from the policy and from a record on the encrypted volume. Anybody may also have put back
 * earlier copies of these two, so a wait for firmware is tied to the TPM's counter.
 *
 * Functions that take an updater need its lock if they seal, and a machine with an encrypted
 * volume. They return 0, a negated errno, ERR_CONFIG, or an error of disk.h.
 */
#ifndef FLEET_SEALING_H
#define FLEET_SEALING_H

#include "fleet/trust/secure_boot.h"
#include "fleet/update/updater.h"

/* Seals the key for the running release, and for `next` unless that is NULL. Returns ERR_CONFIG if
 * `next` has another certificate, with which it would not boot or not get the key. */
int sealing_renew(const struct updater *u, const struct release *next, struct err *e);
/* Seals the key again if the plans, the time or this boot call for that. It does nothing during a
 * trial or without an encrypted volume. Returns ERR_UNAVAILABLE if the policy cannot be read. */
int sealing_sync(const struct updater *u, struct err *e);
/* Replaces root's plans by the variables as they are now, and as they will be with the updates. */
int sealing_expect_keys(const struct updater *u, const struct secure_boot_updates *updates,
                        struct err *e);
/* Seals the key without PCR 7, until the machine has booted with new firmware or until that time.
 * With 0, it ends that, and withdraws root's other plans too. */
int sealing_expect_firmware(const struct updater *u, int64_t until_s, struct err *e);

/* Returns ERR_PERMISSION_DENIED, with advice, if the next boot would fail or need the recovery key.
 * It returns 0 if there is no encrypted volume, or nothing to predict from. */
int sealing_check_next_boot(const struct updater *u, struct err *e);
/* Returns a warning about the next boot in one line, or NULL. */
const char *sealing_warning(const struct updater *u);
/* Returns for how many planned values of PCR 7 the key is sealed. */
int64_t sealing_count_planned(const struct updater *u);
/* Gives this machine's PCR 7 from before its last new firmware, or returns false. */
bool sealing_former_pcr(struct fleet *f, uint8_t ret[SHA256_BYTES]);

#endif
