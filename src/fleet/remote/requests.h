/*
 * requests: what people may request from a server's agent, at /v1/people/ACTION.
 */
#ifndef FLEET_REQUESTS_H
#define FLEET_REQUESTS_H

#include "fleet/agent/routes.h"

#define PEOPLE_PATH "/v1/people/"

/* Returns a route for CALLER_PERSON, or NULL. */
const struct route *requests_find(struct slice path);
/* Sets rq->login, or fails as logins_find does. It reads one file, and asks no service. */
int requests_identify(struct fleet *f, const struct route *route, struct request *rq,
                      struct err *e);
/* Identifies the person again, checks the role, audits the request, and calls its handler. */
int requests_serve(struct fleet *f, const struct route *route, struct request *rq,
                   struct json **ret, struct err *e);

/* Exchanges vault's "token" and a "csr" for a "login", a "cert", and a "kubernetes_cert" or a
 * "warning". It ends the login with which the request was sent, if any. */
route_handler exchange_serve;
/* Gives the servers, or with "workers" all machines, and only the settings that a client needs. */
route_handler requests_roster;
/* Give "logins": all of them, or those of a "person", which are ended. Neither needs rq->login. */
route_handler requests_list_logins, requests_revoke;

#endif
