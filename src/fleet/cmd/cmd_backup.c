#include <dirent.h>
#include <fnmatch.h>
#include <poll.h>
#include <sys/statvfs.h>
#include <time.h>

#include "base/file.h"
#include "cli/text_table.h"
#include "fleet/backup/archive.h"
#include "fleet/backup/backup_key.h"
#include "fleet/backup/offsite.h"
#include "fleet/backup/snapshot.h"
#include "fleet/client/etcd.h"
#include "fleet/client/unit.h"
#include "fleet/client/vault.h"
#include "fleet/cluster/registry.h"
#include "fleet/cluster/upkeep.h"
#include "fleet/cmd/command.h"
#include "fleet/config/store.h"
#include "fleet/core/level.h"
#include "fleet/kubernetes/secrets.h"
#include "fleet/machine/service.h"
#include "fleet/machine/vulcand.h"
#include "fleet/pki/ca.h"
#include "fleet/remote/backup.h"
#include "fleet/trust/log_backup.h"
#include "fleet/trust/trust.h"

#define DEFAULT_DIR "/var/backups/stead"
#define DIGIT2      "[0-9][0-9]"
#define TIME_GLOB   DIGIT2 DIGIT2 DIGIT2 DIGIT2 "T" DIGIT2 DIGIT2 DIGIT2 "Z"
/* A backup leaves this much disk space free. etcd and vault refuse writes below 64 MiB, and they
 * may share the disk with the backups. */
#define SPARE_BYTES (UINT64_C(128) * 1024 * 1024)
/* How long transient failures are retried. An election passes within this time. */
#define WAIT_S 10
/* How long to wait for the backup lock, which the timer's backup may hold. */
#define LOCK_WAIT_MS 600000

struct options {
    char *dir, *verify, *key_file, *extract;
    uint64_t keep;
    bool without_quorum;
};

/* clang-format off */
static const struct opt table[] = {
    OPT_STR("dir", struct options, dir, .arg = "DIR", .help = "where the file is made (default " DEFAULT_DIR ")"),
    OPT_U64("keep", struct options, keep, .min = 1, .help = "afterwards, remove this server's backups of this fleet from the directory, except so many of the newest (default: remove none)"),
    OPT_BOOL("without-quorum", struct options, without_quorum, .help = "save what this server has, although it cannot tell whether that is current"),
    OPT_STR("verify", struct options, verify, .arg = "FILE", .help = "make no backup, and check this one; it works on any machine, and needs room in $TMPDIR or /var/tmp"),
    OPT_STR("key-file", struct options, key_file, .arg = "FILE", .help = "for --verify: a file with the backup-key of an encrypted backup"),
    OPT_STR("extract", struct options, extract, .arg = "DIR", .help = "for --verify: make this directory, and leave the snapshots and logs in it"),
    OPT_END,
};
/* clang-format on */

struct backup {
    const struct options *options;
    const char *dir;
    const char *prefix;  /* The common prefix of the names of this server's backups. */
    const char *staging; /* A directory in dir, which has the file until it is verified. */
    const char *scratch; /* The directory for the snapshots: staging, or SNAPSHOTS_DIR. */
    const struct encryption_key *key;
    struct manifest manifest;
    const char *name;
    int64_t size;
    /* Before the snapshots, etcd and vault were known to hold everything of which this server has a
     * copy. */
    bool has_copies;
};

static const char *time_text(struct fleet *f, int64_t time_s, bool for_name)
{
    const time_t t = time_s;
    struct tm tm = {0};
    char text[64] = "";

    if (!gmtime_r(&t, &tm) ||
        !strftime(text, sizeof text, for_name ? "%Y%m%dT%H%M%SZ" : "%Y-%m-%d %H:%M:%S UTC", &tm))
        return "an unknown day";
    return text_fmt(&f->a, "%s", text);
}

