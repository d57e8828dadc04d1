#include "fleet/trust/log_handover.h"

#include "auditlog/tail.h"
#include "base/file.h"
#include "fleet/trust/prover.h"
#include "tpm/counter.h"

/* So much of the old log's end is searched. It holds about 2,000 starts, and the servers ask for
 * the log within a minute of a boot. */
#define SEARCHED_BYTES ((off_t)1 << 20)

static int read_end(int fd, struct buf *out, struct err *e)
{
    const off_t size = lseek(fd, 0, SEEK_END);
    const bool has_failed = size < 0 || lseek(fd, MAX(size - SEARCHED_BYTES, 0), SEEK_SET) < 0;
    const int r = has_failed ? -errno : file_read_fd(fd, out);

    return r < 0 ? err_set(e, r, "read " RUNLOG_FILE) : 0;
}

/* Returns the last lines of the text, in which each entry's PCR follows from the entry before it,
 * and which lead to the value `pcr`. Only the TPM that has this value can have measured them. */
static struct slice find_measured(struct arena *scratch, struct slice text, const uint8_t *pcr)
{
    uint8_t value[SHA256_BYTES] = {0}, digest[SHA256_BYTES];
    struct slice found = text;
    struct runlog_entry entry;

    while (text.n) {
        const struct slice rest = text, line = runlog_take_line(&text);
        if (runlog_entry_parse(scratch, line, &entry) < 0 || !entry.has_tpm)
            continue;
        if (memcmp(entry.pcr, value, sizeof value) != 0)
            found = rest;
        memcpy(value, entry.pcr, sizeof value);
        if (entry.kind == RUNLOG_ANCHOR)
            continue;
        sha256(line, digest);
        tpm_pcr_extend(value, digest);
    }
    return memcmp(value, pcr, sizeof value) == 0 ? found : SLICE_EMPTY;
}

/* Like rkt, it syncs the line before it extends the PCR. */
static int log_entry(struct tpm *tpm, struct runlog_tail *log, struct runlog_entry *entry,
                     struct err *e)
{
    const uint64_t time_ns = entry->time_ns;
    struct tpm_pcrs pcrs = {0};
    int r = tpm_read_pcrs(tpm, 1U << RUNLOG_PCR, &pcrs, e);

    runlog_tail_link(log, entry);
    entry->time_ns = time_ns;
    memcpy(entry->pcr, pcrs.value[RUNLOG_PCR], sizeof entry->pcr);
    r = r ?: runlog_tail_append(log, entry, e);
    return r ?: tpm_extend_pcr(tpm, RUNLOG_PCR, log->head, e);
}

static int log_again(struct tpm *tpm, struct slice old, const uint8_t *pcr, struct err *e)
{
    cleanup_runlog_tail struct runlog_tail log = {.fd = -1};
    struct runlog_entry entry;
    struct arena scratch;
    int r = runlog_tail_open(&log, RUNLOG_FILE, e);

    arena_init(&scratch, RUNLOG_ARENA_MAX);
    for (struct slice rest = find_measured(&scratch, old, pcr); r == 0 && rest.n;) {
        const bool is_entry = runlog_entry_parse(&scratch, runlog_take_line(&rest), &entry) == 0;
        if (is_entry && entry.has_tpm && entry.kind != RUNLOG_ANCHOR)
            r = log_entry(tpm, &log, &entry, e);
    }
    arena_deinit(&scratch);
    return r;
}

/* The old log stays locked throughout, so no start can change the PCR before the rename. */
int log_handover(struct fleet *f, struct err *e)
{
    const char *aside = text_fmt(&f->a, RUNLOG_FILE ".%" PRId64, fleet_now_s());
    cleanup_buf struct buf text = {.max = 2 * SEARCHED_BYTES};
    cleanup_tpm struct tpm *tpm = NULL;
    cleanup_runlog_tail struct runlog_tail old = {.fd = -1};
    struct tpm_pcrs pcrs = {0};
    uint32_t boot;

    /* The TPM is used before the log is locked, in the same order as when a start is logged. */
    int r = tpm_open(prover_device(), TPM_TIMEOUT_MS, &tpm, e) ?: tpm_reset_count(tpm, &boot, e);
    r = r ?: runlog_tail_open(&old, RUNLOG_FILE, e);
    /* The log has to be set aside even if its end is damaged. It is then locked all the same. */
    r = r == ERR_MALFORMED && old.fd >= 0 ? 0 : r;
    r = r ?: tpm_read_pcrs(tpm, 1U << RUNLOG_PCR, &pcrs, e) ?: read_end(old.fd, &text, e);
    if (r < 0)
        return r;
    if (rename(RUNLOG_FILE, aside) < 0)
        return err_set(e, -errno, "rename " RUNLOG_FILE);
    return log_again(tpm, buf_slice(&text), pcrs.value[RUNLOG_PCR], e);
}
