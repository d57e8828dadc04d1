#include "fleet/trust/log_source.h"

#include <fnmatch.h>

#include "auditlog/anchor.h"
#include "base/file.h"
#include "fleet/client/unit.h"
#include "fleet/core/level.h"
#include "fleet/monitor/audit_log.h"
#include "fleet/trust/log_copy.h"
#include "fleet/trust/log_handover.h"
#include "fleet/trust/prover.h"

#define SETTINGS_DIR  "/etc/rkt/log.d"
#define SETTINGS_NAME "stead-fleet.json"
#define SETTINGS_FILE SETTINGS_DIR "/" SETTINGS_NAME
#define ANCHOR_TIMER  "rkt-log-anchor.timer"
#define SIGNER_FILE   RUNLOG_FILE ".tpm"

static const char *settings_text(struct fleet *f)
{
    return text_fmt(&f->a,
                    "{\"rktKind\": \"log\", \"rktVersion\": \"v1\", \"mode\": \"require\", "
                    "\"file\": \"%s\", \"tpm\": \"%s\"}\n",
                    RUNLOG_FILE, prover_device());
}

int log_source_check(struct fleet *f, struct err *e)
{
    struct json *names = NULL;
    const char *state = "";

    if (!f->roster.settings.trusted)
        return 0;
    const int r = unit_show(f, ANCHOR_TIMER, "LoadState", &state, e)
                      ?: log_list_dir(&f->a, SETTINGS_DIR, &names, e);
    if (r == 0 && strcmp(state, "loaded") != 0)
        return err_say(e, ERR_CONFIG,
                       "this machine needs " ANCHOR_TIMER " of the package stead-rkt");
    json_each (name, names) {
        const char *text = text_copy(&f->a, name->text);
        if (strcmp(text, SETTINGS_NAME) != 0 && fnmatch("*.json", text, 0) == 0)
            return err_say(
                e, ERR_CONFIG,
                "a trusted fleet configures rkt's log itself: remove " SETTINGS_DIR "/%s", text);
    }
    return r;
}

int log_source_set_up(struct fleet *f, struct err *e)
{
    if (!f->roster.settings.trusted)
        return 0;
    /* The agent's sandbox lets it write only to a directory that exists when it starts. */
    int r = fleet_make_dir(RUNLOG_DIR, 0755, e) ?: fleet_make_dir(SETTINGS_DIR, 0755, e);
    r = r ?: fleet_write_file(f, SETTINGS_FILE, settings_text(f), 0644, NULL, e);
    return r ?: unit_enable(f, ANCHOR_TIMER, e);
}

int log_source_take_down(struct fleet *f, struct err *e)
{
    if (!f->roster.settings.trusted || access(SETTINGS_FILE, F_OK) < 0)
        return 0;
    return unit_disable(f, ANCHOR_TIMER, e) ?: fleet_remove_file(SETTINGS_FILE, e);
}

const char *log_source_warning(struct fleet *f)
{
    const char *text = "";

    if (!f->roster.settings.trusted || (fleet_read_file(f, SETTINGS_FILE, &text, NULL) == 0 &&
                                        strcmp(text, settings_text(f)) == 0))
        return NULL;
    return "rkt may not log its pods, because " SETTINGS_FILE " was changed";
}

struct part {
    uint64_t from, to, skip;
    struct buf data;
    struct chain_head head; /* The chain's state at the last line that was read from vault's log. */
};

/* Returns 1 if the file has no chained line, or begins too late and need not be taken. */
static int scan_vault_file(FILE *file, bool take_any, struct part *p)
{
    cleanup_free char *line = NULL;
    size_t size = 0;
    int r = 1;

    for (ssize_t n; p->data.n < p->data.max && (n = getline(&line, &size, file)) > 0;) {
        /* A line with NUL bytes is skipped. It has lost a block in a power cut, and would stop the
         * copy for good. */
        if (line[n - 1] != '\n' || memchr(line, 0, (size_t)n) ||
            chain_line_head(slice_of(line, (size_t)n - 1), &p->head) < 0)
            continue;
        const bool begins_too_late = r == 1 && !take_any && p->head.seq > p->from;
        if (p->head.seq >= p->to || begins_too_late)
            break;
        r = 0;
        if (p->head.seq < p->from)
            continue;
        const size_t skipped = MIN(p->skip, (size_t)n);
        p->skip -= skipped;
        if (buf_append(&p->data, line + skipped,
                       MIN((size_t)n - skipped, p->data.max - p->data.n)) < 0)
            return -ENOBUFS;
    }
    if (ferror(file))
        return -EIO;
    /* vault does not sync, and a power cut must not take away what a server has seen. */
    if (r == 0 && fdatasync(fileno(file)) < 0)
        return -EIO;
    return r;
}