static int verify_in(struct fleet *f, const struct options *o, const char *scratch, struct err *e)
{
    const struct encryption_key *key = NULL;
    struct manifest m = {0};
    int64_t revision = 0;
    const char *name = o->verify, *path = name;
    cleanup_close int fetched = -1;
    int r = backup_key_given(f, o->key_file, NULL, &key, e);

    r = r ?: offsite_fetch(&f->a, NULL, key, &path, &fetched, e);
    r = r ?: archive_read_file(&f->a, path, key, ARCHIVE_ETCD, scratch, &m, e);
    r = r ?: snapshot_verify_etcd(f, scratch, &revision, e);
    if (r == 0 && revision != m.revision)
        r = err_say(e, ERR_DATA_DAMAGED, "%s has the snapshot of another revision", name);
    if (r == 0 && m.roster.settings.storage == STORAGE_RAFT)
        r = archive_read_file(&f->a, path, key, ARCHIVE_VAULT, scratch, &m, e)
                ?: snapshot_verify_vault(f, scratch, e);
    if (r == 0 && m.has_logs && o->extract)
        r = archive_read_file(&f->a, path, key, ARCHIVE_LOGS, scratch, &m, e);
    if (r < 0)
        return r;
    printf("%s is complete: the fleet %s at revision %" PRId64 ", saved by %s on %s\n", name,
           m.roster.settings.id, m.revision, m.server, time_text(f, m.time_s, false));
    archive_warn(&m);
    return 0;
}

static int verify(struct fleet *f, const struct options *o, struct err *e)
{
    if (o->extract && mkdir(o->extract, 0700) < 0)
        return err_set(e, -errno, "make %s", o->extract);
    const char *tmp = getenv("TMPDIR");
    cleanup_free char *scratch =
        o->extract ? xstrdup(o->extract)
                   : xasprintf("%s/stead-backup-XXXXXX", tmp && *tmp ? tmp : "/var/tmp");

    if (!o->extract && !mkdtemp(scratch))
        return err_set(e, -errno, "make %s", scratch);
    const int r = verify_in(f, o, scratch, e);
    if (r < 0 || !o->extract)
        (void)file_remove_all(AT_FDCWD, scratch);
    return r;
}

/* Checks the free disk space. Each snapshot exists twice for a moment: alone, and in the archive or
 * in its verification. */
static int check_room(struct fleet *f, const char *dir, int64_t etcd_bytes, struct err *e)
{
    char have_text[TEXT_BYTES_MAX], need_text[TEXT_BYTES_MAX];
    struct stat vault = {0};
    struct statvfs fs;

    if (f->roster.settings.storage == STORAGE_RAFT)
        (void)stat(text_fmt(&f->a, "%s/store.db", f->vault_dir), &vault);
    if (statvfs(dir, &fs) < 0)
        return err_set(e, -errno, "look at %s", dir);
    const uint64_t have = (uint64_t)fs.f_bavail * fs.f_frsize;
    const uint64_t need = 2 * (uint64_t)(etcd_bytes + vault.st_blocks * 512) + SPARE_BYTES;
    if (have >= need)
        return 0;
    return err_say(e, -ENOSPC, "%s has %s free, and a backup needs %s: make room%s", dir,
                   text_bytes(have, have_text), text_bytes(need, need_text),
                   strcmp(dir, STATE_DIR) == 0 ? "" : ", or give --dir");
}

static int refresh(struct fleet *f, const struct backup *b, struct err *e)
{
    const int r = b->options->without_quorum ? 0 : registry_refresh(f, NULL, e);

    if (r < 0)
        etcd_disconnect(f);
    return r;
}

/* Fetches the key and the secrets for the offsite copy from vault, if the agent has not done so
 * yet. */
static int get_key(struct fleet *f, struct backup *b, struct err *e)
{
    if (!b->options->without_quorum)
        (void)config_copy_secrets(f, e);
    return backup_key_of_fleet(f, &b->key, e);
}

/* Checks that this server's etcd member is current. A member that is cut off would save old data,
 * and those backups would displace the good ones. */
