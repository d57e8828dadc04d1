/*
 * restore: the steps that make this machine the first server of the fleet in a backup.
 *
 * The fleet's CA is in the sealed vault, and etcd and vault need certificates before that opens. So
 * there are two phases. While CA_KEY_FILE exists, it holds a temporary CA, which alone is trusted,
 * and the steps up to restore_certificates are repeated as a whole. That one removes the file.
 *
 * Each function is a plan_step, whose ctx is a struct restoring.
 */
#ifndef FLEET_RESTORE_H
#define FLEET_RESTORE_H

#include "fleet/backup/archive.h"
#include "fleet/machine/plan.h"

struct restoring {
    const char *path;
    const struct encryption_key *key; /* It is NULL unless the backup is encrypted. */
    struct manifest manifest;
    /* The unseal keys as an array, which is empty until the operator has given them. */
    struct json *shares;
};

/* Makes the temporary CA and this machine's key, and enters STAGE_RESTORING. */
plan_step restore_begin;
/* Stops vault and etcd, which then forget the certificates that they have used. */
plan_step restore_stop;
/* Stops vault and etcd, and starts them again. */
plan_step restore_restart;
/* Makes the data directories that do not exist yet. */
plan_step restore_data;
/* Trusts only the temporary CA, and has it issue this machine's certificates. */
plan_step restore_temporary_certificates;
/* Gives this machine its users in etcd, and ends the backup's alarms. */
plan_step restore_etcd_users;
/* Unseals vault, and asks for the keys the first time. */
plan_step restore_unseal;
/* Lets this machine log in to vault, by a root token that is made and revoked for that. An old
 * machine of the same name loses its rights, and people's logins end before their CA is trusted. */
plan_step restore_vault_login;
/* Gets certificates from the fleet's own CA, and ends the trust in the temporary one. */
plan_step restore_certificates;
/* Enters this machine in the registry, and removes the old servers and all join tokens. */
plan_step restore_registry;

#endif
