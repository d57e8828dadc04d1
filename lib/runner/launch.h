/*
 * launch: the command that starts the runner on each kind of target.
 */
#ifndef RUNNER_LAUNCH_H
#define RUNNER_LAUNCH_H

#include "runner/channel.h"
#include "runner/client.h"

/* Reads and hashes the runners once for all later launches, also those of forked children, if this
 * target needs them. A failure is left for the launch to report. The caller must have no threads.
 */
void runner_preload(const char *target);

/* Opens the channel, and returns when the runner's greeting is next to be read. The time limit,
 * which goes on running, begins here. Returns 0, ERR_USAGE or ERR_UNAVAILABLE. */
int runner_launch(const struct runner_conf *conf, uint64_t timeout_ns, struct channel *c,
                  struct err *e);

#endif
