#include "fleet/trust/log_backup.h"

#include <signal.h>
#include <sys/statvfs.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/process.h"
#include "fleet/trust/ledger_store.h"
#include "fleet/trust/log_copy.h"

/* How long to wait for a run of the copier to end. */
#define LOCK_WAIT_MS 120000
/* The time limit of tar, which packs the largest copies in a minute. */
#define TIMEOUT_S  1200
#define OUTPUT_MAX 4096

/* The bytes of each kind of log that a backup takes, before compression. A server keeps several
 * backups, which must not fill its disk. rkt's share holds half a million starts. */
static const uint64_t budgets[LOG_KINDS] = {UINT64_C(256) << 20, UINT64_C(64) << 20};

static int run_tar(const char *const *argv, struct slice input, struct err *e)
{
    const struct process_conf conf = {.argv = argv,
                                      .env = (const char *const[]){"PATH=/usr/bin:/bin", NULL},
                                      .input = input,
                                      .output = PROCESS_CAPTURE_BOTH,
                                      .parent_death_signal = SIGKILL};
    const struct process_limits limits = {.timeout_ns = TIMEOUT_S * NS_PER_S};
    cleanup_buf struct buf out = {.max = OUTPUT_MAX};
    struct process_result result;
    const int r = process_run(&conf, &limits, &out, &result, e);

    if (r == 0 && (result.timed_out || result.status))
        return err_say(e, ERR_CONFIG, "tar has failed: %.*s",
                       SLICE_ARG(slice_trim(buf_slice(&out), "\n")));
    return r;
}

static int add_name(struct buf *names, const char *path, struct err *e)
{
    const int r = buf_printf(names, "%s\n", path + strlen(COPIES_DIR "/"));

    return r < 0 ? err_set(e, r, "list " COPIES_DIR) : 0;
}

/* Gives the bytes that each copy of this kind may have in the backup, and adds those of all
 * copies to *sum. */
static int find_share(struct fleet *f, const struct json *ids, enum copy_kind kind, uint64_t *ret,
                      uint64_t *sum, struct err *e)
{
    uint64_t total = 0, n = 0;

    json_each (id, ids) {
        struct log_copy c;
        const int r = log_copy_list(
            &f->a, log_copy_dir(&f->a, COPIES_DIR, text_copy(&f->a, id->text)), kind, &c, e);
        if (r < 0)
            return r;
        total += c.bytes;
        n += c.n > 0;
    }
    *sum += MIN(total, budgets[kind]);
    *ret = total <= budgets[kind] ? UINT64_MAX : budgets[kind] / (n ?: 1);
    return 0;
}

/* Lists a copy's record and its newest segments, from that of the checkpoint at the latest. */
static int list_copy(struct fleet *f, const char *id, const uint64_t shares[LOG_KINDS],
                     struct buf *names, struct err *e)
{
    const char *dir = log_copy_dir(&f->a, COPIES_DIR, id);
    struct json *record = NULL;
    int r = log_read_record(f, COPIES_DIR, id, &record, e);

    if (r < 0 || !json_get(record, "request"))
        return r == ERR_MALFORMED ? 0 : r;
    const struct log_extent extent = log_record_extent(record);
    r = add_name(names, text_fmt(&f->a, "%s/record.json", dir), e);
    for (enum copy_kind k = 0; r == 0 && k < LOG_KINDS; k++) {
        struct log_copy c;
        r = log_copy_list(&f->a, dir, k, &c, e);
        uint64_t left = c.bytes;
        for (size_t i = 0; r == 0 && i < c.n; left -= c.segments[i++].bytes) {
            const bool is_needed = i + 1 == c.n || c.segments[i + 1].start >= extent.end[k];
            if (is_needed || left <= shares[k])
                r = add_name(names, c.segments[i].path, e);
        }
    }
    return r;
}

/* Creates the file, and checks its disk. The logs shrink to less than half, so room for their bytes
 * is room for the file and for its copy in the archive. */
