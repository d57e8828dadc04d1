/*
 * fleet: what one task knows of this machine and its fleet, and the files in which that is kept.
 *
 * A task is a command, one request to the agent, or one round of its periodic work. Each has its
 * own struct fleet and belongs to one thread. Tasks share nothing but the files, which are replaced
 * atomically. Everything that a task allocates lies in its arena, which is zeroed at the end.
 */
#ifndef FLEET_FLEET_H
#define FLEET_FLEET_H

#include "fleet/core/lifecycle.h"

#define STATE_FILE         STATE_DIR "/machine.json"
#define ROSTER_FILE        STATE_DIR "/roster.json"
#define LOGINS_FILE        STATE_DIR "/logins.json"
#define SECRETS_FILE       STATE_DIR "/secrets.json"
#define TEMPORARY_CA_FILE  RUN_DIR "/temporary-ca.pem" /* See pki/temporary_ca.h. */
#define BACKUP_RECORD_FILE STATE_DIR "/backup.json"

struct fleet {
    struct arena a;
    enum stage stage;
    struct machine self;
    /* The data directories that the fleet's settings name, or "" where they name none. */
    const char *etcd_dir, *vault_dir;
    const char *kubernetes_dir; /* Where this machine has Kubernetes' programs, or "". */
    struct roster roster;
    struct json *known; /* The JSON that the state was read from, or NULL. */

    struct tls_context *tls; /* The TLS context of the last HTTPS request, or NULL. */
    struct kv *etcd;         /* The connection of etcd.h, made at its first use. */
    /* If set, the etcd connection uses this certificate file instead of the usual one. */
    const char *etcd_cert;
    const char *etcd_user,
        *etcd_password; /* If set, this user and password replace the certificate's user in etcd. */
    const char *vault_token;    /* The token for vault. If it is NULL, the first request logs in. */
    uint64_t vault_deadline_ns; /* If set, requests to vault end at this monotonic time. */
    /* etcd's initial-cluster setting on a server that joins, or NULL. */
    const char *initial_cluster;
    /* The limits for etcd that a joining or restored server inherits, or NULL. */
    const struct json *etcd_limits;
    /* While connecting to etcd, this task has skipped a member of a second cluster. */
    bool met_second_etcd;
    struct http_pending *kept_https; /* The open connection of https.h, which uses tls, or NULL. */
    bool units_changed; /* A unit was enabled or disabled, and systemd has not been told. */
};

void fleet_init(struct fleet *f);
void fleet_deinit(struct fleet *f);
#define cleanup_fleet __attribute__((cleanup(fleet_deinit)))

/* Reads this machine's state and its copy of the roster. Without them, the stage is STAGE_NONE.
 * Returns 0, a negated errno or ERR_MALFORMED. */
int fleet_load(struct fleet *f, struct err *e);
/* Like fleet_load, but returns ERR_CONFIG unless this machine is a member, and a server if role
 * says so. */
int fleet_load_member(struct fleet *f, enum role role, struct err *e);
/* Records a new stage, with the rest of the state. STAGE_NONE removes the files. */
int fleet_set_stage(struct fleet *f, enum stage stage, struct err *e);
/* Writes the copy of the roster and the CAs' files, where they differ from f->roster. */
int fleet_save_roster(struct fleet *f, struct err *e);

/* Gives a secret setting of `stead config set`, or "" if it is not set. It reads this server's
 * copy, so it needs neither etcd nor vault. Returns 0, a negated errno or ERR_MALFORMED. */
int fleet_get_secret(struct fleet *f, const char *key, const char **ret, struct err *e);

/* Takes the lock of that name in RUN_DIR. Returns its descriptor, which the caller closes, or
 * ERR_IN_USE if another task keeps it for wait_ms, or a negated errno. */
int fleet_lock(const char *name, unsigned wait_ms, struct err *e);
/* Like fleet_lock, for a lock that the agent needs too. Ctrl-Z takes effect only once the thread
 * has released all such locks, since a stopped command would hold up the agent for as long as it is
 * stopped. */
int fleet_lock_shared(const char *name, unsigned wait_ms, struct err *e);
void fleet_unlock_shared(const int *lock);
#define cleanup_shared_lock __attribute__((cleanup(fleet_unlock_shared)))

/* Reads a text of up to RESPONSE_MAX bytes into the arena. Returns 0, a negated errno, or
 * ERR_MALFORMED if it has a NUL. */
int fleet_read_file(struct fleet *f, const char *path, const char **ret, struct err *e);
/* Reads a file with one JSON object into the arena. Returns 0, a negated errno, or ERR_MALFORMED if
 * the file is damaged or empty. */
int fleet_read_json(struct fleet *f, const char *path, struct json **ret, struct err *e);
/* Reads a JSON file whose loss does no harm. Returns its object, or an empty one if it cannot be
 * read. */
struct json *fleet_read_record(struct fleet *f, const char *path);
/* Writes an object as fleet_write_file does, for root alone. */
int fleet_write_record(struct fleet *f, const char *path, const struct json *record, struct err *e);
/* Replaces a file atomically, unless it has that text already. A group of NULL means root's. */
int fleet_write_file(struct fleet *f, const char *path, const char *text, mode_t mode,
                     const char *group, struct err *e);
/* Like fleet_write_file, with an owner and a group, which the file has from the moment that it
 * appears. */
int fleet_write_owned(struct fleet *f, const char *path, const char *text, mode_t mode, uid_t uid,
                      gid_t gid, struct err *e);
/* Makes a directory and its missing parents. One that exists is no error. */
int fleet_make_dir(const char *path, mode_t mode, struct err *e);
/* Removes a file. One that does not exist is no error. */
int fleet_remove_file(const char *path, struct err *e);

/* Returns the time of day in seconds since 1970. */
int64_t fleet_now_s(void);
/* Returns the seconds of the monotonic clock, which begins anew at each boot. */
int64_t fleet_uptime_s(void);
/* Returns n random bytes in hexadecimal. */
const char *fleet_random_hex(struct fleet *f, size_t n);

/* Calls attempt until it returns 0 or more, and returns that. After timeout_s seconds, or after a
 * failure that waiting cannot mend, it returns the last failure. The time begins again after
 * Ctrl-Z. The thread is left with SIGCONT blocked. */
int fleet_retry(struct fleet *f, unsigned timeout_s,
                int (*attempt)(struct fleet *f, void *ctx, struct err *e), void *ctx,
                struct err *e);
/* Whether a failure may pass by itself: no connection, no leader, a timeout or a sealed vault. */
bool fleet_is_transient(int code);

#endif
