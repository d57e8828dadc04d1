/*
 * snapshot: saves, verifies and restores the snapshots of etcd and vault, by running the programs
 * that lie beside this one.
 *
 * dir is a private directory. The snapshots in it have the names of archive.h, and the functions
 * may leave other files there. They return 0, a negated errno, or ERR_CONFIG with what the program
 * has said.
 */
#ifndef FLEET_SNAPSHOT_H
#define FLEET_SNAPSHOT_H

#include "fleet/core/identity.h"
#include "fleet/fleet.h"

/* The snapshots of an encrypted backup wait here, because --dir may be on another machine. */
#define SNAPSHOTS_DIR STATE_DIR "/backup.part"

/* Saves a snapshot of this server's etcd member. */
int snapshot_save_etcd(struct fleet *f, const char *dir, bool without_leader, struct err *e);
int snapshot_verify_etcd(struct fleet *f, const char *dir, int64_t *ret_revision, struct err *e);
/* Makes dir/data the data directory of a cluster whose only member is f->self. Its revision is
 * higher by bump, and its history is compacted. */
int snapshot_restore_etcd(struct fleet *f, const char *dir, int64_t bump, struct err *e);

/* These keys are described in docs/formats/vault-etcd.md. */
#define VAULT_JOURNAL_KEY VAULT_ETCD_PREFIX "state/log-journal"
#define VAULT_LAST_KEY    VAULT_ETCD_PREFIX "state/last"
/* Returns 1 if vault has revocations that a full etcd could not take, and that a snapshot of etcd
 * therefore lacks; 0 if not; or a failure of etcd. */
int snapshot_lacks_journal(struct fleet *f, struct err *e);

/* Saves vault's Raft snapshot. It needs an active node, and also returns the failures of
 * vault_call. */
int snapshot_save_vault(struct fleet *f, const char *dir, struct err *e);
/* Verifies vault's snapshot. It may also return ERR_DATA_DAMAGED. */
int snapshot_verify_vault(struct fleet *f, const char *dir, struct err *e);
/* Makes dir/data the storage of a vault that is a member of no cluster. */
int snapshot_restore_vault(struct fleet *f, const char *dir, struct err *e);

#endif
