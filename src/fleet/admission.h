/*
 * admission: the PCRs that a release of the operating system will give, before a machine has
 * booted it.
 *
 * The module is pure. A policy has an entry for each release on each model of machine. The entry
 * for the next release is that of the last, with the measurements of the kernel image exchanged.
 */
#ifndef FLEET_ADMISSION_H
#define FLEET_ADMISSION_H

#include "fleet/release.h"

/* Adds an entry for `next` for each one that the policy has for `last` and that has not ended at
 * now_s, unless it is there already. The policy has to be signed again. Returns the number of new
 * entries, or ERR_CONFIG if it has none for `last` or the values cannot be computed. */
int admission_add(struct arena *a, struct tpm_policy *p, const struct release *last,
                  const struct release *next, int64_t now_s, struct err *e);
/* Checks that each model that has an entry of that name would fit the policy after it has booted a
 * release with these measurements. Returns 0, ERR_PERMISSION_DENIED, or ERR_NOT_FOUND if there is
 * no such entry. */
int admission_check(const struct tpm_policy *p, const char *name,
                    const struct release_measurements *next, int64_t now_s);

#endif
