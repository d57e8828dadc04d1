#include "fleet/trust/ledger_update.h"

#include "base/clock.h"
#include "base/file.h"
#include "fleet/cluster/registry.h"
#include "fleet/trust/ledger_store.h"
#include "fleet/trust/log_copy.h"
#include "fleet/trust/log_peer.h"
#include "fleet/trust/trust.h"

/* How long to wait for the ledger's lock, whose holder may be waiting for etcd. */
#define LOCK_WAIT_MS 15000
/* How often an update begins anew because another server has written first. Each such write is
 * progress, since all servers add the same entries. */
#define ATTEMPTS_MAX 20
/* While vault does not write its log, the ledger gets an entry about it this often. */
#define UNLOGGED_EVERY_NS (3600 * NS_PER_S)

static struct json *entry_about(struct fleet *f, const char *kind, const char *id)
{
    return text_object(&f->a, "kind", kind, "machine", id, NULL);
}

static const char *id_of(struct fleet *f, const struct ledger *l, const struct machine *m)
{
    return ledger_id(l, &f->a, m->name, m->key, m->tpm.ek);
}

/* Returns 1 if the file exists, 0 if it does not, or a negated errno. */
static int exists(const char *path, struct err *e)
{
    if (access(path, F_OK) == 0)
        return 1;
    return errno == ENOENT ? 0 : err_set(e, -errno, "look at %s", path);
}

/* --- policies --- */

static const char *policy_path(struct fleet *f, const char *name)
{
    return text_fmt(&f->a, COPIES_DIR "/policies/%s", name);
}

static int write_policy(struct fleet *f, const char *name, const char *key, const char *text,
                        struct err *e)
{
    return log_write_text(f, log_policy_key_path(&f->a, COPIES_DIR "/keys", name), slice_str(key),
                          e)
               ?: log_write_text(f, policy_path(f, name), slice_str(text), e);
}

/* A restore takes the serial back, so the ledger may have another policy with the present serial.
 * The name then gets the beginning of the policy's digest. */
static const char *name_present_policy(struct fleet *f, const struct ledger *l)
{
    const struct settings_trust *trust = &f->roster.settings.trust;
    const char *stem =
        text_fmt(&f->a, "%012" PRId64 ".%.12s", trust->serial, text_sha256(&f->a, trust->key));
    const char *name = text_fmt(&f->a, "%s.json", stem);
    const struct json *entry = json_get(l->policies, name);

    if (!entry || slice_eq_str(json_get_str(entry, "sha256"), trust->digest))
        return name;
    return text_fmt(&f->a, "%s.%.12s.json", stem, trust->digest);
}

static int record_policy(struct fleet *f, struct ledger *l, const char *name, const char *key,
                         const char *text, struct err *e)
{
    struct json *entry = text_object(&f->a, "kind", "policy", "file", name, "sha256",
                                     text_sha256(&f->a, text), "key", key, NULL);

    json_set_cstr(entry, "bytes", json_i64(&f->a, (int64_t)strlen(text)));
    return ledger_put_policy(f, text, e) ?: ledger_append(f, l, entry, e);
}

/* Each policy's text lies in a task of its own, here and below, because a year of them would fill
 * the memory. */
static int record_policy_file(struct fleet *f, struct ledger *l, const char *name, struct err *e)
{
    const char *text = "", *key = "";
    cleanup_fleet struct fleet task;

    fleet_init(&task);
    int r = fleet_read_file(&task, policy_path(f, name), &text, e);
    r = r ?: fleet_read_file(f, log_policy_key_path(&f->a, COPIES_DIR "/keys", name), &key, e);
    return r ?: record_policy(f, l, name, key, text, e);
}

/* Records the files that the ledger lacks, and then the present policy. That goes to etcd first, so
 * a full disk does not lose it. Old policies are kept, because they name the releases of old
 * anchors. */
static int record_policies(struct fleet *f, struct ledger *l, struct err *e)
{
    const char *text = NULL;
    struct json *names = NULL;
    int r = log_list_dir(&f->a, COPIES_DIR "/policies", &names, e);

    json_each (item, names) {
        const char *name = text_copy(&f->a, item->text);
        if (r == 0 && ledger_is_policy_name(name) && !json_get(l->policies, name))
            r = record_policy_file(f, l, name, e);
    }
    const char *present = name_present_policy(f, l);
    if (r < 0 || json_get(l->policies, present))
        return r;
    return trust_get_text(f, &text, e)
               ?: record_policy(f, l, present, f->roster.settings.trust.key, text, e);
}

