#include "auditlog/verify.h"

struct verifier {
    const struct runlog_expected *expected;
    struct runlog_verdict *verdict;
    struct buf *notes;
    /* The expected checkpoint, which is set only after the whole log has been read. */
    const struct runlog_checkpoint *checkpoint;
    uint64_t line;
    uint64_t last_line;     /* the line number of the last entry, or 0 */
    const uint8_t *last_at; /* where the last entry begins, or else the start of the log */
    /* Like last_at, but as release 0.3 sees the log: it takes configuration entries for torn
     * lines. */
    const uint8_t *old_at;
    struct { /* the last entry that has read the TPM */
        uint64_t line;
        uint32_t boot;
        uint8_t before[SHA256_BYTES], after[SHA256_BYTES];
    } pcr;
    /* The last entry since the last anchor that may be the first of a boot. Its line may be 0. */
    struct runlog_break start;
    uint32_t anchored_boot; /* The boot of the last anchor. */
    bool cleared;           /* RUNLOG_CLEARED has been reported since the last anchor. */
};

int runlog_key_anchor(struct slice text, uint64_t *ret)
{
    const struct slice label = SLICE_LIT(RUNLOG_ANCHOR_LABEL);
    const uint8_t *at = text.n ? memmem(text.p, text.n, label.p, label.n) : NULL;

    *ret = 0;
    if (!at)
        return 0;
    text = slice_skip(text, (size_t)(at - text.p));
    const struct slice digits = slice_trim(slice_skip(runlog_take_line(&text), label.n), " \t\r\n");
    for (size_t i = 0; i < digits.n; i++)
        if (digits.p[i] < '0' || digits.p[i] > '9' || __builtin_mul_overflow(*ret, 10, ret) ||
            __builtin_add_overflow(*ret, digits.p[i] - '0', ret))
            return ERR_MALFORMED;
    return *ret ? 0 : ERR_MALFORMED;
}

static bool same(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a, b, SHA256_BYTES) == 0;
}

static int note(const struct verifier *v, uint64_t line, const char *text)
{
    return buf_printf(v->notes, "Line %" PRIu64 " %s.\n", line, text);
}

static int check_chain(struct verifier *v, const struct runlog_entry *entry, const uint8_t *at,
                       struct err *e)
{
    uint8_t head[SHA256_BYTES];

    if (entry->line != v->line)
        return err_say(e, ERR_NOT_TRUSTED,
                       "line %" PRIu64 " was written as line %" PRIu64
                       ": lines were removed, inserted or moved here",
                       v->line, entry->line);
    sha256(slice_of(v->last_at, (size_t)(at - v->last_at)), head);
    if (!same(head, entry->prev) && entry->kind != RUNLOG_CONFIGURATION)
        sha256(slice_of(v->old_at, (size_t)(at - v->old_at)), head);
    if (!same(head, entry->prev)) {
        const uint64_t first = MAX(v->last_line, 1U);

        return first + 1 == v->line
                   ? err_say(e, ERR_NOT_TRUSTED,
                             "line %" PRIu64 " was changed, or its hash in the next line", first)
                   : err_say(e, ERR_NOT_TRUSTED,
                             "one of the lines %" PRIu64 " to %" PRIu64 " was changed", first,
                             v->line);
    }
    if (entry->kind != RUNLOG_CONFIGURATION)
        v->old_at = at;
    v->last_at = at;
    v->last_line = v->line;
    return 0;
}

static int check_signatures(const struct verifier *v, const struct runlog_entry *anchor,
                            struct err *e)
{
    const struct tpm_pcrs pcrs = runlog_anchor_pcrs(anchor);
    struct tpm_attest quoted, certified;
    uint8_t digest[SHA256_BYTES];
    EVP_PKEY *key = v->expected->key;

    runlog_anchor_digest(anchor, v->checkpoint, digest);
    const struct slice nonce = slice_of(digest, sizeof digest);
    int r = tpm_quote_verify(key, &anchor->quote, nonce, &pcrs, &quoted, e)
                ?: tpm_counter_verify(key, &anchor->certification, nonce, RUNLOG_COUNTER,
                                      &certified, e);
    if (r == 0 && (certified.counter != anchor->counter || quoted.reset_count != anchor->boot))
        r = err_say(e, ERR_NOT_TRUSTED, "the TPM has signed another counter or boot");
    if (r == 0)
        return 0;
    return err_wrap(e, r, "%sone of the lines %" PRIu64 " to %" PRIu64 " was rewritten",
                    v->verdict->anchored_line ? "" : "the key is another machine's, or ",
                    v->verdict->anchored_line + 1, v->line);
}

static bool is_zero(const uint8_t *pcr)
{
    return same(pcr, (uint8_t[SHA256_BYTES]){0});
}

static void report(const struct verifier *v, struct runlog_break found)
{
    if (v->expected->on_break)
        v->expected->on_break(v->expected->ctx, &found);
}

