/*
 * transit_kwp: AES key wrap with padding (RFC 5649) under a key of 256 bits.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_KWP_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_KWP_H

#include "base/arena.h"

#define TRANSIT_KWP_KEY 32
#define TRANSIT_KWP_MAX (64 * 1024) /* of what is wrapped; a private key takes some kilobytes */

/* In the arena. 0, -EINVAL (empty, too long; does not open), -ENOMEM. */
int transit_kwp_seal(const uint8_t key[TRANSIT_KWP_KEY], struct arena *a, struct slice plain,
                     struct slice *ret);
int transit_kwp_open(const uint8_t key[TRANSIT_KWP_KEY], struct arena *a, struct slice wrapped,
                     struct slice *ret);

#endif
