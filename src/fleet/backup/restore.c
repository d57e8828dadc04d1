#include "fleet/backup/restore.h"

#include <ftw.h>
#include <pwd.h>

#include "base/file.h"
#include "crypto/pem.h"
#include "crypto/pkey.h"
#include "crypto/x509/csr.h"
#include "crypto/x509/issue.h"
#include "fleet/backup/old_logins.h"
#include "fleet/backup/root_token.h"
#include "fleet/backup/snapshot.h"
#include "fleet/client/etcd.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/cluster/access.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/identity.h"
#include "fleet/kubernetes/secrets.h"
#include "fleet/machine/found.h"
#include "fleet/machine/service.h"
#include "fleet/pki/ca.h"
#include "fleet/pki/rotate.h"
#include "fleet/update/rollout_server.h"
#include "fleet/trust/log_backup.h"
#include "wire/pb/status_overhead.h"

/* The free space needed below etcd's quota. A restore writes far less than this. */
#define QUOTA_ROOM_BYTES (INT64_C(1) << 20)

#define REVISION_EPOCH_S INT64_C(1767225600) /* 2026-01-01 */
/* The restored revision grows with the clock at this rate, which is more than any cluster
 * writes. */
#define REVISIONS_PER_S    INT64_C(1000000)
#define REVISION_BUMP_ELSE INT64_C(1000000000) /* etcdutl's default */

int restore_begin(struct fleet *f, const void *ctx, struct err *e)
{
    return found_make_keys(f, STAGE_RESTORING, e);
}

int restore_stop(struct fleet *f, const void *ctx, struct err *e)
{
    return unit_do(f, UNIT_STOP, VAULT_UNIT, UNIT_WAIT_S, e)
               ?: unit_do(f, UNIT_STOP, service_find("etcd")->unit, UNIT_WAIT_S, e);
}

int restore_restart(struct fleet *f, const void *ctx, struct err *e)
{
    return restore_stop(f, ctx, e)
               ?: service_set_up(f, service_find("etcd"), e)
               ?: service_set_up(f, service_find("vault"), e);
}

/* Returns how far to raise etcd's revision. Clients may have seen any revision of the lost fleet,
 * or of an earlier restore of this backup, so the new revision is derived from the clock, which is
 * ahead of all of them. */
static int64_t revision_bump(int64_t revision)
{
    const int64_t by_clock = (fleet_now_s() - REVISION_EPOCH_S) * REVISIONS_PER_S;

    return by_clock > revision ? by_clock - revision : REVISION_BUMP_ELSE;
}

/* The new owner is a global variable, because nftw passes no context to its callback. */
static const struct passwd *new_owner;

static int give_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    return lchown(path, new_owner->pw_uid, new_owner->pw_gid);
}

static int give_tree(const char *path, const char *user, struct err *e)
{
    const int open_max = 8;

    new_owner = getpwnam(user);
    if (!new_owner)
        return err_say(e, ERR_CONFIG, "there is no user %s: run systemd-sysusers", user);
    if (nftw(path, give_one, open_max, FTW_PHYS) != 0)
        return err_set(e, -errno, "give %s to %s", path, user);
    return 0;
}

static int unpack(struct fleet *f, const struct restoring *from, const char *name,
                  const char *scratch, struct err *e)
{
    struct manifest m = {0};
    int r = file_make_dirs(AT_FDCWD, scratch, 0700);

    if (r < 0)
        return err_set(e, r, "make %s", scratch);
    r = archive_read_file(&f->a, from->path, from->key, name, scratch, &m, e);
    if (r < 0)
        return r;
    if (strcmp(m.digest, from->manifest.digest) != 0)
        return err_say(e, ERR_CONFIG, "%s has changed meanwhile", from->path);
    return 0;
}

static int fill(struct fleet *f, const struct restoring *from, const char *name,
                const char *scratch, struct err *e)
{
    const int r = unpack(f, from, name, scratch, e);

    if (r < 0)
        return r;
    return strcmp(name, ARCHIVE_ETCD) == 0
               ? snapshot_restore_etcd(f, scratch, revision_bump(from->manifest.revision), e)
               : snapshot_restore_vault(f, scratch, e);
}