/* Clearing a TPM sets its boot count to zero. So the count falls, or a boot that has begun with a
 * zero PCR has the count of the one before. If the count rises even so, only the counter's gap at
 * the next anchor shows the clearing. */
static void notice_clearing(struct verifier *v, const struct runlog_entry *entry)
{
    if (!entry->has_tpm || !v->pcr.line)
        return;
    const bool follows = same(entry->pcr, v->pcr.after) || same(entry->pcr, v->pcr.before);
    const bool repeats_boot = entry->boot == v->pcr.boot && is_zero(entry->pcr) && !follows;
    if (entry->boot != v->pcr.boot || is_zero(entry->pcr))
        v->start = (struct runlog_break){RUNLOG_CLEARED, v->line, entry->time_ns};
    if (entry->boot >= v->pcr.boot && !repeats_boot)
        return;
    report(v, v->start);
    v->cleared = true;
    v->pcr.line = 0;
}

/* Only an anchor proves its boot count. So an invented clearing is followed by a return to the last
 * anchor's boot, whose PCR is not zero and must not pass for that of a new boot. */
static void notice_return(const struct verifier *v, const struct runlog_entry *entry)
{
    const bool begins_boot = entry->has_tpm && (!v->pcr.line || entry->boot > v->pcr.boot);

    if (v->cleared && begins_boot && entry->boot == v->anchored_boot && !is_zero(entry->pcr))
        report(v, (struct runlog_break){RUNLOG_PCR_GAP, v->line, entry->time_ns});
}

static void report_counter_gap(const struct verifier *v, const struct runlog_entry *anchor)
{
    if (v->cleared)
        return;
    if (v->start.line)
        report(v, v->start);
    else
        report(v, (struct runlog_break){RUNLOG_COUNTER_GAP, v->line, anchor->time_ns});
}

static int check_counter(const struct verifier *v, const struct runlog_entry *anchor, struct err *e)
{
    const uint64_t before = v->verdict->counter, known = v->expected->anchor;
    const uint64_t counter = anchor->counter;
    const bool has_gap = before && counter != before + 1;

    if (!before && known && counter > known)
        return err_say(e, ERR_NOT_TRUSTED,
                       "the log was replaced or begun anew: its first anchor is %" PRIu64
                       ", and the key was taken at anchor %" PRIu64,
                       counter, known);
    if (has_gap && v->expected->on_break)
        report_counter_gap(v, anchor);
    else if (has_gap)
        return err_say(e, ERR_NOT_TRUSTED,
                       "anchor %" PRIu64 " in line %" PRIu64 " follows anchor %" PRIu64
                       " in line %" PRIu64
                       ": the log was cut off between them, or the TPM was cleared",
                       counter, v->line, before, v->verdict->anchored_line);
    return 0;
}

/* Checks an entry's PCR against the previous one. Anchors prove their boot count, which only rises,
 * so removed entries cannot be hidden behind an invented reboot. */
static int check_pcr(const struct verifier *v, const struct runlog_entry *entry, struct err *e)
{
    if (!entry->has_tpm)
        return note(v, v->line, "was written without the TPM");
    /* A nonzero PCR at the first entry of a boot is no fault, even with exclusive_pcr, because
     * systemd may extend the PCR during the boot. */
    if (!v->pcr.line || entry->boot > v->pcr.boot)
        return is_zero(entry->pcr) || (!v->pcr.line && v->expected->lacks_beginning)
                   ? 0
                   : note(v, v->line,
                          "is the first of its boot, but PCR 15 was not zero: another program "
                          "extended it, or an earlier start was removed");
    if (entry->boot < v->pcr.boot)
        return err_say(e, ERR_NOT_TRUSTED,
                       "line %" PRIu64 " has an earlier boot than line %" PRIu64
                       ": one was rewritten, or the TPM was cleared",
                       v->line, v->pcr.line);
    if (same(entry->pcr, v->pcr.after))
        return 0;
    if (same(entry->pcr, v->pcr.before))
        return note(v, v->pcr.line, "did not reach PCR 15, so its app may not have started");
    if (v->expected->exclusive_pcr)
        return err_say(e, ERR_NOT_TRUSTED,
                       "PCR 15 in line %" PRIu64 " does not follow from line %" PRIu64
                       ": a start was removed or changed here",
                       v->line, v->pcr.line);
    report(v, (struct runlog_break){RUNLOG_PCR_GAP, v->line, entry->time_ns});
    return note(v, v->line,
                "has an unexplained PCR 15: another program extended it, or a start was removed or "
                "changed before it was anchored");
}

static void follow_pcr(struct verifier *v, const struct runlog_entry *entry, struct slice line)
{
    uint8_t digest[SHA256_BYTES];

    v->pcr.line = v->line;
    v->pcr.boot = entry->boot;
    memcpy(v->pcr.before, entry->pcr, SHA256_BYTES);
    memcpy(v->pcr.after, entry->pcr, SHA256_BYTES);
    if (entry->kind != RUNLOG_ANCHOR) {
        sha256(line, digest);
        tpm_pcr_extend(v->pcr.after, digest);
    }
}

