/*
 * report_read: parses a machine's report once, for all that judge it. The module is pure.
 *
 * A report is foreign. Its texts are cleaned by status_clean, and its numbers lie between 0 and
 * 2^53, so that sums cannot overflow. A member that is absent is zero or NULL, because an older
 * release may not send it. One of the wrong type counts as absent and sets `unreadable`, as does an
 * unknown word for the state of vault or of a unit. No judge may take such a report for a good one.
 */
#ifndef FLEET_REPORT_READ_H
#define FLEET_REPORT_READ_H

#include "fleet/status/facts.h"

/* TIMER_OTHER stands for any other state of systemd, and for whatever this release does not
 * know. */
enum timer_state { TIMER_UNREPORTED, TIMER_ACTIVE, TIMER_MASKED, TIMER_OTHER };

struct backup_record {
    int64_t time_s, size, failed_s; /* time_s and size are those of the last successful backup. */
    const char *file, *error;       /* file is set if time_s is, and error if failed_s is. */
};

struct hiding_file {
    const char *path, *kind;
};

/* docs/reference/fleet.md describes the members. A text that is empty is NULL, unless noted. */
struct machine_report {
    bool present; /* If this is false, there is no report, and all members are zero. */
    /* If a member of the report was not understood, a sentence that says so. */
    const char *unreadable;
    /* The message that report_check fails with. It may be longer than other texts. */
    const char *obstacle;
    const char *version; /* The machine's release, which may be empty. */
    const char *machine_id, *pod_subnet, *kubernetes;
    const char *agent_problem, *attestation_problem, *webhook_problem, *floating_problem;
    const char *refused_routes;
    const char *warning, *disk_warning, *boot_warning, *apps_error, *recovery_key_problem;
    int64_t time_s, pods;
    bool has_pods, has_recovery_key, recovery_key_deposited, attestation_refused, reboot_planned;
    /* These are arrays of strings that end with a NUL. */
    const struct json *problems, *trusted_cas, *apps_failing, *apps_starting, *floating;
    const struct json *config;     /* The digests, as config_differs takes them. */
    const struct unit_fact *units; /* A state that this release does not know is "unknown". */
    const struct cert_fact *certs; /* A certificate's `ca` may be empty. */
    size_t n_units, n_certs;
    struct disk_fact disks[DISK_KINDS]; /* Where free is not reported, it is INT64_MAX. */
    struct probe probes[PROBE_KINDS];   /* A probe's `why` may be empty. */
    struct {
        bool reported, complete;
        int64_t count;
        const struct hiding_file *files;
        size_t n_files;
    } hiding;
    /* The following members are zero for a worker, as are the disks of etcd and vault. */
    bool has_etcd, vault_fails;
    struct etcd_facts etcd;
    struct vault_facts vault;
    /* vault's state as it was sent, cut to fit a column. It may be empty. */
    const char *vault_word;
    struct backup_record backup;
    enum timer_state backup_timer;
};

/* Parses the report of a machine that has this role in the roster. json may be NULL. The result is
 * never NULL, lives as long as the arena, and borrows nothing. */
const struct machine_report *report_read(struct arena *a, enum role role, const struct json *json);
/* Parses the content of backup.json, or NULL. A damaged one is a backup that has failed at now_s.
 */
struct backup_record report_read_backup(struct arena *a, const struct json *json, int64_t now_s);

/* Returns 0 if the next machine may restart after the one of this report, or ERR_UNAVAILABLE with
 * the first problem or the application that is waited for. */
int report_check(const struct machine_report *report, struct err *e);
bool report_disk_is_full(const struct machine_report *report, enum disk_kind kind);
bool report_unit_is_active(const struct machine_report *report, const char *unit);

#endif
