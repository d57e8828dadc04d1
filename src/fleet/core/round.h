/*
 * round: the steps of an agent's periodic work. The module is pure.
 *
 * Early steps observe for later ones, so the shell tests each rule when its turn comes. A step that
 * fails does not end the round.
 */
#ifndef FLEET_ROUND_H
#define FLEET_ROUND_H

#include "fleet/core/steps.h"

extern const struct rule round_rules[];

/* Decides whether an agent asks the other servers for the keys of its sealed vault. was_unsealed
 * says that the same process has been unsealed before, so that it was sealed on purpose.
 * may_use_tpm is false within a round, which must not wait for a TPM. Returns 0, or ERR_SEALED with
 * what to type. */
int round_check_unseal(const struct settings *s, bool was_unsealed, bool may_use_tpm,
                       struct err *e);

#endif