/* Verifies one line of the log. `at` points to the end of the text that precedes the line. */
static int check_line(struct verifier *v, struct arena *a, struct slice line, const uint8_t *at,
                      struct err *e)
{
    struct runlog_entry entry;
    int r = runlog_entry_parse(a, line, &entry);
    const bool resumes = v->expected->lacks_beginning && !v->line;

    v->line++;
    if (r == ERR_MALFORMED && (resumes || v->checkpoint))
        return err_say(e, ERR_NOT_TRUSTED, "the %s is damaged",
                       resumes ? "first line" : "checkpoint");
    if (r == ERR_MALFORMED)
        return note(v, v->line, "is not an entry; a crash or a full disk can leave such a line");
    if (r == 0 && resumes) {
        v->line = v->last_line = entry.line;
        v->verdict->counter = entry.kind == RUNLOG_ANCHOR ? 0 : entry.counter;
    } else if (r == 0) {
        r = check_chain(v, &entry, at, e);
    }
    if (r == 0 && entry.kind == RUNLOG_ANCHOR)
        r = check_signatures(v, &entry, e);
    if (r == 0 && v->expected->on_break) {
        notice_clearing(v, &entry);
        notice_return(v, &entry);
    }
    if (r == 0 && entry.kind == RUNLOG_ANCHOR)
        r = check_counter(v, &entry, e);
    r = r ?: check_pcr(v, &entry, e);
    if (r == 0 && entry.has_tpm)
        follow_pcr(v, &entry, line);
    if (r < 0 || entry.kind != RUNLOG_ANCHOR)
        return r;
    const bool has_nonce = entry.nonce.n && slice_eq(entry.nonce, v->expected->nonce);
    *v->verdict = (struct runlog_verdict){v->line, entry.time_ns, entry.counter,
                                          has_nonce ? v->line : v->verdict->nonce_line};
    v->start.line = 0;
    v->anchored_boot = entry.boot;
    v->cleared = false;
    return 0;
}

static int check_end(const struct verifier *v, struct err *e)
{
    if (v->line && !v->last_line)
        return err_say(
            e, ERR_NOT_TRUSTED,
            "no line is an entry: this is another file, or the log was compressed or reformatted");
    if (v->verdict->counter < v->expected->anchor)
        return err_say(e, ERR_NOT_TRUSTED,
                       "the log ends before anchor %" PRIu64
                       ", at which the key was taken: it was cut off, or is an older copy",
                       v->expected->anchor);
    if (!v->verdict->anchored_line)
        return err_say(e, ERR_NOT_TRUSTED, "the log has no anchor, so it proves nothing");
    if (v->checkpoint && v->verdict->nonce_line != v->line)
        return err_say(e, ERR_NOT_TRUSTED, "the checkpoint was signed for another request");
    if (v->expected->nonce.n && !v->verdict->nonce_line)
        return err_say(e, ERR_NOT_TRUSTED,
                       "no anchor has this nonce: the log was cut off, or is an older copy");
    return 0;
}

static bool is_converted(struct slice log)
{
    const struct slice first = runlog_take_line(&log);

    return slice_starts(first, SLICE_LIT("\xef\xbb\xbf")) ||
           slice_starts(first, SLICE_LIT("\xff\xfe")) || memmem(first.p, first.n, "}\r\n", 3);
}

int runlog_verify(struct slice log, const struct runlog_expected *expected,
                  struct runlog_verdict *ret, struct buf *notes, struct err *e)
{
    struct verifier v = {expected, ret, notes, .last_at = log.p, .old_at = log.p};
    struct arena a;
    int r = 0;

    *ret = (struct runlog_verdict){0};
    if (log.n && is_converted(log))
        return err_say(e, ERR_MALFORMED,
                       "the log has CRLF line ends or a byte order mark; copy it byte for byte");
    if (slice_starts(log, SLICE_LIT("\0\0\0\0")) && log.n > RUNLOG_KEPT_BYTES)
        return err_say(e, ERR_NOT_TRUSTED,
                       "the log's beginning was erased, as a trusted fleet does once its servers "
                       "have a copy: verify that with 'stead trust audit'");
    arena_init(&a, RUNLOG_ARENA_MAX);
    const uint8_t *end = log.p;
    while (r == 0 && log.n) {
        const struct slice line = runlog_take_line(&log);

        r = check_line(&v, &a, line, line.p, e);
        end = line.p + line.n;
    }
    v.checkpoint = expected->checkpoint;
    if (r == 0 && v.checkpoint)
        r = check_line(&v, &a, v.checkpoint->line, end, e);
    arena_deinit(&a);
    if (r < 0 && r != ERR_NOT_TRUSTED)
        return err_set(e, r, "verify line %" PRIu64, v.line);
    return r < 0 || expected->lacks_end ? r : check_end(&v, e);
}
