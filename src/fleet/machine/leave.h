/*
 * leave: the steps by which this machine leaves its fleet. None deletes data.
 */
#ifndef FLEET_LEAVE_H
#define FLEET_LEAVE_H

#include "fleet/machine/plan.h"

/* Asks whether a server would remove this machine. Returns 0, or a failure of api.h. */
int leave_check(struct fleet *f, struct err *e);

plan_step leave_be_removed;
/* Enters STAGE_LEAVING, in which the agent does no periodic work. */
plan_step leave_begin;
/* Adds the steps that stop the services, and undo the changes to their settings. */
void leave_plan_services(struct plan *p);
/* Removes this machine's keys, certificates and state. */
plan_step leave_forget;

#endif
