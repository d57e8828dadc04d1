/*
 * userpass: people with a name and a password. Passwords are kept as bcrypt hashes.
 *
 * Stored below the mount: user/NAME.
 */
#ifndef VAULT_AUTH_USERPASS_H
#define VAULT_AUTH_USERPASS_H

#include "vault/core/engine.h"

extern const struct engine userpass_engine;

#endif