/* Restores a data directory under a temporary name, and renames it only when it is complete. It is
 * never touched after that. */
static int make_data_dir(struct fleet *f, const struct restoring *from, const char *name,
                         const char *dir, const char *user, struct err *e)
{
    const char *scratch = text_fmt(&f->a, "%s.part", dir);
    const char *data = text_fmt(&f->a, "%s/data", scratch);
    int r = file_remove_tree(AT_FDCWD, scratch, e);

    if (r < 0 || access(dir, F_OK) == 0)
        return r;
    r = fill(f, from, name, scratch, e) ?: give_tree(data, user, e);
    if (r == 0 && (r = rename(data, dir) < 0 ? -errno : file_sync_parent(AT_FDCWD, dir)) < 0)
        r = err_set(e, r, "make %s", dir);
    (void)file_remove_all(AT_FDCWD, scratch);
    return r;
}

/* A failure is only a warning, because the fleet works without the copies of its logs. */
static void restore_logs(struct fleet *f, const struct restoring *from)
{
    const char *scratch = LOG_RESTORE_DIR;
    struct err e = {0};
    int r = file_remove_tree(AT_FDCWD, scratch, &e) ?: unpack(f, from, ARCHIVE_LOGS, scratch, &e);

    r = r
            ?: log_backup_restore(f, text_fmt(&f->a, "%s/" ARCHIVE_LOGS, scratch),
                                  text_fmt(&f->a, "%s/data", scratch), &e);
    (void)file_remove_all(AT_FDCWD, scratch);
    if (r < 0)
        fprintf(stderr,
                "Warning: the audit will lack the copies of the logs, so keep this backup: %s\n",
                e.msg);
}

int restore_data(struct fleet *f, const void *ctx, struct err *e)
{
    const struct restoring *from = ctx;
    const int r = make_data_dir(f, from, ARCHIVE_ETCD, f->etcd_dir, "stead-etcd", e);

    if (r == 0 && from->manifest.has_logs)
        restore_logs(f, from);
    if (r < 0 || f->roster.settings.storage != STORAGE_RAFT)
        return r;
    return make_data_dir(f, ctx, ARCHIVE_VAULT, f->vault_dir, "stead-vault", e);
}

int restore_temporary_certificates(struct fleet *f, const void *ctx, struct err *e)
{
    int r = cert_read_public(f, CA_KEY_FILE, &f->roster.settings.ca, e);

    r = r ?: fleet_save_roster(f, e) ?: cert_renew(f, ca_sign_with_file, e);
    return MIN(r, 0);
}

/* Gives a certificate and key for etcd's user root, from the temporary CA. */
static int issue_for_root(struct fleet *f, const char **ret_pem, struct err *e)
{
    struct slice usage = SLICE_LIT(X509_EKU_CLIENT_AUTH), csr = {0}, der = {0};
    const struct x509_cert template = {.subject.cn = SLICE_LIT("root"),
                                       .not_before_s = fleet_now_s() - CERT_BACKDATE_S,
                                       .not_after_s = fleet_now_s() + CERT_BACKDATE_S,
                                       .key_usage = X509_USAGE_SIGNATURE,
                                       .eku = {&usage, 1}};
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    cleanup_pkey EVP_PKEY *ca_key = NULL;
    struct x509_request request;
    struct arena *a = &f->a;
    const char *text;
    int r = fleet_read_file(f, CA_KEY_FILE, &text, e);
    cleanup_x509 X509 *ca = x509_read_pem(slice_str(text));

    if (r < 0)
        return r;
    r = key && ca ? pkey_read_private_pem(slice_str(text), &ca_key) : -EIO;
    r = r ?: x509_make_csr(a, &(struct x509_csr){.subject = template.subject}, key, &csr);
    r = r ?: x509_csr_read(a, pem_encode(a, PEM_LABEL_CSR, csr), &request, e);
    r = r ?: x509_issue(a, &template, &request.pub, ca, ca_key, &der);
    if (r < 0)
        return err_set(e, r, "sign a certificate with " CA_KEY_FILE);
    *ret_pem = text_fmt(a, "%s%s", text_copy(a, pem_encode(a, PEM_LABEL_CERTIFICATE, der)),
                        cert_key_pem(f, key, PKEY_PKCS8));
    return 0;
}

