/*
 * balancer: makes the machines follow the settings of core/balancers.h.
 *
 * The flags of vulcand and stead-vip are in files of STATE_DIR, which their units read. Each file
 * also marks its service as the fleet's, so one that the operator runs is left alone.
 *
 * The functions may be repeated, and return 0 or a failure of etcd.h, unit.h or a file.
 */
#ifndef FLEET_BALANCER_H
#define FLEET_BALANCER_H

#include "fleet/core/balancers.h"
#include "fleet/fleet.h"

/* The servers' vulcands copy the Secrets of routes there, and those of workers read no others. */
#define BALANCER_NAMESPACE "stead-balancers"

/* These are for the table of services. */
int balancer_write_vulcand_flags(struct fleet *f, struct err *e);
int balancer_write_vip_files(struct fleet *f, struct err *e);

/* The agent starts and stops stead-vip with this, and has stead-config do so for a worker's
 * vulcand. */
int balancer_follow(struct fleet *f, struct err *e);
/* Does the part of stead-config, if the agent has asked for it. It loads f. */
int balancer_switch(struct fleet *f, struct err *e);
/* The first ends stead-vip, and the second also vulcand. They remove their keys. */
int balancer_end_vip(struct fleet *f, struct err *e);
int balancer_end(struct fleet *f, struct err *e);
/* Ends both on a machine that has lost STATE_DIR. vulcand's certificate is then their mark. */
int balancer_end_former(struct fleet *f, struct err *e);

/* Returns a report's array of the floating addresses that this machine holds, or NULL if it lacks
 * the package. */
struct json *balancer_report(struct fleet *f);
/* Returns a warning if this worker's firewall keeps its clients out, or NULL. */
const char *balancer_firewall_warning(struct fleet *f);

/* Does balancers_check_fleet. Returns ERR_CONFIG if a machine could not obey the setting, and
 * ERR_IN_USE for another machine's address. */
int balancer_check_setting(struct fleet *f, const char *key, const char *value, struct err *e);
/* A server gives the balancers their rights in etcd and Kubernetes with this, takes them from all
 * other machines, and tells vulcand its addresses. Without a change, it sends only once a minute.
 */
int balancer_publish(struct fleet *f, struct err *e);

#endif
