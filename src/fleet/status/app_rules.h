/*
 * app_rules: decides which applications serve, and which of the others a restart waits for. The
 * module is pure.
 */
#ifndef FLEET_APP_RULES_H
#define FLEET_APP_RULES_H

#include "fleet/status/facts.h"

/* A list of applications, which starts zeroed, and grows in the arena. */
struct app_list {
    struct app_fact *v;
    size_t n, capacity;
};

/* What systemd and announce say of a service. The strings are the properties of these names. */
struct app_unit {
    const char *name, *active_state, *sub_state;
    bool oneshot, has_job, unannounced;
    bool skipped;  /* The unit is enabled, but has not been started since the boot. */
    bool stopped;  /* The unit's last process exited because it was told to. */
    int64_t age_s; /* Since its last change of ActiveState. */
    uint32_t restarts;
};

/* Whether a command line runs a pod or announce, also by way of a shell's -c. */
bool app_is_command(const char *line);
/* Adds the unit, unless nobody expects it to serve. */
void app_add_unit(struct arena *a, struct app_list *list, const struct app_unit *u);
/* Like app_add_unit, for a Pod of Kubernetes' API. The keys of `containers` are the ids of the
 * containers in rkt's running pods, because after a reboot the API still shows the earlier ones as
 * ready. */
void app_add_pod(struct arena *a, struct app_list *list, const struct json *pod,
                 const struct json *containers, int64_t now_s);
/* Adds a Pod that the scheduler has long found no Node for. One with a scheduling gate is left out.
 */
void app_add_unscheduled(struct arena *a, struct app_list *list, const struct json *pod,
                         int64_t now_s);

/*
 * Sets `awaited`, and returns the next `served`. An epoch is a text that changes whenever one of
 * the fleet's services starts. `served` has the epoch in which each application last served, or is
 * NULL if that is not known. One that fails within that same epoch was not broken by a restart, and
 * is forgotten, like one that was stopped. If the list is not complete, those that it lacks are
 * kept, and are added to it if they are awaited.
 */
struct json *app_await(struct arena *a, struct app_list *list, bool complete,
                       const struct json *served, const char *epoch);
/* Returns the `served` that replaces a damaged one. It says that every application of the list has
 * served before a restart, so that none that the restart has broken is passed over. */
struct json *app_assume_served(struct arena *a, const struct app_list *list);

#endif