/* Returns 1 if this server has the entry's policy, 0 if its file is missing or damaged, or a
 * negated errno. */
static int read_own_policy(struct fleet *task, const struct json *entry, const char **ret,
                           struct err *e)
{
    const int r = fleet_read_file(task, policy_path(task, text_copy(&task->a, entry->key)), ret, e);

    if (r < 0)
        return r == -ENOENT || r == ERR_MALFORMED ? 0 : r;
    return slice_eq_str(json_get_str(entry, "sha256"), text_sha256(&task->a, *ret));
}

/* Puts the entry's text into etcd, or deletes it there. Neither happens unless this server has it.
 */
static int store_policy(struct fleet *f, const struct json *entry, bool is_kept, struct err *e)
{
    const char *digest = text_member(&f->a, entry, "sha256"), *text = NULL;
    cleanup_fleet struct fleet task;

    fleet_init(&task);
    int r = ledger_get_policy(f, &task.a, digest, &text, e);
    if (r < 0 && r != ERR_NOT_FOUND)
        return r;
    const bool is_in_etcd = r == 0;
    if (is_in_etcd == is_kept)
        return 0;
    r = read_own_policy(&task, entry, &text, e);
    if (r <= 0)
        return r;
    return is_kept ? ledger_put_policy(f, text, e) : ledger_delete_policy(f, digest, e);
}

/* Leaves etcd with the texts of the newest policies, up to LEDGER_POLICIES_MAX. */
static int store_policies(struct fleet *f, const struct ledger *l, struct err *e)
{
    int64_t left = 0;
    int r = 0;

    json_each (entry, l->policies)
        left += json_get_i64(entry, "bytes", 0);
    json_each (entry, l->policies) {
        r = r ?: store_policy(f, entry, left <= LEDGER_POLICIES_MAX, e);
        left -= json_get_i64(entry, "bytes", 0);
    }
    return r;
}

/* Writes the file of the entry's policy if it is missing. The text comes from that server, or from
 * etcd if it is NULL. Returns ERR_NOT_FOUND if the source lacks it. */
static int fetch_policy(struct fleet *f, const struct machine *server, const struct json *entry,
                        struct err *e)
{
    const char *name = text_copy(&f->a, entry->key), *digest = text_member(&f->a, entry, "sha256"),
               *text = NULL;
    cleanup_fleet struct fleet task;

    fleet_init(&task);
    int r = exists(policy_path(f, name), e);
    if (r != 0)
        return MIN(r, 0);
    if (server)
        r = log_peer_get_policy(&task, server, name, &text, e);
    else
        r = ledger_get_policy(f, &task.a, digest, &text, e);
    if (r == 0 && strcmp(text_sha256(&task.a, text), digest) != 0)
        r = ERR_NOT_FOUND;
    if (r == ERR_NOT_FOUND)
        return err_say(e, r,
                       "neither etcd nor another server has the policy %s; copy it from a backup "
                       "to " COPIES_DIR "/policies",
                       name);
    return r ?: write_policy(&task, name, text_member(&task.a, entry, "key"), text, e);
}

/* A policy that the source lacks does not keep the others away. */
static int fetch_policies_from(struct fleet *f, const struct machine *server,
                               const struct ledger *l, struct err *e)
{
    int result = 0;

    json_each (entry, l->policies) {
        struct err why = {0};
        const int r = fetch_policy(f, server, entry, &why);
        if (r < 0)
            result = err_say(e, r, "%s", why.msg);
        if (r < 0 && r != ERR_NOT_FOUND)
            break;
    }
    return result;
}

/* Returns ERR_NOT_FOUND if a policy is still missing that etcd no longer has. */
static int fetch_policies(struct fleet *f, const struct ledger *l, struct err *e)
{
    const int r = fetch_policies_from(f, NULL, l, e);

    if (r != ERR_NOT_FOUND)
        return r;
    roster_each_server (m, &f->roster)
        if (strcmp(m->key, f->self.key) != 0 && fetch_policies_from(f, m, l, e) == 0)
            return 0;
    return err_wrap(e, r, "an old policy is missing");
}

/* --- logs --- */

static int record_join(struct fleet *f, struct ledger *l, const char *id, enum role role,
                       struct err *e)
{
    struct json *entry = entry_about(f, "join", id);

    json_set_cstr(entry, "role", json_cstr(&f->a, role_names[role]));
    return ledger_find(l, id) ? 0 : ledger_append(f, l, entry, e);
}

