/*
 * challenger: a server's periodic challenges of all machines, and the suspension of those that
 * fail. It is the shell of core/verdict.h.
 *
 * Each challenge has a thread, so neither a round nor another challenge waits for a TPM. Both sides
 * know each other by their machine keys, so it needs no current certificate and no vault.
 */
#ifndef FLEET_CHALLENGER_H
#define FLEET_CHALLENGER_H

#include "fleet/fleet.h"

/* The response to /v1/hello and a request to join have this member, with the value true, if the
 * machine's agent takes challenges. */
#define TAKES_CHALLENGES "challenges"

/* Starts the challenges that are due, stores this server's votes, and suspends or restores logins.
 * It keeps state between calls, so only the thread of the rounds may call it, with a roster that is
 * fresh from etcd. Returns 0, or the first failure of etcd, vault or Kubernetes. */
int challenger_step(struct fleet *f, bool sealed, struct err *e);

/* While SUSPEND_KEY is set, an old agent counts as silent, since any machine could claim to be old.
 * So these return ERR_CONFIG for setting it unless all machines take challenges, and afterwards for
 * a request to join from one that does not. */
int challenger_check_fleet(struct fleet *f, struct err *e);
int challenger_check_join(const struct fleet *f, const struct json *body, struct err *e);

#endif
