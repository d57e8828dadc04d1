/*
 * admission: which entries a policy gets for a release of the operating system, from a machine that
 * has booted it or before any has. No new entry lets a release outlast its not_after.
 *
 * The module is pure. A policy has an entry for each release on each model of machine. The entry
 * for the next release is that of the last, with the measurements of the kernel image exchanged.
 */
#ifndef FLEET_ADMISSION_H
#define FLEET_ADMISSION_H

#include "fleet/trust/attestation.h"
#include "fleet/trust/forecast.h"
#include "fleet/trust/secure_boot.h"

/* Whether the registers fix a boot by GRUB's commands and files, and not by a kernel image. */
bool admission_is_grub(const struct tpm_pcrs *pcrs);
/* Makes room for n more entries, which admission_insert and admission_add_forecast need. */
void admission_reserve(struct arena *a, struct tpm_policy *p, size_t n);
/* Adds the entry, as a private one for that TPM unless owner is NULL. Only the newest entries of
 * GRUB keep their events. */
void admission_insert(struct tpm_policy *p, struct tpm_release entry, const uint8_t *owner);
/* Adds the next boot of a machine whose present one fits the policy. A worker's entry is private.
 * The machine loses its private entries for any other boots, except those with a not_after. Returns
 * 1, 0 if the policy has that boot already, ERR_PERMISSION_DENIED or ERR_CONFIG. */
int admission_add_forecast(struct tpm_policy *p, const struct claim *present, enum role role,
                           const struct forecast *next, int64_t now_s, struct err *e);
/* For each entry with the PCR 7 of a plan's first boot that has not ended at now_s, adds entries
 * with that of the other boots. It also adds the changes between them. Returns how many entries and
 * changes are new. */
size_t admission_add_plan(struct arena *a, struct tpm_policy *p,
                          const struct secure_boot plan[SECURE_BOOT_STEPS], int64_t now_s);
/* Whether an entry that has not ended at now_s allows these values of PCRs 7 and 11 together. */
bool admission_has_boot(const struct tpm_policy *p, const uint8_t *keys, const uint8_t *release,
                        int64_t now_s);

/* Decides about the entry `added` for a machine whose registers are `boot`. Its name may be NULL.
 * ek is as for tpm_release_holds_for. exact: the user has chosen its PCRs, so an entry with others
 * does not serve in its place. Returns 1 if it is to be added, with its not_after set; 0 if the
 * machine fits an entry, which is copied to it; or ERR_CONFIG if it proves nothing or would bring
 * back a release that has ended at now_s.
 */
int admission_learn(const struct tpm_policy *p, const uint8_t *ek, const struct tpm_pcrs *boot,
                    bool exact, struct tpm_release *added, int64_t now_s, struct err *e);
/* Returns 0, or ERR_CONFIG with a warning if the entry admits more than it seems to. */
int admission_review(const struct tpm_policy *p, const struct tpm_release *entry, struct err *e);
/* Adds an entry for `next` for each one that the policy has for `last` and that has not ended at
 * now_s, unless it is there already. The policy has to be signed again. Returns the number of new
 * entries, or ERR_CONFIG if it has none for `last`, the values cannot be computed or prove nothing,
 * or `next` has ended. If another entry of db verifies `next`, authority is the digest of that
 * event, and the policy also gets the changes of PCR 7. Otherwise it is NULL. */
int admission_add(struct arena *a, struct tpm_policy *p, const struct release *last,
                  const struct release *next, const uint8_t *authority, int64_t now_s,
                  struct err *e);
/* Checks that each model that has an entry of that name would fit the policy after it has booted a
 * release with these measurements. Returns 0, ERR_PERMISSION_DENIED, or ERR_NOT_FOUND if there is
 * no such entry. */
int admission_check(const struct tpm_policy *p, const char *name,
                    const struct release_measurements *next, int64_t now_s);

#endif