/* Gives the machines that have a TPM and are not being removed, by the IDs of their logs. */
static int record_members(struct fleet *f, struct ledger *l, struct map *members, struct err *e)
{
    roster_each (m, &f->roster) {
        if (m->removing || !m->tpm.ek)
            continue;
        const char *id = id_of(f, l, m);
        const int r = record_join(f, l, id, m->role, e);
        if (r < 0)
            return r;
        map_put(members, slice_str(id), m);
    }
    return 0;
}

/* Release 0.4 has kept the copies of former machines without a ledger. Their role is not known, and
 * no longer matters. */
static int record_older_copies(struct fleet *f, struct ledger *l, struct err *e)
{
    struct json *ids = NULL;
    int r = log_list_dir(&f->a, COPIES_DIR "/machines", &ids, e);

    json_each (item, ids) {
        const char *id = text_copy(&f->a, item->text);
        struct json *record = NULL;
        if (r < 0 || !ledger_is_id(id) || ledger_find(l, id))
            continue;
        r = log_read_record(f, COPIES_DIR, id, &record, e);
        const struct json *request = json_get(record, "request");
        if (r == 0 && request && !json_get(request, "ledger"))
            r = record_join(f, l, id, ROLE_WORKER, e);
    }
    return r;
}

/* Writes a log's key from the ledger to its file, or the other way round. */
static int share_key(struct fleet *f, struct ledger *l, const struct ledger_log *log, struct err *e)
{
    const char *path = text_fmt(&f->a, COPIES_DIR "/keys/%s.pem", log->id), *pem = NULL;
    struct json *entry = entry_about(f, "key", log->id);
    int r = exists(path, e);

    if (r == 0 && *log->key)
        return log_write_text(f, path, slice_str(log->key), e);
    if (r <= 0 || *log->key)
        return MIN(r, 0);
    r = fleet_read_file(f, path, &pem, e);
    json_set_cstr(entry, "key", json_cstr(&f->a, pem));
    return r ?: ledger_append(f, l, entry, e);
}

static int record_findings(struct fleet *f, struct ledger *l, const struct ledger_log *log,
                           const struct json *record, struct err *e)
{
    const struct slice refusal = json_get_str(record, "refusal");
    const uint64_t unlogged_ns = (uint64_t)json_get_i64(record, "unlogged_ns", 0);
    const uint64_t wait_ns = json_get_bool(record, "unlogged", false) ? UNLOGGED_EVERY_NS : 0;
    int r = 0;

    if (refusal.n && !*log->refusal) {
        struct json *entry = entry_about(f, "refusal", log->id);
        json_set_cstr(entry, "reason", json_cstr(&f->a, text_ascii(&f->a, refusal, sizeof e->msg)));
        r = ledger_append(f, l, entry, e);
    }
    if (r == 0 && unlogged_ns > log->unlogged_ns + wait_ns) {
        struct json *entry = entry_about(f, "unlogged", log->id);
        json_set_cstr(entry, "unlogged_ns", json_i64(&f->a, (int64_t)unlogged_ns));
        r = ledger_append(f, l, entry, e);
    }
    return r;
}

/* Returns 1 if the policy acknowledges the log's refusal, 0 if it does not, or a failure. */
static int is_refusal_acknowledged(struct fleet *f, const struct ledger_log *log, struct err *e)
{
    struct tpm_policy policy;

    if (!*log->refusal)
        return 0;
    return trust_read_policy(f, &policy, e)
               ?: tpm_policy_acknowledges(&policy, log->id, log->refusal);
}

/* A log ends when its machine is removed or has another TPM. It also ends once its refusal has been
 * acknowledged, and the machine's log is then copied under a new ID. */
static int record_end(struct fleet *f, struct ledger *l, const struct ledger_log *log,
                      bool is_member, const struct json *record, struct err *e)
{
    const struct log_extent own = log_record_extent(record);
    struct log_extent extent = log->extent;
    const bool has_news = log_extent_raise(&extent, &own);
    struct json *entry = entry_about(f, log->ended_seq ? "checkpoint" : "removal", log->id);

    log_extent_write(&f->a, &extent, entry);
    if (log->ended_seq)
        return has_news ? ledger_append(f, l, entry, e) : 0;
    const int ends = is_member ? is_refusal_acknowledged(f, log, e) : 1;
    if (ends <= 0)
        return ends;
    return ledger_append(f, l, entry, e) ?: ledger_put_checkpoint(f, log->id, NULL, e);
}