static int check_member(struct fleet *f, void *backup, struct err *e)
{
    struct backup *b = backup;
    cleanup_response Etcdserverpb__StatusResponse *status = NULL;
    int r = etcd_status(f, LOOPBACK, &status, e) ?: etcd_is_second(f, LOOPBACK, e);

    if (r > 0)
        return err_say(e, ERR_CONFIG, "this server's " SECOND_ETCD);
    if (r < 0)
        return err_wrap(e, r, "this server's etcd");
    if (!status->leader && !b->options->without_quorum)
        return err_say(e, ERR_NO_LEADER,
                       "etcd has no leader, so this server's data may be old; --without-quorum "
                       "saves it all the same");
    r = check_room(f, b->dir, status->dbsize, e) ?: refresh(f, b, e) ?: get_key(f, b, e);
    return r == 0 && b->key ? check_room(f, STATE_DIR, status->dbsize, e) : r;
}

/* Finds out whether vault has revocations that etcd lacks. Without a quorum the backup is the last
 * resort, so it is made even if etcd cannot tell. */
static int check_journal(struct fleet *f, struct backup *b, struct err *e)
{
    const int r = f->roster.settings.storage == STORAGE_ETCD ? snapshot_lacks_journal(f, e) : 0;

    b->manifest.lacks_revocations = r > 0;
    if (r >= 0 || !b->options->without_quorum)
        return MIN(r, 0);
    fprintf(stderr, "warning: cannot tell whether vault has revocations that etcd lacks: %s\n",
            e->msg);
    return 0;
}

static int save_vault(struct fleet *f, void *backup, struct err *e)
{
    return snapshot_save_vault(f, ((struct backup *)backup)->scratch, e);
}

static int save_snapshots(struct fleet *f, struct backup *b, struct err *e)
{
    const struct settings *s = &f->roster.settings;
    const int64_t before = s->revision;
    int r = snapshot_save_etcd(f, b->scratch, b->options->without_quorum, e);

    if (r == 0 && s->storage == STORAGE_RAFT && (r = fleet_retry(f, WAIT_S, save_vault, b, e)) < 0)
        return err_say(e, r, "%s%s", e->msg,
                       b->options->without_quorum
                           ? "; docs/guides/fleet-backups.md says how vault goes on alone"
                           : "");
    r = r ?: refresh(f, b, e) ?: snapshot_verify_etcd(f, b->scratch, &b->manifest.revision, e);
    /* The backup is repeated if the settings have changed meanwhile, because a rotation of the CA
     * could leave the two snapshots with different issuers. */
    if (r == 0 && (s->revision != before || b->manifest.revision < s->revision))
        return err_say(e, ERR_UNAVAILABLE, "the fleet's settings have changed during the backup");
    return r ?: s->storage == STORAGE_RAFT ? snapshot_verify_vault(f, b->scratch, e) : 0;
}

/* A failure is only a warning, because a backup without the logs is better than none. */
static void save_logs(struct fleet *f, struct backup *b)
{
    const struct settings *s = &f->roster.settings;
    const char *path = text_fmt(&f->a, "%s/" ARCHIVE_LOGS, b->scratch);
    struct err e = {0};

    if (!s->trusted || s->level < LEVEL_AUDIT_LEDGER)
        return;
    b->manifest.has_logs = log_backup_save(f, path, SPARE_BYTES, &e) == 0;
    if (!b->manifest.has_logs) {
        fprintf(stderr, "Warning: the backup lacks the copies of the logs: %s\n", e.msg);
        (void)unlink(path);
    }
}

