#include "fleet/trust/log_turn.h"

#include "base/clock.h"
#include "fleet/client/api.h"
#include "fleet/pki/cert.h"
#include "fleet/trust/log_copy.h"
#include "fleet/trust/log_source.h"
#include "fleet/trust/trust.h"

/* A copy that is this many periods old is reported as lagging. A reboot takes less. */
#define LAG_PERIODS 3

struct turn {
    struct fleet *f;
    const struct log_terms *terms;
    const struct machine *m;
    const char *id, *dir;
    const struct log_extent *known;
    uint64_t end_ns;
    struct json *record;
};

/* A challenge shows that the key lies in the TPM that the fleet has attested for this machine. */
static int get_key(const struct turn *t, EVP_PKEY **ret, struct err *e)
{
    struct fleet *f = t->f;
    const char *path = text_fmt(&f->a, COPIES_DIR "/keys/%s.pem", t->id), *pem = "";
    struct json *proof = NULL;
    struct claim proven;
    int r = fleet_read_file(f, path, &pem, e);

    if (r == 0 && pkey_read_public_pem(slice_str(pem), ret) < 0)
        return err_say(e, ERR_MALFORMED, "%s is damaged", path);
    if (r != -ENOENT)
        return r;
    r = trust_fetch_proof(f, t->m, QUOTE_ROUTE, &proof, e);
    r = r ?: trust_verify(f, proof, &(struct purpose){t->m->key, SUBJECT_PERIODIC}, &proven, e);
    if (r == 0 && strcmp(proven.ek_text, t->m->tpm.ek) != 0)
        return err_say(e, ERR_PERMISSION_DENIED, "its TPM is not the attested one");
    r = r ?: tpm_public_to_key(proven.ak, TPM_KEY_AK, ret, e);
    return r ?: log_write_text(f, path, slice_str(cert_key_pem(f, *ret, PKEY_SPKI)), e);
}

/* Decides whether a copy may grow, by the free disk space, its share and the time. No other
 * function does. */
static int check_limits(const struct turn *t, const struct log_copy *c, struct err *e)
{
    if (log_check_disk(t->dir, e) < 0)
        return e->code;
    if (c->bytes >= t->terms->share[c->kind])
        return err_say(e, ERR_LIMIT, "its copy has filled its share of %" PRIu64 " kB",
                       t->terms->share[c->kind] / 1000);
    if (clock_mono_ns(&clock_system) > t->end_ns)
        return err_say(e, ERR_DEADLINE, "its copy is still catching up");
    return 0;
}

/* Copies the next part of a log. `pending` holds the beginning of a line that is longer than a
 * part. */
static int copy_part(const struct turn *t, struct log_copy *c,
                     const struct runlog_expected *expected, uint64_t to, struct buf *pending,
                     struct err *e)
{
    cleanup_fleet struct fleet f;
    struct json *response = NULL;

    fleet_init(&f);
    struct json *body = text_object(&f.a, "log", log_kind_names[c->kind], NULL);
    json_set_cstr(body, "from", json_i64(&f.a, (int64_t)c->next));
    json_set_cstr(body, "to", json_i64(&f.a, (int64_t)to));
    json_set_cstr(body, "skip", json_i64(&f.a, (int64_t)pending->n));
    int r = api_call_large(&f, t->m, LOG_PART_ROUTE, body,
                           MIN(t->terms->turn_ms, (unsigned)API_TIMEOUT_MS), &response, e);
    if (r < 0)
        return r;
    const struct slice data = text_member_base64(&f.a, response, "data");
    if (!data.n || data.n > LOG_PART_BYTES || buf_append_slice(pending, data) < 0)
        return err_say(e, ERR_NOT_TRUSTED, "it has sent no line at %" PRIu64, c->next);
    const uint8_t *end = memrchr(pending->p, '\n', pending->n);
    if (!end)
        return 0;
    r = log_copy_append(c, slice_of(pending->p, (size_t)(end + 1 - pending->p)), expected->key, e);
    buf_clear(pending);
    return r;
}

static int copy_log(const struct turn *t, struct log_copy *c,
                    const struct runlog_expected *expected, struct err *e)
{
    const bool of_vault = c->kind == LOG_OF_VAULT;
    const uint64_t to = of_vault ? expected->checkpoint->vault.seq + 1 : expected->checkpoint->size;
    cleanup_buf struct buf pending = {.max = LOG_PART_BYTES + (of_vault ? CHAIN_LINE_MAX : 0)};
    int r = 0;

    const bool has_this_log = !of_vault || t->m->role == ROLE_SERVER;
    while (r == 0 && has_this_log && c->next < to)
        r = check_limits(t, c, e) ?: copy_part(t, c, expected, to, &pending, e);
    r = r ?: log_copy_check_end(c, *expected, e);
    return r < 0 ? err_wrap(e, r, "%s's log%s", log_kind_names[c->kind],
                            r == ERR_NOT_TRUSTED ? " does not continue its copy" : "")
                 : 0;
}