/* Clears etcd's alarms and checks its quota, since either could keep vault from writing. The alarms
 * came with the backup, and were about the quota or the disk of an old server. */
static int allow_writes(struct fleet *f, struct err *e)
{
    const ProtobufCMessageDescriptor *type = &etcdserverpb__alarm_response__descriptor;
    Etcdserverpb__AlarmRequest q = ETCDSERVERPB__ALARM_REQUEST__INIT;
    cleanup_response Etcdserverpb__AlarmResponse *list = NULL;
    cleanup_response Etcdserverpb__StatusResponse *status = NULL;
    int r = etcd_status(f, LOOPBACK, &status, e);

    if (r < 0)
        return r;
    const int64_t bytes = status_without_overhead(&status->base, status->dbsizeinuse);
    if (status->dbsizequota > 0 && bytes > status->dbsizequota - QUOTA_ROOM_BYTES)
        return err_say(e, ERR_CONFIG,
                       "etcd's data of %" PRId64 " bytes fills its quota: set quota-backend-bytes "
                       "well above that in %s, outside the fleet's block; after the restore, "
                       "store it with 'stead config set etcd.quota-backend-bytes BYTES'",
                       bytes, service_find("etcd")->path);
    r = etcd_call(f, "Maintenance/Alarm", &q.base, type, &list, e);
    q.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    for (size_t i = 0; r == 0 && i < list->n_alarms; i++) {
        q.alarm = list->alarms[i]->alarm;
        q.memberid = list->alarms[i]->memberid;
        r = etcd_call(f, "Maintenance/Alarm", &q.base, type, NULL, e);
    }
    return r;
}

/* Deletes vault's record of a journal that only the old servers had. vault would otherwise wait for
 * that journal for ever. */
static int give_up_journal(struct fleet *f, struct err *e)
{
    struct kv *kv = NULL;
    int r = snapshot_lacks_journal(f, e);

    if (r <= 0)
        return r;
    fprintf(stderr, "warning: the backup lacks what was revoked in vault while etcd was full; "
                    "revoke that again after the restore\n");
    r = etcd_connect(f, &kv, e) ?: kv_delete(kv, SLICE_LIT(VAULT_JOURNAL_KEY), KV_ANY, e);
    return MIN(r, 0);
}

/* The restored etcd has no user for this machine, so the machine briefly uses a certificate for
 * root to create its users. */
int restore_etcd_users(struct fleet *f, const void *ctx, struct err *e)
{
    const char *file = identity_file(&f->a, identity_find("client")), *pem = NULL;
    int r = issue_for_root(f, &pem, e) ?: fleet_write_file(f, file, pem, 0600, NULL, e);

    r = r ?: allow_writes(f, e) ?: give_up_journal(f, e);
    r = r ?: access_set_up_etcd(f, e) ?: access_grant_etcd(f, &f->self, e);
    etcd_disconnect(f);
    r = r ?: fleet_remove_file(file, e) ?: cert_renew(f, ca_sign_with_file, e);
    return MIN(r, 0);
}

int restore_unseal(struct fleet *f, const void *ctx, struct err *e)
{
    const struct restoring *from = ctx;
    struct json *given = NULL;
    unsigned threshold = 0;
    int r = vault_state(f, &threshold, e);

    if (r == VAULT_UNINITIALIZED)
        return err_say(e, ERR_CONFIG, "vault has found no data in the backup");
    r = r < 0 || from->shares->n ? MIN(r, 0) : vault_ask_shares(f, threshold, &given, e);
    if (r < 0)
        return r;
    json_each (share, given)
        json_add(from->shares, json_clone(&f->a, share));
    r = vault_unseal(f, from->shares, e);
    if (r == ERR_USAGE)
        return err_say(e, ERR_CONFIG,
                       "%s; give the unseal keys that were valid when the backup was made", e->msg);
    return r;
}

/* Revokes the rights of an old machine with this machine's name. Logins go by name, so this must
 * precede the creation of the new logins. */
