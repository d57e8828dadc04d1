/*
 * trial: one machine tries new settings of a service, and undoes them unless it is told in time to
 * keep them. So it needs neither etcd nor the network to get its old settings back.
 *
 *     requested -> restarting -> running -> (kept)
 *                      \------------\-----> undoing -> (undone)
 *
 * The agent records the trial in a file, which exists until the end. The unit stead-config does the
 * work, because the agent may not write to /etc/stead. It also starts after a crash, and undoes.
 */
#ifndef FLEET_CONFIG_TRIAL_H
#define FLEET_CONFIG_TRIAL_H

#include "fleet/fleet.h"

#define CONFIG_ROUTE "/v1/config"

#define TRIAL_REQUESTED  "requested"
#define TRIAL_RESTARTING "restarting"
#define TRIAL_RUNNING    "running"
#define TRIAL_UNDOING    "undoing"

/* Serves CONFIG_ROUTE. The "action" is "try" (with "service", "timeout_s" and the settings'
 * "config"), "keep", "undo" or absent, and each may be repeated. The response has the state as
 * "trial", which is "" without one, and a report's "config". ERR_IN_USE means another trial. */
int config_trial_serve(struct fleet *f, struct json *body, struct json **ret, struct err *e);
/* Runs the recorded trial to its end, if there is one. After a failure it has to be called again.
 */
int config_trial_run(struct fleet *f, struct err *e);
/* Removes the record of a trial and the copy of the secrets. Returns 0 or a negated errno. */
int config_remove_files(struct fleet *f, struct err *e);

#endif
