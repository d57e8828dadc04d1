#include "fleet/trust/log_audit.h"

#include <fnmatch.h>

#include "fleet/trust/ledger_store.h"
#include "fleet/trust/log_copy.h"
#include "fleet/trust/policy_file.h"

/* The policies are ordered by their signed serials, and not by the names of their files. */
static void insert_policy(struct log_audit *audit, struct tpm_policy p)
{
    size_t at = audit->n_policies++;

    for (; at > 0 && audit->policies[at - 1].serial > p.serial; at--)
        audit->policies[at] = audit->policies[at - 1];
    audit->policies[at] = p;
}

/* Of each policy only the releases and acknowledgements are kept, because a large fleet's policies
 * would fill the memory in a year. */
static int read_policy(struct fleet *f, struct log_audit *audit, const char *name, struct err *e)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    cleanup_fleet struct fleet task;
    struct tpm_policy p = {0};

    fleet_init(&task);
    if (fnmatch("*.*.json", name, 0) != 0)
        return 0;
    int r = policy_file_read_key(&task, log_policy_key_path(&task.a, audit->keys, name), &key, e);
    r = r
            ?: policy_file_read(&task, text_fmt(&task.a, "%s/policies/%s", audit->dir, name), key,
                                &p, e);
    /* A policy that the fleet has never had, such as a signed draft, excuses nothing. */
    if (r < 0 || (audit->whole.n && !json_get(audit->ledger.policies, name)))
        return r;
    struct tpm_release *kept = arena_alloc(&f->a, (p.n_releases + 1) * sizeof *kept);
    struct tpm_policy_acknowledgement *known =
        arena_alloc(&f->a, (p.n_acknowledged + 1) * sizeof *known);
    if (!kept || !known)
        return err_say(e, ERR_LIMIT, "%s/policies is too large: move away the oldest", audit->dir);
    for (size_t i = 0; i < p.n_releases; i++) {
        const struct tpm_release *release = &p.releases[i];
        kept[i] =
            (struct tpm_release){text_copy(&f->a, slice_str(release->name)), release->not_after_s,
                                 release->pcrs, .is_private = release->is_private};
        memcpy(kept[i].owner, release->owner, sizeof release->owner);
    }
    for (size_t i = 0; i < p.n_acknowledged; i++)
        known[i] = (struct tpm_policy_acknowledgement){
            text_copy(&f->a, slice_str(p.acknowledged[i].machine)),
            text_copy(&f->a, slice_str(p.acknowledged[i].problem))};
    insert_policy(audit,
                  (struct tpm_policy){p.serial, .releases = kept, .n_releases = p.n_releases,
                                      .acknowledged = known, .n_acknowledged = p.n_acknowledged});
    return 0;
}

/* Without a later policy, an earlier one might allow a boot after the end of its release. */
static void check_policy_is_there(struct fleet *f, struct log_audit *audit,
                                  const struct json *entry)
{
    const char *name = text_copy(&f->a, entry->key), *text = "";
    cleanup_fleet struct fleet task;

    fleet_init(&task);
    if (fleet_read_file(&task, text_fmt(&task.a, "%s/policies/%s", audit->dir, name), &text, NULL) <
            0 ||
        !slice_eq_str(json_get_str(entry, "sha256"), text_sha256(&task.a, text)))
        json_add(audit->problems, json_fmt(&f->a, "the policy %s is missing or replaced", name));
}

bool log_audit_has_entry(struct log_audit *audit, const struct json *request)
{
    const int64_t seq = json_get_i64(request, "ledger", 0);

    /* On a server, the ledger may have grown since it was read. */
    if (seq > audit->whole.n)
        (void)ledger_load(&audit->whole, audit->dir, &(struct err){0});
    return seq == 0 ||
           slice_eq_str(json_get_str(request, "ledger_hash"), ledger_hash(&audit->whole, seq));
}

/* Returns the entry up to which this log's last checkpoint vouches for the ledger, or 0. Only the
 * TPM of a machine that was a server at that entry can do so. The review of the machine reports a
 * checkpoint that fails here. */