static int scan_vault(int number, bool take_any, struct part *p, struct err *e)
{
    cleanup_free char *path =
        number ? xasprintf(AUDIT_LOG_FILE ".%d", number) : xstrdup(AUDIT_LOG_FILE);
    FILE *file = fopen(path, "re");

    /* The rotated files of an earlier, unchained device are not readable for the group. */
    if (!file && errno == EACCES && number)
        return 1;
    if (!file)
        return errno == ENOENT ? 1 : err_set(e, -errno, "open %s", path);
    const int r = scan_vault_file(file, take_any, p);
    (void)fclose(file);
    return r < 0 ? err_set(e, r, "read %s", path) : r;
}

/* The search goes from the newest file to the oldest, so a rotation hides none. If the first line
 * is gone, the part begins with the next one that is left. */
static int read_vault(struct part *p, struct err *e)
{
    int r = 1, number = 0;

    while (r == 1 && number <= AUDIT_LOG_ROTATED)
        r = scan_vault(number++, false, p, e);
    while (r >= 0 && number > 0 && p->from < p->to && !p->data.n)
        r = scan_vault(--number, true, p, e);
    return MIN(r, 0);
}

/* Gives the position of the first entry that begins at or after `from`. It skips erased bytes. */
static int find_entry(int fd, uint64_t from, uint64_t *ret)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;
    cleanup_free uint8_t *bytes = xmalloc(LOG_PART_BYTES);
    const off_t at = lseek(fd, (off_t)from, SEEK_DATA);
    const ssize_t n = at < 0 ? -1 : pread(fd, bytes, LOG_PART_BYTES, at);
    struct runlog_entry entry;

    arena_init(&a, RUNLOG_ARENA_MAX);
    if (n < 0)
        return -errno;
    struct slice rest = slice_of(bytes, (size_t)n);
    while (rest.n && !rest.p[0])
        rest = slice_skip(rest, 1);
    while (rest.n) {
        const struct slice line = runlog_take_line(&rest);
        *ret = (uint64_t)at + (uint64_t)(line.p - bytes);
        if (runlog_entry_parse(&a, line, &entry) == 0)
            return 0;
    }
    return -ENODATA;
}

/* Gives the position at which a log of that size begins, which is 0 until it has been rotated. */
static int find_start(int fd, uint64_t size, uint64_t *ret, struct err *e)
{
    uint8_t first = 1;
    int r = size > RUNLOG_KEPT_BYTES && pread(fd, &first, 1, 0) < 0 ? -errno : 0;

    *ret = 0;
    if (r == 0 && !first)
        r = find_entry(fd, 0, ret);
    return r < 0 ? err_set(e, r, "find the beginning of " RUNLOG_FILE) : 0;
}

static int read_rkt(struct part *p, struct err *e)
{
    cleanup_close int fd = open(RUNLOG_FILE, O_RDONLY | O_CLOEXEC);
    const uint64_t at = p->from + p->skip;
    uint64_t start;

    if (fd < 0 || buf_reserve(&p->data, p->data.max) < 0)
        return err_set(e, -errno, "open " RUNLOG_FILE);
    const ssize_t n =
        at < p->to ? pread(fd, p->data.p, MIN(p->to - at, p->data.max), (off_t)at) : 0;
    if (n < 0)
        return err_set(e, -errno, "read " RUNLOG_FILE);
    p->data.n = (size_t)n;
    /* Another server's checkpoint may have rotated the log meanwhile. */
    const int r = find_start(fd, p->to, &start, e);
    return r == 0 && at < start ? err_say(e, ERR_UNAVAILABLE, "the log has just been rotated") : r;
}

static int check_trusted(const struct fleet *f, struct err *e)
{
    return f->roster.settings.trusted ? 0 : err_say(e, ERR_USAGE, "the fleet is not trusted");
}

int log_source_part(struct fleet *f, const struct json *body, struct json **ret, struct err *e)
{
    const bool of_vault = slice_eq_str(json_get_str(body, "log"), log_kind_names[LOG_OF_VAULT]);
    struct part p = {(uint64_t)json_get_i64(body, "from", 0),
                     (uint64_t)json_get_i64(body, "to", 0),
                     (uint64_t)json_get_i64(body, "skip", 0),
                     {.max = LOG_PART_BYTES}};
    const int r = check_trusted(f, e) ?: (of_vault ? read_vault : read_rkt)(&p, e);

    *ret = text_object(&f->a, "data", text_base64(&f->a, buf_slice(&p.data)), NULL);
    buf_deinit(&p.data);
    return r;
}

/* Erases the old part of rkt's log once a server has `copied` that many bytes, and gives the
 * position at which the log then begins. The file keeps its size and has a hole instead, so that no
 * position changes, and no writer has to know. */
