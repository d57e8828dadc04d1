#include "fleet/trust/log_review.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/rfc3339.h"
#include "fleet/trust/log_copy.h"
#include "fleet/trust/policy_file.h"

/* The size limit of a copy of rkt's log, which is twice what a server keeps. */
#define RKT_COPY_MAX ((size_t)256 << 20)
/* The limit on the notes and on the problems shown for a machine, which could have millions. */
#define SHOWN_MAX 100

struct review {
    struct arena *a;
    const struct log_audit *audit;
    const char *id, *dir;
    bool is_member;
    struct json *report, *request;
    const struct json *acknowledged; /* The problems that policies acknowledge, or NULL. */
    uint64_t start[LOG_KINDS];       /* Where the copies have to begin. */
    struct json *boots;              /* The machine's boots, by their epochs and numbers. */
    /* The lines of rkt's log that follow a clearing of the TPM, as an array. Each begins an epoch.
     */
    struct json *clearings;
    const struct json *last_clearing; /* The last of these that has been passed, or NULL. */
    int64_t epoch;
    struct runlog_checkpoint checkpoint;
    struct runlog_verdict verdict;
    const uint8_t *ek;
};

/* The texts come from the machines, and will be shown on a terminal. */
static struct json *printable(struct arena *a, struct slice text)
{
    return json_cstr(a, text_ascii(a, text, (size_t)2 * RUNLOG_TEXT_MAX));
}

static void add_once(const struct review *v, const char *list, const char *text)
{
    struct json *items = json_get(v->report, list);

    if (items->n < SHOWN_MAX && !text_array_has(items, text))
        json_add(items, json_cstr(v->a, text));
}

/* Adds a problem that is over, so that the company may acknowledge it. Its text has to name it
 * exactly, and be the same on each server and in each later audit. */
static void add_past_problem(const struct review *v, const char *raw)
{
    const char *text = text_ascii(v->a, slice_str(raw), (size_t)2 * RUNLOG_TEXT_MAX);

    if (text_array_has(v->acknowledged, text_fmt(v->a, "%.*s", (int)TPM_POLICY_TEXT_MAX, text))) {
        add_once(v, "acknowledged", text);
        return;
    }
    add_once(v, "problems", text);
    add_once(v, "acknowledgeable", text);
}

/* Adds a problem that would also hide what comes later, as long as the logs go on. */
static void add_problem(const struct review *v, const char *raw)
{
    if (v->is_member)
        add_once(v, "problems", text_ascii(v->a, slice_str(raw), (size_t)2 * RUNLOG_TEXT_MAX));
    else
        add_past_problem(v, raw);
}

static const char *time_text(struct arena *a, uint64_t ns)
{
    char text[RFC3339_CHARS];

    return text_copy(a, slice_of(text, rfc3339_write_fixed(ns, 0, text)));
}

static const char *boot_key(const struct review *v, int64_t epoch, int64_t boot)
{
    return text_fmt(v->a, "%" PRId64 " %" PRId64, epoch, boot);
}

/* PCR 11 changes with the phases of a boot, so only one of a boot's anchors has to match a release,
 * and not all. */
static void take_anchor(const struct review *v, const struct runlog_entry *anchor)
{
    const struct tpm_pcrs pcrs = runlog_anchor_pcrs(anchor);
    struct json *boot = roster_part(v->a, v->boots, boot_key(v, v->epoch, anchor->boot));

    if (!boot->n) {
        json_set_cstr(boot, "time", json_cstr(v->a, time_text(v->a, anchor->time_ns)));
        json_set_cstr(boot, "anchor", json_i64(v->a, (int64_t)anchor->counter));
    }
    json_set_cstr(boot, "epoch", json_i64(v->a, v->epoch));
    if (anchor->time_ns >= v->audit->since_ns)
        json_set_cstr(boot, "boot", json_i64(v->a, anchor->boot));
    if (json_get_str(boot, "release").n)
        return;
    json_set_cstr(
        boot, "release",
        printable(v->a, slice_str(log_audit_find_release(v->audit, v->ek, &pcrs,
                                                         (int64_t)(anchor->time_ns / NS_PER_S)))));
    json_set_cstr(
        boot, "volume",
        json_cstr(v->a, text_hex(v->a, slice_of(pcrs.value[TPM_PCR_VOLUME], SHA256_BYTES))));
}

