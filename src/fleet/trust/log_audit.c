#include "fleet/trust/log_audit.h"

#include <fnmatch.h>

#include "fleet/trust/ledger_store.h"
#include "fleet/trust/log_copy.h"
#include "fleet/trust/policy_file.h"

static bool has_same_pcrs(const struct tpm_release *a, const struct tpm_release *b)
{
    return a->pcrs.mask == b->pcrs.mask && !tpm_pcrs_differing(&a->pcrs, &b->pcrs);
}

/* Adds a release to a list, where it replaces one of an older policy with the same PCRs. Returns
 * the new list. */
static struct log_release *add_release(struct arena *a, struct log_release *list,
                                       const struct tpm_release *release, int64_t serial)
{
    struct log_release *kept = list;

    while (kept && (kept->serial >= serial || !has_same_pcrs(&kept->release, release)))
        kept = kept->next;
    if (!kept) {
        const struct log_release first = {{"", .pcrs = release->pcrs}, .next = list};
        kept = list = arena_dup(a, &first, sizeof first);
        assert(kept);
        memcpy(kept->release.owner, release->owner, TPM_OWNER_BYTES);
    }
    if (strcmp(kept->release.name, release->name) != 0)
        kept->release.name = text_copy(a, slice_str(release->name));
    kept->release.not_after_s = release->not_after_s;
    kept->serial = serial;
    return list;
}

static void take_releases(struct arena *a, struct log_audit *audit, const struct tpm_policy *p)
{
    for (const struct tpm_release *at = p->releases; at < p->releases + p->n_releases; at++) {
        if (!at->is_private) {
            audit->public_releases = add_release(a, audit->public_releases, at, p->serial);
            continue;
        }
        struct log_release *list =
            map_get(&audit->private_releases, slice_of(at->owner, TPM_OWNER_BYTES));
        list = add_release(a, list, at, p->serial);
        map_put(&audit->private_releases, slice_of(list->release.owner, TPM_OWNER_BYTES), list);
    }
}

static void take_acknowledgements(struct arena *a, struct log_audit *audit,
                                  const struct tpm_policy *p)
{
    for (size_t i = 0; i < p->n_acknowledged; i++) {
        const struct slice id = slice_str(p->acknowledged[i].machine);
        struct json *problems = map_get(&audit->acknowledged, id);
        if (!problems) {
            problems = json_arr(a);
            map_put(&audit->acknowledged, slice_str(text_copy(a, id)), problems);
        }
        if (!text_array_has(problems, p->acknowledged[i].problem))
            json_add(problems, json_fmt(a, "%s", p->acknowledged[i].problem));
    }
}

const char *log_audit_find_release(const struct log_audit *audit, const uint8_t *ek,
                                   const struct tpm_pcrs *pcrs, int64_t time_s)
{
    const struct log_release *const lists[] = {
        audit->public_releases, map_get(&audit->private_releases, slice_of(ek, TPM_OWNER_BYTES))};
    const char *name = "";
    int64_t newest = -1;

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        for (const struct log_release *at = lists[i]; at; at = at->next) {
            if (at->serial < newest || tpm_pcrs_differing(&at->release.pcrs, pcrs))
                continue;
            if (at->serial > newest)
                name = "";
            newest = at->serial;
            if (!at->release.not_after_s || time_s <= at->release.not_after_s)
                name = at->release.name;
        }
    }
    return name;
}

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
    take_releases(&f->a, audit, &p);
    take_acknowledgements(&f->a, audit, &p);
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
                   "%s has no members.json and no ledger; the servers of a fleet from 'stead init "
                   "--trusted' keep their copies in " COPIES_DIR,
                   dir);
}

int log_audit_open(struct fleet *f, struct log_audit *audit, struct err *e)
{
    struct arena *a = &f->a;
    struct json *policies = NULL;

    ledger_init(&audit->whole, a);
    ledger_init(&audit->ledger, a);
    map_init(&audit->private_releases, audit->whole.by_id.seed);
    map_init(&audit->acknowledged, audit->whole.by_id.seed);
    audit->problems = json_arr(a);
    int r = log_read_object(f, text_fmt(a, "%s/members.json", audit->dir), &audit->members, e);
    r = r ?: read_ledger(f, audit, e);
    if (r == 0 && !audit->members->n && !audit->whole.n)
        return explain_missing_copies(audit->dir, e);
    r = r ?: list_ids(f, audit, e);
    r = r ?: log_list_dir(a, text_fmt(a, "%s/policies", audit->dir), &policies, e);
    if (r != 0)
        return r;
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
    map_deinit(&audit->private_releases);
    map_deinit(&audit->acknowledged);
}

bool log_audit_is_member(const struct log_audit *audit, const char *id)
{
    const struct ledger_log *log = ledger_find(&audit->ledger, id);

    if (audit->whole.n == 0)
        return json_get(audit->members, id) != NULL;
    return !log || !log->ended_seq;
}
