/*
 * recover: what `stead unseal` mends beyond the seal, so that the unseal keys alone bring a fleet
 * back: expired certificates, a CA that has expired or is lost, the servers' logins, and their
 * shared keys.
 */
#ifndef FLEET_RECOVER_H
#define FLEET_RECOVER_H

#include "fleet/fleet.h"

/* Returns 1 if this server's vault cannot start, or cannot reach its storage, with the certificates
 * that it and etcd have, 0, or a failure. temporary_ca_share then helps. */
int recover_needs_certificates(struct fleet *f, struct err *e);

struct recovery {
    /* Gives the unseal keys, and asks for them the first time. */
    int (*get_shares)(struct fleet *f, void *ctx, const struct json **ret, struct err *e);
    void *ctx;
};

/* Repairs the fleet from a server whose vault is unsealed, and prints what it repairs. Returns 0 or
 * a failure. */
int recover_fleet(struct fleet *f, const struct recovery *how, struct err *e);
/* Does only the part of recover_fleet that brings the stored unseal keys up to date. */
int recover_shares(struct fleet *f, const struct recovery *how, struct err *e);

#endif