static void take_event(const struct review *v, const struct runlog_entry *entry, bool proven)
{
    const struct {
        const char *key;
        struct slice text;
    } texts[] = {{"pod", entry->pod},       {"app", entry->app},       {"name", entry->name},
                 {"image", entry->image},   {"digest", entry->digest}, {"signer", entry->signer},
                 {"source", entry->source}, {"path", entry->path},     {"sha256", entry->sha256},
                 {"stage1", entry->stage1}};
    struct json *event =
        text_object(v->a, "kind", entry->kind == RUNLOG_START ? "start" : "configuration", "time",
                    time_text(v->a, entry->time_ns), NULL);

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (texts[i].text.p)
            json_set_cstr(event, texts[i].key, printable(v->a, texts[i].text));
    json_set_cstr(event, "boot", json_i64(v->a, entry->has_tpm ? (int64_t)entry->boot : -1));
    json_set_cstr(event, "epoch", json_i64(v->a, v->epoch));
    json_set_cstr(event, "proven", json_bool(v->a, proven));
    json_add(json_get(v->report, "events"), event);
}

static void take_break(void *review, const struct runlog_break *found)
{
    const struct review *v = review;

    if (found->kind == RUNLOG_CLEARED)
        json_add(v->clearings, json_i64(v->a, (int64_t)found->line));
    else if (found->time_ns >= v->audit->since_ns)
        add_past_problem(v, text_fmt(v->a, "%s missing before line %" PRIu64 ", which is from %s",
                                     found->kind == RUNLOG_PCR_GAP
                                         ? "PCR 15 shows that an entry is"
                                         : "the TPM's counter shows that an anchor is",
                                     found->line, time_text(v->a, found->time_ns)));
}

/* Begins a new epoch if the entry in this line is the first after the TPM was cleared. */
static void take_clearing(struct review *v, const struct runlog_entry *entry, uint64_t line)
{
    const struct json *next = v->last_clearing ? v->last_clearing->next : v->clearings->first;
    uint64_t at = 0;

    if (!next || json_to_u64(next, &at) < 0 || at != line)
        return;
    v->last_clearing = next;
    v->epoch++;
    struct json *epoch = text_object(v->a, "time", time_text(v->a, entry->time_ns), NULL);
    json_set_cstr(epoch, "epoch", json_i64(v->a, v->epoch));
    if (entry->time_ns >= v->audit->since_ns)
        json_add(json_get(v->report, "clearings"), epoch);
}

/* Line numbers are counted here and not taken from the entries, because entries after a fault may
 * claim any number. */
static void take_entries(struct review *v, struct slice text, uint64_t line)
{
    struct runlog_entry entry;
    struct arena scratch;

    arena_init(&scratch, RUNLOG_ARENA_MAX);
    for (; text.n; line++) {
        if (runlog_entry_parse(&scratch, runlog_take_line(&text), &entry) < 0)
            continue;
        line = line ?: entry.line;
        const bool proven = line <= v->verdict.anchored_line,
                   shown = entry.time_ns >= v->audit->since_ns;
        take_clearing(v, &entry, line);
        if (entry.kind != RUNLOG_ANCHOR && shown)
            take_event(v, &entry, proven);
        else if (entry.pcrs.n && proven)
            take_anchor(v, &entry);
    }
    arena_deinit(&scratch);
}

static void take_checkpoint(struct review *v)
{
    struct runlog_entry entry;
    struct arena scratch;

    take_entries(v, v->checkpoint.line, 0);
    arena_init(&scratch, RUNLOG_ARENA_MAX);
    if (runlog_entry_parse(&scratch, v->checkpoint.line, &entry) == 0) {
        const struct tpm_pcrs pcrs = runlog_anchor_pcrs(&entry);
        const int64_t copied_s = json_get_i64(v->request, "time_s", 0);
        if ((uint64_t)copied_s >= v->audit->since_ns / NS_PER_S &&
            !*log_audit_find_release(v->audit, v->ek, &pcrs, copied_s))
            add_problem(v, "its last checkpoint is from a system that no policy allows");
    }
    arena_deinit(&scratch);
}

/* Names a boot that no policy allows. The first anchor's number makes the text unique, since the
 * machine chooses the time, and a cleared TPM repeats the boot counts. If pruning may have cut into
 * the boot, an acknowledgement of its earlier anchor gives the text. */
static const char *describe_refused_boot(const struct review *v, const struct json *boot,
                                         bool may_be_cut)
{
    const char *label =
        text_fmt(v->a, "it ran a system that no policy allows (boot %" PRId64 ", anchor ",
                 json_get_i64(boot, "boot", 0));
    const int64_t anchor = json_get_i64(boot, "anchor", 0);

    json_each (item, v->acknowledged) {
        const char *text = text_copy(v->a, item->text), *found = strstr(text, label);
        if (may_be_cut && found && strtoll(found + strlen(label), NULL, 10) < anchor)
            return text;
    }
    return text_fmt(v->a, "at %s %s%" PRId64 ")", text_member(v->a, boot, "time"), label, anchor);
}