static int revoke_namesake(struct fleet *f, struct err *e)
{
    struct machine old;
    const int r = registry_get_machine(f, f->self.name, &old, e);

    return r == ERR_NOT_FOUND ? 0 : r ?: access_revoke(f, &old, e);
}

int restore_vault_login(struct fleet *f, const void *ctx, struct err *e)
{
    const struct restoring *from = ctx;
    const char *cert = NULL;
    int r = root_token_revoke(f, e) ?: cert_read_public(f, MACHINE_FILE, &cert, e);

    r = r ?: root_token_make(f, from->shares, e);
    /* This is the first request that vault has to audit, and it gives no reason if that fails.
     * Other errors are normal while it waits for the lock of the backup's active node to expire. */
    if (r == ERR_UNAVAILABLE && strstr(e->msg, "internal error"))
        return err_say(e, r,
                       "%s; 'journalctl -u stead-vault' says why, such as an audit log whose "
                       "directory is missing here",
                       e->msg);
    r = r ?: access_set_up_vault(f, e) ?: revoke_namesake(f, e);
    r = r ?: secrets_revoke_node(f, f->self.name, e);
    r = r ?: access_grant_vault(f, &f->self, cert, e) ?: vault_put_shares(f, from->shares, e);
    return r ?: old_logins_end(f, e) ?: root_token_revoke(f, e);
}

static int replace_dead_ca(struct fleet *f, struct err *e)
{
    int r = rotate_is_needed(f, e);

    if (r <= 0)
        return r;
    (void)fputs("    the backup's authority has expired or has no key, so another replaces it\n",
                stderr);
    r = rotate_alone(f, e);
    etcd_disconnect(f);
    return r;
}

/* The settings come from etcd, because the manifest's copy may be older if there was no quorum. */
int restore_certificates(struct fleet *f, const void *ctx, struct err *e)
{
    cleanup_free struct key_entry *entry = NULL;
    struct json *obj = NULL;
    struct kv *kv = NULL;
    int r = etcd_connect(f, &kv, e) ?: kv_get(kv, SLICE_LIT(REGISTRY_PREFIX "settings"), &entry, e);

    if (r != 0)
        return r < 0 ? r : err_say(e, ERR_CONFIG, "etcd's snapshot holds no fleet");
    etcd_disconnect(f);
    r = json_parse_object(&f->a, slice_str(text_copy(&f->a, key_entry_value(entry))), &obj, e);
    r = r ?: settings_read(&f->a, obj, &f->roster.settings, e);
    f->roster.settings.revision = entry->mod_revision;
    r = r ?: replace_dead_ca(f, e) ?: cert_renew(f, ca_sign_for_recovery, e);
    f->vault_token = NULL;
    return r < 0 ? r : fleet_save_roster(f, e) ?: fleet_remove_file(CA_KEY_FILE, e);
}

/* An old machine of this name has lost its rights already, and its record is replaced. */
static int enter_self(struct fleet *f, struct err *e)
{
    struct machine old = {.key = ""};
    const int r = registry_get_machine(f, f->self.name, &old, e);

    if (r != ERR_NOT_FOUND && (r < 0 || strcmp(old.key, f->self.key) == 0))
        return r;
    f->self.revision = old.revision;
    const int released = r == 0 ? registry_release_keys(f, &old, e) : 0;
    return released ?: registry_put_machine(f, &f->self, e);
}

int restore_registry(struct fleet *f, const void *ctx, struct err *e)
{
    struct rollout rollout;
    /* The backup's roll-out may be of a release that is older than what the machines run now. */
    int r = rollout_stop(f, "the fleet was restored from a backup", &rollout, e);

    r = r ?: registry_revoke_tokens(f, e) ?: enter_self(f, e) ?: registry_refresh(f, NULL, e);
    roster_each (m, &f->roster)
        if (r == 0 && strcmp(m->key, f->self.key) != 0 &&
            (m->role == ROLE_SERVER || strcmp(m->address, f->self.address) == 0))
            r = access_revoke(f, m, e) ?: registry_release_keys(f, m, e) ?: registry_delete_machine(f, m, e);
    return r ?: registry_refresh(f, NULL, e);
}
