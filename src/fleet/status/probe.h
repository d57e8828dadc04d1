/* probe: tries what users do, by the ways that they take. */
#ifndef FLEET_PROBE_H
#define FLEET_PROBE_H

#include "fleet/fleet.h"
#include "fleet/status/facts.h"

/* Runs all probes at once. They give up at deadline_ns of the monotonic clock. The reasons are in
 * f's arena. */
void probe_all(struct fleet *f, uint64_t deadline_ns, struct probe ret[static PROBE_KINDS]);
/* Makes the next probe of vault read a secret, however recent the last one is. */
void probe_forget_secret(void);

/* Each sets e if it returns PROBE_FAILED or PROBE_UNKNOWN. */
typedef enum probe_state probe_function(struct fleet *f, uint64_t deadline_ns, struct err *e);
probe_function probe_write, probe_secret, probe_name, probe_packet, probe_balancer;

/* It allows for one lost packet. */
#define PROBE_ATTEMPT_MS 1200u
/* Returns the milliseconds until the deadline, but at least 1. */
unsigned probe_left_ms(uint64_t deadline_ns);

#endif
