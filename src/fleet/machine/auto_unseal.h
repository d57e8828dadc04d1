/*
 * auto_unseal: a server's own copy of the unseal keys, with which it returns when no other can
 * help.
 *
 * The copy exists only while the setting auto-unseal is true. If the machine has a TPM, the copy is
 * encrypted with a key that only this TPM gives back. That key is bound to no boot state, because
 * an update of the kernel or the firmware must not need a person.
 */
#ifndef FLEET_AUTO_UNSEAL_H
#define FLEET_AUTO_UNSEAL_H

#include "fleet/fleet.h"

#define AUTO_UNSEAL_KEY  "auto-unseal"
#define AUTO_UNSEAL_FILE STATE_DIR "/auto-unseal.json"
/* This file has the uptime at which the agent next compares the copy with vault's keys. */
#define AUTO_UNSEAL_DUE_FILE RUN_DIR "/auto-unseal-due"

/* Returns 0, or ERR_USAGE if the fleet's other settings forbid a copy. */
int auto_unseal_check_settings(const struct settings *s, struct err *e);
bool auto_unseal_is_set(const struct settings *s);

/* Gives the keys of the copy as an array. Returns 0, ERR_NOT_FOUND if there is none or the settings
 * want none, or why it cannot be opened. */
int auto_unseal_get_shares(struct fleet *f, struct json **ret, struct err *e);
/* Returns 0 if the copy would unseal this server's vault after a restart, or why that is not
 * certain. vault has to be unsealed now. */
int auto_unseal_check_copy(struct fleet *f, struct err *e);
/* A command calls this to make or remove the copy, as the settings say. It prints what a copy gives
 * away. Returns 0, or a failure of vault, the TPM or the file. */
int auto_unseal_follow(struct fleet *f, struct err *e);
/* Like auto_unseal_follow, for the agent's rounds and without output. It asks vault only once an
 * hour. */
int auto_unseal_sync_if_due(struct fleet *f, struct err *e);
/* Removes the copy of the keys if auto-unseal is off. This also works while vault is sealed. */
int auto_unseal_remove_if_off(struct fleet *f, struct err *e);

#endif