static int record_logs(struct fleet *f, struct ledger *l, struct err *e)
{
    __attribute__((cleanup(map_deinit))) struct map members;

    map_init(&members, l->by_id.seed);
    int r = record_members(f, l, &members, e) ?: record_older_copies(f, l, e);
    for (const struct ledger_log *log = l->first; r == 0 && log; log = log->next) {
        struct json *record = NULL;
        r = log_read_record(f, COPIES_DIR, log->id, &record, e);
        /* The copier reports a damaged record, which must not keep other logs out of the ledger. */
        r = r == ERR_MALFORMED ? 0 : r;
        r = r ?: share_key(f, l, log, e) ?: record_findings(f, l, log, record, e);
        r = r ?: record_end(f, l, log, map_get(&members, slice_str(log->id)), record, e);
    }
    return r ?: record_members(f, l, &members, e);
}

/* --- the whole --- */

/* The roster is read after the ledger, so it is at least as new as any roster from which an entry
 * was made. A removed machine can therefore not be taken for one that has joined. */
static int attempt(struct fleet *f, struct ledger *l, struct err *e)
{
    int64_t common;
    int r = ledger_compare(f, l, &common, e);

    /* A restored etcd gets the policies' texts before the entries that name them. */
    if (r == 0 && common < l->n)
        r = store_policies(f, l, e);
    r = r ?: ledger_sync(f, l, common, e) ?: registry_refresh(f, NULL, e);
    if (r == 0 && l->n == 0)
        r = ledger_append(
            f, l, text_object(&f->a, "kind", "fleet", "id", f->roster.settings.id, NULL), e);
    const size_t n_policies = l->policies->n;
    r = r ?: record_policies(f, l, e);
    if (r == 0 && l->policies->n > n_policies)
        r = store_policies(f, l, e);
    return r ?: record_logs(f, l, e) ?: fetch_policies(f, l, e);
}

/* Whether the copy was left by an earlier membership of this machine, and does not fit the fleet's
 * ledger. That happens if the fleet is another one, or was restored from a backup meanwhile. */
static bool is_left_over(struct fleet *f, const struct ledger *l)
{
    const struct machine *self = roster_find_key(&f->roster, f->self.key);

    if (l->n && strcmp(l->fleet, f->roster.settings.id) != 0)
        return true;
    return l->n && self && !ledger_find(l, id_of(f, l, self)) &&
           ledger_compare(f, l, &(int64_t){0}, &(struct err){0}) == ERR_NOT_TRUSTED;
}

static int open_copy(struct fleet *f, struct ledger *l, struct err *e)
{
    int r = ledger_load(l, COPIES_DIR, e);

    /* Of a damaged copy, l has the entries before the damage, and etcd gives it the rest. */
    if (r == ERR_NOT_TRUSTED && rename(LEDGER_FILE, LEDGER_FILE ".damaged") == 0)
        r = 0;
    if (r == 0 && is_left_over(f, l)) {
        ledger_deinit(l);
        ledger_init(l, &f->a);
        r = log_set_copies_aside(f, e);
    }
    r = r ?: fleet_make_dir(COPIES_DIR "/keys", 0700, e);
    return r ?: fleet_make_dir(COPIES_DIR "/policies", 0700, e);
}

int ledger_update(struct fleet *f, struct ledger *l, struct err *e)
{
    cleanup_shared_lock int lock = fleet_lock_shared("ledger", LOCK_WAIT_MS, e);
    int r = lock < 0 ? ledger_load(l, COPIES_DIR, e) ?: lock : open_copy(f, l, e);
    struct stat saved = {0};

    if (r < 0)
        return r;
    r = ERR_IN_USE;
    for (int i = 0; r == ERR_IN_USE && i < ATTEMPTS_MAX; i++)
        r = attempt(f, l, e);
    if (r == ERR_NOT_TRUSTED)
        err_say(e, r, "%s; if this server's is wrong, move " COPIES_DIR " away", e->msg);
    /* A copy that cannot be looked at is written again, which reports the failure. */
    (void)stat(LEDGER_FILE, &saved);
    const int written = (size_t)saved.st_size < l->text.n ? ledger_save(l, r < 0 ? NULL : e) : 0;
    return r ?: written;
}

void ledger_update_or_warn(const struct fleet *f)
{
    cleanup_fleet struct fleet task;
    cleanup_ledger struct ledger l;
    struct err e = {0};

    fleet_init(&task);
    ledger_init(&l, &task.a);
    if (f->roster.settings.trusted &&
        (fleet_load_member(&task, ROLE_SERVER, &e) < 0 || ledger_update(&task, &l, &e) < 0))
        fprintf(stderr, "Warning: the audit's ledger is not up to date: %s\n", e.msg);
}