static void name_releases(const struct review *v, bool is_pruned)
{
    json_each (event, json_get(v->report, "events")) {
        const struct json *boot = json_get(v->boots, boot_key(v, json_get_i64(event, "epoch", 0),
                                                              json_get_i64(event, "boot", -1)));
        json_set_cstr(event, "release", json_cstr(v->a, text_member(v->a, boot, "release")));
    }
    json_each (boot, v->boots) {
        if (!json_get(boot, "boot"))
            continue;
        json_add(json_get(v->report, "boots"), json_clone(v->a, boot));
        const bool may_be_cut =
            is_pruned && boot == v->boots->first && json_get_i64(boot, "epoch", 0) == 1;
        if (!json_get_str(boot, "release").n)
            add_past_problem(v, describe_refused_boot(v, boot, may_be_cut));
    }
}

/* Lists a copy from where it has to begin. */
static int list_copy(const struct review *v, enum copy_kind kind, struct log_copy *ret,
                     uint64_t *ret_start, struct err *e)
{
    const int r = log_copy_list(v->a, v->dir, kind, ret, e);

    *ret_start = v->start[kind];
    for (; ret->n > 1 && ret->segments[1].start <= *ret_start; ret->n--)
        ret->segments++;
    /* Another server, whose segments are not these, may have chosen the beginning. */
    if (ret->n)
        *ret_start = MIN(*ret_start, ret->segments->start);
    return r;
}

static int review_rkt(struct review *v, EVP_PKEY *key, struct err *e)
{
    cleanup_buf struct buf log = {.max = RKT_COPY_MAX}, notes = {.max = RKT_COPY_MAX};
    struct json *shown = json_get(v->report, "notes");
    struct log_copy c;
    uint64_t start;
    int r = list_copy(v, LOG_OF_RKT, &c, &start, e);

    for (size_t i = 0; r == 0 && i < c.n; i++)
        if ((r = file_read(AT_FDCWD, c.segments[i].path, &log)) < 0)
            err_set(e, r, "read %s", c.segments[i].path);
    if (r < 0)
        return r;
    /* Only the log up to the checkpoint is verified, because the server may have copied more
     * since. */
    const size_t size = MIN(log.n, v->checkpoint.size - start);
    const struct runlog_expected expected = {key,
                                             .nonce =
                                                 slice_str(log_request_nonce(v->a, v->request)),
                                             .lacks_beginning = start > 0,
                                             .checkpoint = &v->checkpoint,
                                             .on_break = take_break,
                                             .ctx = v};
    r = runlog_verify(slice_of(log.p, size), &expected, &v->verdict, &notes, e);
    if (start + size != v->checkpoint.size)
        r = err_say(e, ERR_NOT_TRUSTED, "it was cut, and lacks %" PRIu64 " bytes",
                    v->checkpoint.size - start - size);
    take_entries(v, slice_of(log.p, size), !start);
    if (r == 0)
        take_checkpoint(v);
    take_entries(v, slice_skip(buf_slice(&log), size), v->verdict.anchored_line + 1);
    name_releases(v, start > 0);
    if (start)
        json_add(shown, json_fmt(v->a,
                                 "The server has pruned the first %" PRIu64
                                 " bytes, or the machine had erased them before.",
                                 start));
    for (struct slice rest = buf_slice(&notes); rest.n && shown->n < SHOWN_MAX;)
        json_add(shown, printable(v->a, slice_trim(runlog_take_line(&rest), "\n")));
    return r;
}

/* Whether the fault is a gap that has ended before the time of the audit begins. */
static bool is_earlier_gap(const struct review *v, FILE *file, const struct chain_fault *fault)
{
    cleanup_free char *line = NULL;
    char time[64];
    size_t size = 0;
    uint64_t ns;

    if (fault->kind != CHAIN_MISSING || fseek(file, 0, SEEK_SET) < 0)
        return false;
    for (uint64_t i = 0; i < fault->line; i++)
        if (getline(&line, &size, file) < 0)
            return false;
    return line && sscanf(line, "{\"time\":\"%63[^\"]", time) == 1 &&
           rfc3339_read(slice_str(time), &ns) == 0 && ns < v->audit->since_ns;
}

/* Lines that are missing are named by their numbers alone, since each server has other segments.
 * Returns false for any other fault, after which the copy is not as it was signed. */
