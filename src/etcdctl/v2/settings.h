/*
 * settings: the flags that all commands of v2 have, and the variables that stand in for them.
 */
#ifndef ETCDCTL_V2_SETTINGS_H
#define ETCDCTL_V2_SETTINGS_H

#include "etcdctl/v2/ctl2.h"

extern const struct opt ctl2_global_rows[];

/* Fills in from the environment what no flag has said, asks for a password that is missing, and
 * sets c->urls; DNS is waited for. An exit code; what went wrong has been said. */
int ctl2_settle(struct ctl2 *c);

#endif