/* Lists the copies, chooses where they are to begin, and gives the request for a checkpoint. The
 * TPM signs the beginnings, so an auditor can tell pruning from a removal. It signs the ledger's
 * last entry in the same way. */
static int make_request(const struct turn *t, struct log_copy copies[LOG_KINDS], struct json **ret,
                        struct err *e)
{
    struct arena *a = &t->f->a;
    struct log_extent extent = log_record_extent(t->record);
    int r = 0;

    *ret = text_object(a, "machine", t->id, "ek", t->m->tpm.ek, "random",
                       fleet_random_hex(t->f, SHA256_BYTES), NULL);
    json_set_cstr(*ret, "time_s", json_i64(a, fleet_now_s()));
    for (enum copy_kind k = 0; r == 0 && k < LOG_KINDS; k++) {
        r = log_copy_list(a, t->dir, k, &copies[k], e) ?: log_copy_resume(&copies[k], e);
        r = r
                ?: log_copy_choose_start(&copies[k], t->terms->share[k] / 4 * 3, fleet_now_s(),
                                         &extent.start[k], e);
        json_set_cstr(*ret, log_kind_names[k], json_i64(a, (int64_t)extent.start[k]));
    }
    log_record_set_starts(a, t->record, &extent);
    if (t->terms->ledger_seq) {
        json_set_cstr(*ret, "ledger", json_i64(a, t->terms->ledger_seq));
        json_set_cstr(*ret, "ledger_hash", json_cstr(a, t->terms->ledger_hash));
    }
    return r;
}

/* Decides how rkt's copy goes on if the machine has rotated its log up to `start`. An empty copy
 * begins there, for which the request has to be made again, and this then returns -EAGAIN. */
static int follow_rotation(const struct turn *t, struct log_copy *c, uint64_t start, uint64_t size,
                           struct err *e)
{
    struct log_extent extent = log_record_extent(t->record);
    const bool was_behind = json_get_bool(t->record, "behind", false);
    const bool is_behind = c->n && c->next < start;

    /* Nothing signs `start`, so a machine could otherwise keep all of its log out of the copy. */
    if (start && (start > size || size - start < RUNLOG_KEPT_BYTES))
        return err_say(e, ERR_NOT_TRUSTED, "more of rkt's log was erased than a rotation does");
    json_set_cstr(t->record, "behind", json_bool(&t->f->a, is_behind));
    /* Between two turns, the copier asks the other servers for what this copy lacks. */
    if (is_behind)
        return err_say(e, was_behind ? ERR_NOT_TRUSTED : ERR_UNAVAILABLE,
                       "no server has the entries of rkt's log that the machine has rotated away");
    if (c->n)
        return 0;
    c->next = start;
    if (extent.start[LOG_OF_RKT] == start)
        return 0;
    extent.start[LOG_OF_RKT] = start;
    log_record_set_starts(&t->f->a, t->record, &extent);
    return err_say(e, -EAGAIN, "the beginning of rkt's log keeps moving");
}

/* Another server may have seen more of the log than this one, so a cut shows here too. */
static int check_known(const struct turn *t, const struct runlog_checkpoint *end, struct err *e)
{
    const struct log_extent shown = {.end = {end->size, end->vault.seq}};

    if (!log_extent_is_longer(t->known, &shown))
        return 0;
    return err_say(e, ERR_NOT_TRUSTED, "its logs end before the fleet's last checkpoint of them");
}

static void note_unlogged(const struct turn *t, const struct json *response)
{
    struct arena *a = &t->f->a;
    const bool unlogged = t->m->role == ROLE_SERVER && json_get_bool(response, "unlogged", false);

    json_set_cstr(t->record, "unlogged", json_bool(a, unlogged));
    if (unlogged)
        json_set_cstr(t->record, "unlogged_ns", json_i64(a, (int64_t)clock_wall_ns(&clock_system)));
}

