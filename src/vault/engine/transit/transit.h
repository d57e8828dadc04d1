/*
 * transit: encryption as a service: keys that never leave, and what they do. The keys and the
 * mathematics are transit_key.h, transit_crypto.h and transit_sign.h; here is the engine.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_H

#include "vault/core/engine.h"

extern const struct engine transit_engine;

#endif