static int check_room(const char *path, uint64_t bytes, struct err *e)
{
    cleanup_close int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    struct statvfs fs;

    if (fd < 0 || fstatvfs(fd, &fs) < 0)
        return err_set(e, -errno, "make %s", path);
    if ((uint64_t)fs.f_bavail * fs.f_frsize < bytes)
        return err_say(e, -ENOSPC, "they need %" PRIu64 " MB of free space", bytes / 1000000);
    return 0;
}

int log_backup_save(struct fleet *f, const char *path, uint64_t spare, struct err *e)
{
    const char *const argv[] = {"tar", "-czf", path, "-C", (COPIES_DIR), "--verbatim-files-from",
                                "-T-", NULL};
    cleanup_shared_lock int copier = fleet_lock_shared("log-copier", LOCK_WAIT_MS, e);
    cleanup_shared_lock int ledger =
        copier < 0 ? copier : fleet_lock_shared("ledger", LOCK_WAIT_MS, e);
    cleanup_buf struct buf names = {.max = LEDGER_MAX};
    uint64_t shares[LOG_KINDS] = {0};
    struct json *ids = NULL;
    int r = ledger < 0 ? ledger : log_list_dir(&f->a, COPIES_DIR "/machines", &ids, e);

    r = r ?: add_name(&names, LEDGER_FILE, e);
    r = r ?: add_name(&names, COPIES_DIR "/keys", e) ?: add_name(&names, COPIES_DIR "/policies", e);
    for (enum copy_kind k = 0; r == 0 && k < LOG_KINDS; k++)
        r = find_share(f, ids, k, &shares[k], &spare, e);
    json_each (id, ids)
        r = r ?: list_copy(f, text_copy(&f->a, id->text), shares, &names, e);
    return r ?: check_room(path, spare, e) ?: run_tar(argv, buf_slice(&names), e);
}

/* Notes in a copy's record that the backup has left out its oldest segments. The next checkpoint or
 * the ledger then has the new beginning signed, as after pruning. */
static int note_starts(struct fleet *f, const char *copies, const char *id, struct err *e)
{
    const char *dir = log_copy_dir(&f->a, copies, id);
    struct json *record = NULL;
    int r = log_read_record(f, copies, id, &record, e);

    if (r != 0)
        return r;
    struct log_extent extent = log_record_extent(record);
    for (enum copy_kind k = 0; r == 0 && k < LOG_KINDS; k++) {
        struct log_copy c;
        r = log_copy_list(&f->a, dir, k, &c, e);
        if (r == 0 && c.n)
            extent.start[k] = MAX(extent.start[k], c.segments[0].start);
    }
    log_record_set_starts(&f->a, record, &extent);
    return r ?: log_write_record(f, copies, id, record, e);
}

/* Whether the machine's own ledger has all of that in the directory. One that cannot be read has
 * not. */
static bool has_ledger_of(struct fleet *f, const char *dir)
{
    cleanup_ledger struct ledger own, saved;

    ledger_init(&own, &f->a);
    ledger_init(&saved, &f->a);
    return ledger_load(&own, COPIES_DIR, NULL) == 0 && ledger_load(&saved, dir, NULL) == 0 &&
           own.n && slice_starts(buf_slice(&own.text), buf_slice(&saved.text));
}

int log_backup_restore(struct fleet *f, const char *path, const char *scratch, struct err *e)
{
    const char *const argv[] = {"tar", "-xzmf", path, "-C", scratch, NULL};
    struct json *ids = NULL;
    int r = fleet_make_dir(scratch, 0700, e) ?: run_tar(argv, SLICE_EMPTY, e);

    if (r == 0 && has_ledger_of(f, scratch))
        return 0;
    r = r ?: log_list_dir(&f->a, text_fmt(&f->a, "%s/machines", scratch), &ids, e);
    json_each (id, ids)
        r = r ?: note_starts(f, scratch, text_copy(&f->a, id->text), e);
    r = r ?: log_set_copies_aside(f, e);
    if (r < 0)
        return r;
    cleanup_close int fd = open(scratch, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || syncfs(fd) < 0 || rename(scratch, COPIES_DIR) < 0)
        return err_set(e, -errno, "make " COPIES_DIR);
    r = file_sync_parent(AT_FDCWD, COPIES_DIR);
    return r < 0 ? err_set(e, r, "make " COPIES_DIR) : 0;
}