static int copy_logs(const struct turn *t, struct err *e)
{
    struct arena *a = &t->f->a;
    struct json *request = NULL, *response = NULL;
    struct log_copy copies[LOG_KINDS] = {0};
    cleanup_pkey EVP_PKEY *key = NULL;
    int r = get_key(t, &key, e) ?: make_request(t, copies, &request, e);

    if (r != 0)
        return r;
    const char *nonce = log_request_nonce(a, request);
    struct json *body = text_object(a, "nonce", nonce, "ek", t->m->tpm.ek, NULL);
    json_set_cstr(body, "copied", json_i64(a, (int64_t)copies[LOG_OF_RKT].next));
    r = api_call(t->f, t->m, LOG_CHECKPOINT_ROUTE, body, t->terms->turn_ms, &response, e);
    const struct runlog_checkpoint checkpoint = log_checkpoint_read(a, response);
    const struct runlog_expected expected = {key, .nonce = slice_str(nonce),
                                             .checkpoint = &checkpoint};
    note_unlogged(t, response);
    r = r
            ?: follow_rotation(t, &copies[LOG_OF_RKT], (uint64_t)json_get_i64(response, "start", 0),
                               checkpoint.size, e);
    for (enum copy_kind k = 0; r == 0 && k < LOG_KINDS; k++)
        r = copy_log(t, &copies[k], &expected, e);
    r = r ?: check_known(t, &checkpoint, e);
    if (r < 0)
        return r;
    json_set_cstr(t->record, "request", request);
    json_set_cstr(t->record, "checkpoint", log_checkpoint_json(a, &checkpoint));
    return 0;
}

/* The machine's record is written before its copies are pruned, so that no crash makes pruning look
 * like tampering. A copy that is full has to be pruned before the TPM has signed its new start. */
static int end_turn(const struct turn *t, int result, const char *why, struct err *e)
{
    struct arena *a = &t->f->a;

    json_set_cstr(t->record, "failure", json_cstr(a, why));
    if (result == 0 || result == ERR_NOT_TRUSTED)
        json_set_cstr(t->record, "refusal", json_cstr(a, why));
    int r = log_write_record(t->f, COPIES_DIR, t->id, t->record, e);
    const bool may_prune = result == 0 || result == ERR_LIMIT;
    if (!may_prune)
        return r;
    for (enum copy_kind k = 0; r == 0 && k < LOG_KINDS; k++) {
        const int64_t start = json_get_i64(json_get(t->record, "starts"), log_kind_names[k], 0);
        struct log_copy c;
        r = log_copy_list(a, t->dir, k, &c, e) ?: log_copy_prune(&c, (uint64_t)start, e);
    }
    return r;
}

/* Whether the last checkpoint has signed where the copies begin now. */
static bool are_starts_signed(const struct json *record)
{
    const struct log_extent extent = log_record_extent(record);

    for (enum copy_kind k = 0; k < LOG_KINDS; k++)
        if ((uint64_t)json_get_i64(json_get(record, "request"), log_kind_names[k], 0) !=
            extent.start[k])
            return false;
    return true;
}

int log_turn_take(const struct log_terms *terms, struct log_turn *turn, struct err *e)
{
    const struct machine *m = turn->machine;
    cleanup_fleet struct fleet f;
    struct err why = {0};

    fleet_init(&f);
    const char *dir = log_copy_dir(&f.a, COPIES_DIR, turn->id);
    struct turn t = {&f,
                     terms,
                     m,
                     turn->id,
                     dir,
                     &turn->known,
                     clock_mono_ns(&clock_system) + terms->turn_ms * NS_PER_MS};
    cleanup_shared_lock int lock = log_lock_copy(&f.a, turn->id, terms->turn_ms, e);
    int r = lock < 0 ? lock : fleet_make_dir(dir, 0700, e) ?: log_read_record(&f, COPIES_DIR, turn->id, &t.record, e);
    const struct json *last = json_get(t.record, "request");
    const int64_t copied_s = json_get_i64(last, "time_s", 0);
    const int64_t age_s = llabs(fleet_now_s() - (copied_s ?: m->tpm.since_s));
    const bool is_fresh = copied_s && age_s < terms->period_s && are_starts_signed(t.record);
    const bool lacks_entry =
        turn->signs_ledger && json_get_i64(last, "ledger", 0) != terms->ledger_seq;
    const bool has_failed = json_get_str(t.record, "failure").n > 0;
    const bool was_unlogged = json_get_bool(t.record, "unlogged", false);
    const bool is_due = terms->all || !is_fresh || lacks_entry || has_failed || was_unlogged;
    turn->extent = log_record_extent(t.record);
    if (r < 0 || !is_due)
        return r;
    turn->was_due = true;
    int result = copy_logs(&t, &why);
    if (result == -EAGAIN)
        result = copy_logs(&t, &why);
    r = end_turn(&t, result, result < 0 ? why.msg : "", e);
    turn->lacks_record = r < 0;
    turn->extent = log_record_extent(t.record);
    if (r == 0 && result == 0 && json_get_bool(t.record, "unlogged", false))
        return err_say(
            e, ERR_CONFIG,
            "vault is not writing its audit log: its device stead-fleet is disabled or fails");
    if (r < 0 || result == 0)
        return r;
    const char *refusal = text_member(&f.a, t.record, "refusal");
    if (*refusal)
        return err_say(e, result, "%s", refusal);
    if (age_s > LAG_PERIODS * terms->period_s)
        return err_say(e, result, "%s", why.msg);
    return 0;
}
