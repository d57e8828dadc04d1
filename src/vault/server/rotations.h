/* rotations: the periodic work that cannot wait for the next minute. It is defined in vault.c. */
#ifndef VAULT_SERVER_ROTATIONS_H
#define VAULT_SERVER_ROTATIONS_H

#include "vault/core/vault.h"

#define ROTATIONS_MS 5000 /* The shortest rotation_period of a static role. */

/* Rotates the passwords of static roles that have become due. It must not run beside vault_tick,
 * which does the same and also repeats the rotations that have failed. */
void vault_rotate_due(struct vault *v);

#endif
