/*
 * totp: one-time passwords of both sides: vault makes the codes of keys people give it, or checks
 * the codes people give it. The arithmetic is totp_code.h, the address totp_uri.h.
 *
 * Stored below the mount: key/NAME and used/NAME.
 */
#ifndef VAULT_ENGINE_TOTP_H
#define VAULT_ENGINE_TOTP_H

#include "vault/core/engine.h"

extern const struct engine totp_engine;

#endif