static bool take_fault(const struct review *v, const char *path, FILE *file,
                       const struct chain_fault *fault, struct err *e)
{
    char text[sizeof e->msg];

    if (fault->kind != CHAIN_MISSING) {
        err_say(e, ERR_NOT_TRUSTED, "%s: %s", strrchr(path, '/') + 1,
                chain_fault_text(fault, text, sizeof text));
        return false;
    }
    if (!is_earlier_gap(v, file, fault))
        add_past_problem(v, text_fmt(v->a, "vault's log lacks the entries %" PRIu64 " to %" PRIu64,
                                     fault->expected, fault->seq - 1));
    return true;
}

static int review_vault(const struct review *v, struct err *e)
{
    const struct chain_head *end = &v->checkpoint.vault;
    struct chain_report chain = {.last_seq = end->seq};
    struct log_copy c;
    uint64_t start;
    int r = list_copy(v, LOG_OF_VAULT, &c, &start, e);

    for (size_t i = 0; r >= 0 && i < c.n && chain.head.seq < end->seq; i++) {
        FILE *file = fopen(c.segments[i].path, "re");
        if (!file)
            return err_set(e, -errno, "open %s", c.segments[i].path);
        chain.nfaults = 0;
        r = audit_chain_verify(file, SLICE_EMPTY, &chain, e);
        for (size_t k = 0; r >= 0 && k < MIN(chain.nfaults, (uint64_t)CHAIN_FAULTS_KEPT); k++)
            if (!take_fault(v, c.segments[i].path, file, &chain.faults[k], e))
                r = ERR_NOT_TRUSTED;
        if (r >= 0 && chain.nfaults > CHAIN_FAULTS_KEPT)
            add_past_problem(
                v, text_fmt(v->a, "vault's log has %" PRIu64 " faults from entry %" PRIu64 " on",
                            chain.nfaults, chain.faults[0].expected));
        (void)fclose(file);
    }
    if (r < 0)
        return r;
    const bool has_other_start = start && chain.first_seq != start;
    const bool has_other_end = memcmp(&chain.head, end, sizeof *end) != 0;
    if (chain.unchained || has_other_start || has_other_end)
        return err_say(e, ERR_NOT_TRUSTED, "it was cut or replaced");
    json_set_cstr(v->report, "vault_first", json_i64(v->a, (int64_t)chain.first_seq));
    json_set_cstr(v->report, "vault_last", json_i64(v->a, (int64_t)end->seq));
    return 0;
}

/* Takes the request and the checkpoint from the machine's record. */
static int take_record(struct review *v, const struct json *record, struct err *e)
{
    const char *failure = text_member(v->a, record, "failure");

    v->request = json_get(record, "request");
    v->checkpoint = log_checkpoint_read(v->a, json_get(record, "checkpoint"));
    const struct slice ek = text_member_bytes(v->a, v->request, "ek");
    v->ek = ek.p;
    for (enum copy_kind k = 0; k < LOG_KINDS; k++)
        v->start[k] = MAX(v->start[k], (uint64_t)json_get_i64(v->request, log_kind_names[k], 0));
    if (ek.n == SHA256_BYTES && slice_eq_str(json_get_str(v->request, "machine"), v->id))
        return 0;
    if (!v->is_member)
        return err_say(e, ERR_NOT_FOUND, "its logs are missing");
    return err_say(e, ERR_NOT_FOUND, "its logs are missing: %s",
                   *failure ? failure
                            : "it is not attested, or so new that the audit needs --refresh");
}

/* Reports what the servers have found while copying. The record and the end of the ledger are not
 * signed, so they may add a problem but never take one away. */
static void take_findings(const struct review *v, const struct json *record)
{
    const struct ledger_log *log = ledger_find(&v->audit->whole, v->id);
    const char *refusal = text_member(v->a, record, "refusal");
    const uint64_t unlogged_ns =
        MAX(log ? log->unlogged_ns : 0, (uint64_t)json_get_i64(record, "unlogged_ns", 0));

    if (log && *log->refusal)
        add_past_problem(v, log->refusal);
    else if (*refusal)
        add_problem(v, refusal);
    if (unlogged_ns > v->audit->since_ns)
        add_past_problem(v,
                         text_fmt(v->a, "vault was not writing its audit log, most recently at %s",
                                  time_text(v->a, unlogged_ns)));
}