static int rotate(const struct fleet *f, uint64_t copied, uint64_t size, uint64_t *ret_start,
                  struct err *e)
{
    cleanup_close int fd = open(RUNLOG_FILE, O_RDWR | O_CLOEXEC);
    uint64_t start = 0;

    *ret_start = 0;
    if (fd < 0)
        return err_set(e, -errno, "open " RUNLOG_FILE);
    const int r = find_start(fd, size, ret_start, e);
    const bool is_due = MIN(copied, size) > *ret_start + 2 * RUNLOG_KEPT_BYTES;
    if (r < 0 || !is_due || f->roster.settings.level < LEVEL_AUDIT_LEDGER)
        return r;
    /* On a file system without holes the log only keeps growing, which must not stop its copying.
     */
    if (find_entry(fd, MIN(copied, size) - RUNLOG_KEPT_BYTES - LOG_PART_BYTES, &start) == 0 &&
        fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, (off_t)start) == 0)
        *ret_start = start;
    return 0;
}

/* Notes which TPM signs the log, and begins a new log if that has changed. */
static int bind_log(struct fleet *f, const char *ek, struct err *e)
{
    const char *signer = "";
    const int r = fleet_read_file(f, SIGNER_FILE, &signer, e);

    if (r < 0 && r != -ENOENT && r != ERR_MALFORMED)
        return r;
    /* A damaged file is no sign of another TPM, and a new log would look like tampering. */
    const bool is_whole = r == 0 && strlen(signer) == strlen(ek);
    if (is_whole && strcmp(signer, ek) != 0 && log_handover(f, e) < 0)
        return e->code;
    return fleet_write_file(f, SIGNER_FILE, ek, 0600, NULL, e);
}

/* Refuses if this machine's TPM is not the attested one. The server would take a new TPM's
 * signature for a forgery of the old TPM's log. */
static int check_tpm(struct fleet *f, struct slice attested, struct err *e)
{
    static char own[2 * SHA256_BYTES + 1];
    struct claim claim;

    if (!*own) {
        const int r = prover_claim(f, NULL, &claim, e) ?: bind_log(f, claim.ek_text, e);
        if (r != 0)
            return r;
        memcpy(own, claim.ek_text, sizeof own);
    }
    return slice_eq_str(attested, own) ? 0 : err_say(e, ERR_CONFIG, "its TPM was replaced");
}

/* A checkpoint is replaced by the next, so each state of the boot also gets an anchor that stays.
 * All other anchors are left to rkt's timer, because each wears the TPM. */
static int anchor_boot(struct tpm *tpm, struct slice nonce, struct err *e)
{
    static struct tpm_pcrs anchored;
    struct runlog_anchored at;
    struct tpm_pcrs now = {0};
    int r = tpm_read_pcrs(tpm, RUNLOG_BOOT_PCRS, &now, e);

    if (r == 0 && tpm_pcrs_differing(&now, &anchored))
        r = runlog_anchor(tpm, RUNLOG_FILE, nonce, &at, e);
    /* A gap in the TPM's counter is no error here, because the server detects it when it verifies
     * the log. */
    if (r < 0 && r != ERR_NOT_TRUSTED)
        return r;
    anchored = now;
    return 0;
}

int log_source_checkpoint(struct fleet *f, const struct json *body, struct json **ret,
                          struct err *e)
{
    const struct slice bytes = text_member_bytes(&f->a, body, "nonce"),
                       nonce = json_get_str(body, "nonce");
    struct part end = {UINT64_MAX, UINT64_MAX, .data.max = LOG_PART_BYTES};
    cleanup_buf struct buf line = {.max = RUNLOG_LINE_MAX};
    cleanup_tpm struct tpm *tpm = NULL;

    if (bytes.n != SHA256_BYTES)
        return err_say(e, ERR_USAGE, "expected a nonce of %d bytes", SHA256_BYTES);
    const bool unlogged = audit_log_is_skipped(f);
    int r = check_trusted(f, e) ?: f->self.role == ROLE_SERVER ? read_vault(&end, e) : 0;
    struct runlog_checkpoint checkpoint = {.vault = end.head};
    r = r ?: check_tpm(f, json_get_str(body, "ek"), e);
    r = r ?: tpm_open(prover_device(), TPM_TIMEOUT_MS, &tpm, e);
    r = r ?: anchor_boot(tpm, nonce, e);
    r = r ?: runlog_checkpoint(tpm, RUNLOG_FILE, nonce, &checkpoint, &line, e);
    uint64_t start = 0;
    r = r ?: rotate(f, (uint64_t)json_get_i64(body, "copied", 0), checkpoint.size, &start, e);
    *ret = log_checkpoint_json(&f->a, &checkpoint);
    json_set_cstr(*ret, "start", json_i64(&f->a, (int64_t)start));
    json_set_cstr(*ret, "unlogged", json_bool(&f->a, unlogged));
    return r;
}
