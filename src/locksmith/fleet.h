/*
 * fleet: the FleetLock protocol, which Fedora CoreOS and others ask before a reboot: two requests
 * over HTTP, to a server that may keep its locks wherever it likes.
 *
 *     POST /v1/pre-reboot     fleet-lock-protocol: true
 *     {"client_params":{"group":"default","id":"69d2..."}}
 */
#ifndef LOCKSMITH_FLEET_H
#define LOCKSMITH_FLEET_H

#include "base/arena.h"
#include "base/err.h"
#include "base/slice.h"

#define FLEET_PRE_REBOOT    "/v1/pre-reboot"
#define FLEET_STEADY_STATE  "/v1/steady-state"
#define FLEET_DEFAULT_GROUP "default"

/* Asks a server for leave to reboot, or tells it that the machine is well again. 0; ERR_CONFIG: not
 * now, with its reason; or what kept it from answering. */
int fleet_ask(const char *url, const char *path, const char *group, const char *machine,
              struct err *e);

/* Only status 200 grants a request, and not with a web page as its body, which is how a proxy asks
 * for a login. 0, or ERR_CONFIG. */
int fleet_check_response(struct arena *a, unsigned status, struct slice body, struct err *e);

/* What a client sends. Strings lie in the arena. 0, or ERR_MALFORMED. */
struct fleet_client {
    const char *group, *id;
};
int fleet_read(struct arena *a, struct slice body, struct fleet_client *ret, struct err *e);

#endif