/* A member's copy has to be fresh, and a former machine's has to reach the ledger's checkpoint. */
static void check_end(const struct review *v, const struct json *record,
                      const struct ledger_log *log)
{
    const char *failure = text_member(v->a, record, "failure");
    const int64_t copied_s = json_get_i64(v->request, "time_s", 0);
    const char *copied = time_text(v->a, (uint64_t)copied_s * NS_PER_S);
    const struct log_extent own = log_record_extent(record);
    /* A copy that a wrong clock has dated ahead must not stay fresh until then. */
    const bool is_dated_ahead = copied_s > fleet_now_s() + v->audit->max_age_s;
    const bool is_too_old = copied_s < v->audit->now_s - v->audit->max_age_s;

    json_set_cstr(v->report, "copied", json_cstr(v->a, copied));
    if (log && log_extent_is_longer(&log->extent, &own))
        add_problem(v, text_fmt(v->a, "its copy from %s ends before its last checkpoint", copied));
    if (!v->is_member)
        return;
    if (is_too_old || is_dated_ahead)
        add_problem(v, text_fmt(v->a, "its copy is stale, from %s%s%s", copied,
                                *failure ? ": " : "", failure));
    else if (*failure && !json_get_str(record, "refusal").n)
        json_add(
            json_get(v->report, "notes"),
            printable(v->a, arena_fmt(v->a, "The last attempt to copy has failed: %s.", failure)));
}

static int read_key(struct fleet *f, const struct review *v, EVP_PKEY **ret, struct err *e)
{
    return policy_file_read_key(f, text_fmt(v->a, "%s/%s.pem", v->audit->keys, v->id), ret, e);
}

static struct review review_make(struct fleet *f, const struct log_audit *audit, const char *id)
{
    static const char *const lists[] = {"problems",  "acknowledgeable", "acknowledged", "notes",
                                        "clearings", "boots",           "events"};
    struct arena *a = &f->a;
    const struct review v = {a,
                             audit,
                             id,
                             log_copy_dir(a, audit->dir, id),
                             log_audit_is_member(audit, id),
                             json_obj(a),
                             .acknowledged = map_get(&audit->acknowledged, slice_str(id)),
                             .boots = json_obj(a),
                             .clearings = json_arr(a),
                             .epoch = 1};

    json_set_cstr(v.report, "name", printable(a, slice_of(id, strcspn(id, "."))));
    json_set_cstr(v.report, "id", printable(a, slice_str(id)));
    json_set_cstr(v.report, "member", json_bool(a, v.is_member));
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        json_set_cstr(v.report, lists[i], json_arr(a));
    return v;
}

static void take_membership(struct review *v, const struct ledger_log *log)
{
    json_set_cstr(v->report, "joined",
                  json_cstr(v->a, time_text(v->a, (uint64_t)log->joined_s * NS_PER_S)));
    if (log->ended_seq)
        json_set_cstr(v->report, "ended",
                      json_cstr(v->a, time_text(v->a, (uint64_t)log->ended_s * NS_PER_S)));
    memcpy(v->start, log->extent.start, sizeof v->start);
}

struct json *log_review_machine(struct fleet *f, struct log_audit *audit, const char *id)
{
    const struct ledger_log *log = ledger_find(&audit->ledger, id);
    struct review v = review_make(f, audit, id);
    cleanup_pkey EVP_PKEY *key = NULL;
    struct json *record = NULL;
    struct err e = {0};

    if (log)
        take_membership(&v, log);
    int r = log_read_record(f, audit->dir, id, &record, &e);
    take_findings(&v, r == 0 ? record : NULL);
    r = r ?: take_record(&v, record, &e);
    if (r == 0)
        check_end(&v, record, log);
    r = r ?: read_key(f, &v, &key, &e);
    if (r != 0) {
        add_problem(&v, e.msg);
        return v.report;
    }
    /* This cannot be acknowledged, since it would excuse any other ledger too. */
    if (!log_audit_has_entry(audit, v.request))
        add_once(&v, "problems", "its checkpoint shows that the ledger was cut or replaced");
    if (review_rkt(&v, key, &e) < 0)
        add_problem(&v, text_fmt(v.a, "the copy of rkt's log: %s", e.msg));
    if (review_vault(&v, &e) < 0)
        add_problem(&v, text_fmt(v.a, "the copy of vault's log: %s", e.msg));
    return v.report;
}

int log_review_copy(struct fleet *f, const char *copies, const char *id, struct err *e)
{
    const struct log_audit audit = {copies, COPIES_DIR "/keys", .since_ns = UINT64_MAX};
    struct review v = review_make(f, &audit, id);
    cleanup_pkey EVP_PKEY *key = NULL;
    struct json *record = NULL;
    int r = log_read_record(f, copies, id, &record, e);

    if (r != 0)
        return r;
    const struct log_extent extent = log_record_extent(record);
    memcpy(v.start, extent.start, sizeof v.start);
    r = take_record(&v, record, e) ?: read_key(f, &v, &key, e);
    return r ?: review_rkt(&v, key, e) ?: review_vault(&v, e);
}
