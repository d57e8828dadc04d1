/* states: the routes that read, write, delete and restore states and their versions. */
#ifndef VAULT_ENGINE_TFSTATE_STATES_H
#define VAULT_ENGINE_TFSTATE_STATES_H

#include "vault/core/engine.h"

extern const struct route state_routes[];

#endif