static int64_t find_signed_seq(struct log_audit *audit, const struct ledger_log *log)
{
    cleanup_buf struct buf notes = {.max = RUNLOG_LINE_MAX};
    cleanup_pkey EVP_PKEY *key = NULL;
    cleanup_fleet struct fleet f;
    struct json *record = NULL;
    struct runlog_verdict verdict;
    struct err e = {0};

    fleet_init(&f);
    if (!log->is_server || log_read_record(&f, audit->dir, log->id, &record, &e) < 0 ||
        policy_file_read_key(&f, text_fmt(&f.a, "%s/%s.pem", audit->keys, log->id), &key, &e) < 0)
        return 0;
    const struct json *request = json_get(record, "request");
    const int64_t seq = json_get_i64(request, "ledger", 0);
    if (seq < log->joined_seq || !log_audit_has_entry(audit, request))
        return 0;
    if ((log->ended_seq && log->ended_seq <= seq) ||
        !slice_eq_str(json_get_str(request, "machine"), log->id))
        return 0;
    const struct runlog_checkpoint checkpoint =
        log_checkpoint_read(&f.a, json_get(record, "checkpoint"));
    const struct runlog_expected expected = {key,
                                             .nonce = slice_str(log_request_nonce(&f.a, request)),
                                             .lacks_beginning = true, .checkpoint = &checkpoint};
    return runlog_verify(SLICE_EMPTY, &expected, &verdict, &notes, &e) == 0 ? seq : 0;
}

static int read_ledger(struct fleet *f, struct log_audit *audit, struct err *e)
{
    int64_t signed_seq = 0;
    const int r = ledger_load(&audit->whole, audit->dir, e);

    if (r == ERR_NOT_TRUSTED)
        json_add(audit->problems, json_fmt(&f->a, "%s", e->msg));
    else if (r < 0)
        return r;
    for (const struct ledger_log *log = audit->whole.first; log; log = log->next) {
        const int64_t seq = find_signed_seq(audit, log);
        signed_seq = MAX(signed_seq, seq);
    }
    return ledger_read(&audit->ledger, buf_slice(&audit->whole.text), signed_seq, e);
}

static int list_ids(struct fleet *f, struct log_audit *audit, struct err *e)
{
    struct arena *a = &f->a;
    struct json *keys = NULL, *copies = NULL;
    const int r = log_list_dir(a, audit->keys, &keys, e)
                      ?: log_list_dir(a, text_fmt(a, "%s/machines", audit->dir), &copies, e);

    audit->ids = json_clone(a, audit->members);
    for (const struct ledger_log *log = audit->whole.first; log; log = log->next)
        json_set_cstr(audit->ids, log->id, json_null(a));
    json_each (name, keys)
        if (fnmatch("*.pem", text_copy(a, name->text), 0) == 0)
            json_set(audit->ids, slice_of(name->text.p, name->text.n - strlen(".pem")),
                     json_null(a));
    json_each (name, copies)
        json_set(audit->ids, name->text, json_null(a));
    json_sort(audit->ids);
    return r;
}

static int explain_missing_copies(const char *dir, struct err *e)
{
    if (strcmp(dir, COPIES_DIR) == 0)
        return err_say(
            e, ERR_NOT_FOUND,
            "this machine has no copies of the logs: type this on a server of a trusted "
            "fleet, with --refresh if it has just joined, or name a directory of copies");
    return err_say(e, ERR_NOT_FOUND,
                   "%s has no members.json; the servers of a fleet from 'stead init --trusted' "
                   "keep their copies in " COPIES_DIR,
                   dir);
}

int log_audit_open(struct fleet *f, struct log_audit *audit, struct err *e)
{
    struct arena *a = &f->a;
    struct json *policies = NULL;

    ledger_init(&audit->whole, a);
    ledger_init(&audit->ledger, a);
    audit->problems = json_arr(a);
    int r = log_read_object(f, text_fmt(a, "%s/members.json", audit->dir), &audit->members, e);
    r = r ?: read_ledger(f, audit, e);
    if (r == 0 && !audit->members->n && !audit->whole.n)
        return explain_missing_copies(audit->dir, e);
    r = r ?: list_ids(f, audit, e);
    r = r ?: log_list_dir(a, text_fmt(a, "%s/policies", audit->dir), &policies, e);
    if (r != 0)
        return r;
    audit->policies = arena_alloc(a, (policies->n + 1) * sizeof *audit->policies);
    assert(audit->policies);
    json_each (name, policies)
        r = r ?: read_policy(f, audit, text_copy(a, name->text), e);
    json_each (entry, audit->ledger.policies)
        check_policy_is_there(f, audit, entry);
    return r;
}

void log_audit_close(struct log_audit *audit)
{
    ledger_deinit(&audit->whole);
    ledger_deinit(&audit->ledger);
}

bool log_audit_is_member(const struct log_audit *audit, const char *id)
{
    const struct ledger_log *log = ledger_find(&audit->ledger, id);

    if (audit->whole.n == 0)
        return json_get(audit->members, id) != NULL;
    return !log || !log->ended_seq;
}
