/*
 * facts: what a machine has observed of itself, and the report that follows. The module is pure.
 *
 * A zeroed member says that there is nothing of the kind on the machine. A string that is called
 * failure is NULL if all went well. Strings are borrowed, and the report has copies of them.
 */
#ifndef FLEET_FACTS_H
#define FLEET_FACTS_H

#include "fleet/core/roster.h"

#define PROBLEM_NO_LOGIN      "has no login in vault"
#define PROBLEM_NO_RECORD     "has rights in etcd and vault, but no record"
#define PROBLEM_NOT_YET_VALID "a certificate is not valid yet"

enum probe_kind {
    PROBE_WRITE,     /* A write to etcd: to a server's own member, or through a worker's proxy. */
    PROBE_SECRET,    /* A read from vault: from a server's own, or through a worker's proxy. */
    PROBE_NAME,      /* A DNS look-up from inside a pod. */
    PROBE_PACKET,    /* From inside a pod to a pod of another machine, and back. */
    PROBE_BALANCER,  /* A request to this machine's load balancer. */
    PROBE_INBOUND,   /* From another machine and its pod to a pod of this one. */
    PROBE_SIGNATURE, /* A certificate from the fleet's CA. Only the active vault's server tries. */
    PROBE_BACKENDS,  /* From a load balancer to the pods that its backends list. */
    /* Connections from another machine to the services' ports that were open before. */
    PROBE_PORTS,
    /* A DNS look-up that skydns forwards. It is made only around a machine's restart. */
    PROBE_FORWARDING,
    PROBE_KINDS
};
enum probe_state { PROBE_NONE, PROBE_OK, PROBE_FAILED, PROBE_UNKNOWN };

struct probe {
    enum probe_state state;
    const char *why; /* Set if it has failed or is unknown. */
    bool sealed;     /* The probe has failed only because vault waits for its unseal keys. */
};

struct unit_fact {
    const char *name, *state; /* The state is systemd's ActiveState, or "unknown". */
};

struct cert_fact {
    const char *name, *failure;
    const char *ca; /* The fingerprint of its issuer, or NULL if that is not trusted. */
    int64_t begin_s, end_s;
};

enum disk_kind { DISK_ETCD, DISK_VAULT, DISK_AUDIT, DISK_RKT, DISK_AGENT, DISK_KINDS };

struct disk_fact {
    bool used;
    const char *failure;
    int64_t free;          /* bytes */
    const char *read_only; /* A directory there that must be writable and is not, or NULL. */
};

enum app_state { APP_SERVES, APP_STARTS, APP_FAILS };

/* A unit that runs a pod, or a pod of Kubernetes. One that was stopped on purpose is not listed. */
struct app_fact {
    /* Unless the application serves, `why` continues a sentence that begins with its name, as in
     * "has failed". */
    const char *name, *why;
    enum app_state state;
    /* The application served before this machine's last restart, and has not since. */
    bool awaited;
};

struct etcd_facts {
    const char *failure;
    uint64_t id, leader; /* The leader is 0 if there is none. */
    bool learner;
    bool damaged; /* The member's own data check has failed. */
    int64_t applied_index, size, quota;
    const struct json *alarms; /* An array of strings. */
    const struct json
        *full_quotas; /* An array with the kind and name of each quota that is over 80% used. */
};

/* The states of a server's vault. The last stands for a state in another machine's report that this
 * release does not know. */
enum vault_mode {
    VAULT_DOWN,
    VAULT_IS_SEALED,
    VAULT_WAITING,
    VAULT_STANDBY,
    VAULT_ACTIVE,
    VAULT_MODE_UNKNOWN
};

struct vault_facts {
    enum vault_mode mode;
    const char *failure; /* Why vault is down, does not serve, or could not take over. */
    bool seal_fails;     /* vault would not unseal by itself. */
    /* The limit on Terraform states that will soon stop tofu's plans, as sys/health names it. */
    const char *states_limit;
    const char *warning;    /* vault's warning about a lack of space, or NULL. */
    int64_t overdue_leases; /* The number of expired leases that vault has failed to revoke. */
};

struct facts {
    const char *name, *version, *machine_id, *pod_subnet;
    const char *kubernetes; /* The API server's version, or NULL. */
    enum role role;
    int64_t now_s;
    int64_t pods; /* The number of running pods, or -1 if that is not known. */
    /* An array of sentences about services that have lost their data (guard.h). */
    const struct json *lost_data;
    const struct json *trusted_cas;
    const struct unit_fact *units;
    const struct cert_fact *certs;
    const struct app_fact *apps;
    size_t n_units, n_certs, n_apps;
    const char *apps_failure; /* Why the list of applications may be incomplete. */
    struct disk_fact disks[DISK_KINDS];
    bool reboot_planned; /* locksmithd wants to reboot, and has not begun to. */
    /* The next four members are used only on a server. */
    struct etcd_facts etcd;
    struct vault_facts vault;
    const struct json *backup; /* The content of backup.json. */
    /* The backup timer's ActiveState, "masked", or "" if that is not known. */
    const char *backup_timer;
    /* Why this machine's clients reach no server, or get stale data. Such a failure holds up the
     * next reboot. */
    const char *client_failure;
    /* Warnings make the fleet degraded. Another machine may be their cause, so they hold up a
     * restart only if they began with one (regression.h). */
    const char *warning;
    /* A warning about an empty backend or about the configuration of skydns. All machines have it
     * at once, so it is shown only if there is no other warning. */
    const char *minor_warning;
    /* Any tenant can cause routes to be refused, so refused routes do not degrade the fleet. */
    const char *refused_routes;
    struct probe probes[PROBE_KINDS];
};

/* These tables give the words that a report uses, and are indexed by their enums. */
extern const char *const probe_names[], *const probe_state_names[], *const disk_names[];
extern const char *const vault_mode_names[];

/* Records the outcome of a probe of vault, with "" for a success, in "last_s" its time, and in
 * "next_s" when to repeat it. To spare the audit log, an outcome is kept for a tenth of the time
 * that it has lasted. */
void facts_record_outcome(struct arena *a, struct json *record, const char *failure, int64_t now_s);

/* Returns the report (docs/formats/fleet.md) in the arena. */
struct json *facts_report(struct arena *a, const struct facts *facts);

#endif