static int pack(struct fleet *f, struct backup *b, struct err *e)
{
    const char *part = text_fmt(&f->a, "%s/backup.tar", b->staging);
    const char *path = text_fmt(&f->a, "%s/%s", b->dir, b->name);
    cleanup_close int fd = open(part, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    struct manifest read_back;

    if (fd < 0)
        return err_set(e, -errno, "make %s", part);
    b->manifest.roster = f->roster;
    b->manifest.etcd_limits = service_etcd_limits(f);
    int r = archive_write(&f->a, fd, b->key, &b->manifest, b->scratch, e);
    if (r == 0 && fsync(fd) < 0)
        r = err_set(e, -errno, "sync");
    b->size = lseek(fd, 0, SEEK_CUR);
    /* Drop the file from the page cache, so that the verification reads the disk. */
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    r = r ?: archive_read(&f->a, fd, b->key, NULL, NULL, &read_back, e);
    if (r < 0)
        return err_wrap(e, r, "%s", part);
    r = rename(part, path) < 0 ? -errno : file_sync_parent(AT_FDCWD, path);
    return r < 0 ? err_set(e, r, "make %s", path) : 0;
}

static const char *suffix(const struct backup *b)
{
    return b->key ? ".tar" ENCRYPTED_SUFFIX : ".tar";
}

/* A backup's name has its time in whole seconds. If that name exists, this waits for the next
 * second, so no backup replaces another. */
static void choose_name(struct fleet *f, struct backup *b)
{
    for (;; poll(NULL, 0, 250)) {
        b->manifest = (struct manifest){.time_s = fleet_now_s(), .server = f->self.name};
        b->name = text_fmt(&f->a, "%s-%s%s", b->prefix, time_text(f, b->manifest.time_s, true),
                           suffix(b));
        if (access(text_fmt(&f->a, "%s/%s", b->dir, b->name), F_OK) < 0)
            return;
    }
}

/* Before the snapshots, restores what etcd and vault have lost from this server's copies. Failures
 * are only warnings, because an incomplete backup is better than none. */
static void restore_copies(struct fleet *f, struct backup *b)
{
    struct err e = {0};

    vulcand_prepare_backup(f);
    (void)upkeep_restore_pod_network(f, &e);
    const int policy = trust_restore_policy(f, &e);
    if (policy == ERR_CONFIG)
        fprintf(stderr, "Warning: the backup lacks the trust policy: %s\n", e.msg);
    const int r = upkeep_vault(f, &e);
    b->has_copies = r == 0 && policy == 0;
    if (r == ERR_NOT_FOUND)
        fprintf(stderr, "Warning: the backup lacks what vault has lost: %s\n", e.msg);
}

static int attempt(struct fleet *f, void *backup, struct err *e)
{
    struct backup *b = backup;
    /* A backup that was killed may have left its directories behind. */
    int r =
        file_remove_tree(AT_FDCWD, b->staging, e) ?: file_remove_tree(AT_FDCWD, SNAPSHOTS_DIR, e);

    r = r ?: check_member(f, b, e);
    if (r < 0)
        return r;
    b->scratch = b->key ? SNAPSHOTS_DIR : b->staging;
    if (mkdir(b->staging, 0700) < 0)
        return err_set(e, -errno, "make %s", b->staging);
    if (b->key && mkdir(b->scratch, 0700) < 0)
        return err_set(e, -errno, "make %s", b->scratch);
    if (!b->options->without_quorum)
        restore_copies(f, b);
    choose_name(f, b);
    r = check_journal(f, b, e) ?: save_snapshots(f, b, e);
    if (r == 0)
        save_logs(f, b);
    r = r ?: pack(f, b, e);
    (void)file_remove_all(AT_FDCWD, b->scratch);
    (void)file_remove_all(AT_FDCWD, b->staging);
    return r;
}

static int make(struct fleet *f, struct backup *b, struct err *e)
{
    const char *given = b->options->dir ?: DEFAULT_DIR;
    /* Only the last directory is private: /var/backups is for other programs too. */
    int r = b->options->dir ? 0 : file_make_dirs(AT_FDCWD, "/var/backups", 0755);

    r = r ?: file_make_dirs(AT_FDCWD, given, 0700);
    cleanup_free char *dir = r < 0 ? NULL : realpath(given, NULL);
    if (!dir)
        return err_set(e, r ?: -errno, "make the directory %s", given);
    b->dir = text_fmt(&f->a, "%s", dir);
    b->prefix = text_fmt(&f->a, "stead-%s-%s", f->roster.settings.id, f->self.name);
    b->staging = text_fmt(&f->a, "%s/.%s.part", dir, b->prefix);
    return fleet_retry(f, WAIT_S, attempt, b, e);
}

static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

/* Prunes old backups. Only files with older names than the new backup count, so a clock that was
 * once ahead does not cost the current backups. The file `spared` stays in any case. If it is "",
 * the oldest backup stays, because a lost record may have named that one. */
static int remove_old(struct fleet *f, const struct backup *b, const char *spared, struct err *e)
{
    const char *pattern = text_fmt(&f->a, "%s-" TIME_GLOB ARCHIVE_SUFFIX_GLOB, b->prefix);
    cleanup_free struct dirent **entries = NULL;
    int n = scandir(b->dir, &entries, NULL, by_name), r = 0;
    uint64_t kept = 1;

    if (n < 0)
        return err_set(e, -errno, "list %s", b->dir);
    for (int i = 0; i < n && !*spared; i++)
        if (fnmatch(pattern, entries[i]->d_name, FNM_EXTMATCH) == 0)
            spared = text_fmt(&f->a, "%s/%s", b->dir, entries[i]->d_name);
    while (n--) {
        cleanup_free struct dirent *entry = entries[n];
        const char *path = text_fmt(&f->a, "%s/%s", b->dir, entry->d_name);
        if (fnmatch(pattern, entry->d_name, FNM_EXTMATCH) == 0 &&
            strcmp(entry->d_name, b->name) < 0 && ++kept > b->options->keep &&
            strcmp(path, spared) != 0)
            r = fleet_remove_file(path, e) ?: r;
    }
    return r;
}

static int write_record(struct fleet *f, const struct json *record, struct err *e)
{
    const char *text = text_fmt(&f->a, "%s\n", text_copy(&f->a, json_text(&f->a, record)));

    return fleet_write_file(f, BACKUP_RECORD_FILE, text, 0600, NULL, e);
}

static int record_success(struct fleet *f, const struct backup *b, const char *checked,
                          struct err *e)
{
    struct json *record = text_object(&f->a, "checked_file", checked, NULL);

    json_set_cstr(record, "time_s", json_i64(&f->a, b->manifest.time_s));
    json_set_cstr(record, "file", json_fmt(&f->a, "%s/%s", b->dir, b->name));
    json_set_cstr(record, "size", json_i64(&f->a, b->size));
    return write_record(f, record, e);
}

static void record_failure(struct fleet *f, const char *message)
{
    struct json *record = fleet_read_record(f, BACKUP_RECORD_FILE);
    struct err e = {0};

    json_set_cstr(record, "failed_s", json_i64(&f->a, fleet_now_s()));
    json_set_cstr(record, "error", json_cstr(&f->a, text_printable(&f->a, message)));
    if (write_record(f, record, &e) < 0)
        fprintf(stderr, "stead backup: %s\n", e.msg);
}

/* Returns 0, ERR_DATA_DAMAGED if vault lacks that issuer's key, or why that is not known. */
static int check_key(struct fleet *f, const char *issuer, const char *consequence, struct err *e)
{
    const char *key = "";
    const int r = ca_read_key_id(f, issuer, &key, e);

    if (r < 0 ? r != ERR_NOT_FOUND : *key != 0)
        return r;
    return err_say(e, ERR_DATA_DAMAGED, "vault has lost %s", consequence);
}

static int check_cas(struct fleet *f, struct err *e)
{
    const struct settings *s = &f->roster.settings;

    f->vault_token = NULL;
    int r = check_key(f, s->issuer,
                      "the certificate authority's key, so no machine would trust a restore "
                      "of it: type 'stead rotate-ca'",
                      e);
    if (r < 0 || !*s->kubernetes.issuer)
        return r;
    r = check_key(f, s->kubernetes.issuer,
                  "the key of Kubernetes' certificate authority, which only an older backup has", e)
            ?: secrets_check_transit_key(f, e);
    if (r == ERR_NOT_FOUND)
        return err_say(
            e, ERR_DATA_DAMAGED,
            "vault has lost the key of Kubernetes' Secrets, which only an older backup has");
    return r;
}

/* Renames a backup that lacks a CA's key, since its data may still be needed. Under the new name it
 * displaces only the previous such backup. */
static int set_aside(struct fleet *f, const char *path, const struct backup *b,
                     const struct err *why, struct err *e)
{
    const char *aside = text_fmt(&f->a, "%s/%s-without-ca%s", b->dir, b->prefix, suffix(b));

    if (rename(path, aside) < 0)
        return err_set(e, -errno, "rename %s", path);
    return err_say(e, ERR_DATA_DAMAGED, "%s does not count as a backup, because %s", aside,
                   why->msg);
}

static bool is_in(const char *path, const char *dir)
{
    const char *slash = strrchr(path, '/');

    return slash && slice_eq_str(slice_of(path, (size_t)(slash - path)), dir);
}

/* The backup is recorded only after its offsite copy, so an interrupted copy does not count as a
 * backup. Old files are pruned even if the copy fails, or they would fill the disk. A sealed vault
 * cannot say whether it has the CAs' keys, so the last backup that is known to have them stays. */
static int finish(struct fleet *f, const struct backup *b, struct err *e)
{
    const char *path = text_fmt(&f->a, "%s/%s", b->dir, b->name);
    const struct json *last = fleet_read_record(f, BACKUP_RECORD_FILE);
    struct err why = {0};
    const int has_cas = b->options->without_quorum ? ERR_UNAVAILABLE : check_cas(f, &why);

    if (has_cas == ERR_DATA_DAMAGED)
        return set_aside(f, path, b, &why, e);
    /* The last backup that is known to be complete is never pruned. A backup to another directory
     * must not take over that role. */
    const char *earlier = text_member(&f->a, last, "checked_file");
    const bool is_checked = has_cas == 0 && b->has_copies;
    const char *checked =
        is_checked && (b->options->keep || !*earlier || is_in(earlier, b->dir)) ? path : earlier;
    puts(path);
    archive_warn(&b->manifest);
    const int sent = offsite_send(f, b->dir, b->name, e);
    int r = record_success(f, b, checked, e);
    if (r == 0 && b->options->keep)
        r = remove_old(f, b, checked, e);
    return r ?: sent;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct backup b = {o};

    if (o->verify && (o->dir || o->keep || o->without_quorum))
        return err_say(e, ERR_USAGE,
                       "--verify takes no other option than --key-file and --extract");
    if (!o->verify && (o->key_file || o->extract))
        return err_say(e, ERR_USAGE, "--key-file and --extract are only for --verify");
    if (o->keep && o->without_quorum)
        return err_say(e, ERR_USAGE, "a backup --without-quorum displaces none: leave out --keep");
    if (o->verify)
        return verify(f, o, e);
    int r = unit_check_system(e) ?: fleet_load_member(f, ROLE_SERVER, e);
    cleanup_close int lock = r < 0 ? r : fleet_lock("backup", LOCK_WAIT_MS, e);
    if (lock < 0)
        return lock;
    r = make(f, &b, e) ?: finish(f, &b, e);
    if (r < 0)
        record_failure(f, e->msg);
    return r;
}

static int run_remote(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;

    if (o->keep || o->without_quorum)
        return err_say(e, ERR_USAGE, "--keep and --without-quorum work only on a server");
    return o->verify || o->key_file || o->extract ? run(f, o, args, e)
                                                  : backup_remotely(f, o->dir ?: ".", e);
}

const struct command command_backup = {
    "backup",
    .help =
        "Saves the fleet's etcd and vault in one file, verifies that, and prints its name. Type "
        "this on a server; stead-backup.timer does so on each, every six hours. After 'stead "
        "login', it downloads a new backup to --dir or the current directory.\n\n"
        "The file has etcd's keys in clear, and vault's secrets sealed. 'stead restore' needs it "
        "and the unseal keys. If backup-key is set, the whole file is encrypted, and that key is "
        "needed too.\n\n"
        "With 'stead config set', backup-to or backup-command copies each file off the machine. If "
        "that fails, the file stays and the exit status is 1.\n\n"
        "--verify also takes s3://BUCKET/KEY. It then reads AWS_ACCESS_KEY_ID, "
        "AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION, AWS_ENDPOINT_URL and "
        "AWS_CA_BUNDLE.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
    .run_remote = run_remote,
    .anywhere = true,
};
