#include "fleet/trust/log_copy.h"

#include <dirent.h>
#include <sys/statvfs.h>

#include "base/clock.h"
#include "base/file.h"

/* The limit on the log's tail from its last entry on. rkt continues no log with a longer tail. */
#define TAIL_MAX ((size_t)2 * RUNLOG_LINE_MAX)
/* The limit on the verifier's notes. In the worst case, each byte of a part is a line that gets a
 * note. */
#define NOTES_MAX (128 * LOG_PART_BYTES)

int log_list_dir(struct arena *a, const char *dir, struct json **ret, struct err *e)
{
    struct dirent **found = NULL;
    const int n = scandir(dir, &found, NULL, alphasort);

    if (n < 0 && errno != ENOENT)
        return err_set(e, -errno, "list %s", dir);
    *ret = json_arr(a);
    for (int i = 0; i < n; i++) {
        if (found[i]->d_name[0] != '.')
            json_add(*ret, json_fmt(a, "%s", found[i]->d_name));
        free(found[i]);
    }
    free(found);
    return 0;
}

int log_read_object(struct fleet *f, const char *path, struct json **ret, struct err *e)
{
    const char *text = NULL;
    const int r = fleet_read_file(f, path, &text, e);

    if (r < 0 && r != -ENOENT)
        return r;
    if (json_parse_object(&f->a, slice_str(r < 0 ? "{}" : text), ret, e) < 0)
        return err_wrap(e, ERR_MALFORMED, "%s", path);
    return 0;
}

int log_write_text(struct fleet *f, const char *path, struct slice text, struct err *e)
{
    return fleet_write_file(f, path, text_copy(&f->a, text), 0600, NULL, e);
}

int log_check_disk(const char *dir, struct err *e)
{
    struct statvfs fs;

    if (statvfs(dir, &fs) < 0)
        return err_set(e, -errno, "look at %s", dir);
    if (fs.f_bavail * fs.f_frsize < 2 * SPACE_MIN)
        return err_say(e, -ENOSPC, "the disk of " COPIES_DIR " has less than %" PRIu64 " MB free",
                       2 * SPACE_MIN / 1000000);
    return 0;
}

int log_set_copies_aside(struct fleet *f, struct err *e)
{
    if (rename(COPIES_DIR, text_fmt(&f->a, COPIES_DIR ".%" PRId64, fleet_now_s())) < 0 &&
        errno != ENOENT)
        return err_set(e, -errno, "rename " COPIES_DIR);
    return 0;
}

int log_lock_copy(struct arena *a, const char *id, unsigned wait_ms, struct err *e)
{
    return fleet_lock_shared(text_fmt(a, "log-%s", id), wait_ms, e);
}

const char *log_copy_dir(struct arena *a, const char *copies, const char *id)
{
    return text_fmt(a, "%s/machines/%s", copies, id);
}

const char *log_policy_key_path(struct arena *a, const char *keys, const char *name)
{
    return text_fmt(a, "%s/policy%.13s.pub", keys, strchr(name, '.'));
}

int log_read_record(struct fleet *f, const char *copies, const char *id, struct json **ret,
                    struct err *e)
{
    return log_read_object(f, text_fmt(&f->a, "%s/record.json", log_copy_dir(&f->a, copies, id)),
                           ret, e);
}

int log_write_record(struct fleet *f, const char *copies, const char *id, const struct json *record,
                     struct err *e)
{
    const char *dir = log_copy_dir(&f->a, copies, id);

    return fleet_make_dir(dir, 0700, e)
               ?: log_write_text(f, text_fmt(&f->a, "%s/record.json", dir),
                                 json_text(&f->a, record), e);
}

struct log_extent log_record_extent(const struct json *record)
{
    const struct json *checkpoint = json_get(record, "checkpoint");
    struct log_extent extent = {.end = {(uint64_t)json_get_i64(checkpoint, "size", 0),
                                        (uint64_t)json_get_i64(checkpoint, "vault_seq", 0)}};

    for (enum copy_kind k = 0; k < LOG_KINDS; k++)
        extent.start[k] = (uint64_t)json_get_i64(json_get(record, "starts"), log_kind_names[k], 0);
    return extent;
}

void log_record_set_starts(struct arena *a, struct json *record, const struct log_extent *extent)
{
    for (enum copy_kind k = 0; k < LOG_KINDS; k++)
        json_set_cstr(roster_part(a, record, "starts"), log_kind_names[k],
                      json_i64(a, (int64_t)extent->start[k]));
}

static struct log_segment segment_at(const struct log_copy *c, uint64_t start)
{
    return (struct log_segment){
        text_fmt(c->a, "%s/%s-%020" PRIu64 ".jsonl", c->dir, log_kind_names[c->kind], start),
        start};
}

int log_copy_list(struct arena *a, const char *dir, enum copy_kind kind, struct log_copy *ret,
                  struct err *e)
{
    struct json *names = NULL;
    const int r = log_list_dir(a, dir, &names, e);

    *ret = (struct log_copy){a, dir, kind, .next = kind == LOG_OF_VAULT};
    if (!names)
        return r;
    ret->segments = arena_alloc(a, (names->n + 1) * sizeof *ret->segments);
    assert(ret->segments);
    json_each (name, names) {
        const char *text = text_copy(a, name->text);
        struct log_segment s =
            segment_at(ret, strtoull(text + strcspn(text, "0123456789"), NULL, 10));
        struct stat st;

        if (strcmp(strrchr(s.path, '/') + 1, text) != 0)
            continue;
        if (stat(s.path, &st) < 0)
            return err_set(e, -errno, "look at %s", s.path);
        ret->bytes += s.bytes = (uint64_t)st.st_size;
        ret->segments[ret->n++] = s;
    }
    return 0;
}

/* Returns where the last line begins in a text that is not empty. */
static size_t last_line_at(struct slice text)
{
    const uint8_t *newline = memrchr(text.p, '\n', text.n - 1);

    return newline ? (size_t)(newline + 1 - text.p) : 0;
}

/* Returns the time of an entry of rkt's in seconds, or -1 if the line is none. */
static int64_t entry_time_s(struct slice line)
{
    struct runlog_entry entry;
    struct arena a;

    arena_init(&a, RUNLOG_ARENA_MAX);
    const int r = runlog_entry_parse(&a, line, &entry);
    arena_deinit(&a);
    return r < 0 ? -1 : (int64_t)(entry.time_ns / NS_PER_S);
}

/* Returns the text from its last entry on, or the whole text if it has no entry. */
static struct slice tail_of(struct slice text)
{
    size_t at = text.n;

    for (bool found = false; at && !found;) {
        const struct slice before = slice_of(text.p, at);

        at = last_line_at(before);
        found = entry_time_s(slice_skip(before, at)) >= 0;
    }
    return slice_skip(text, at);
}

/* Reads a segment, without a last line that a crash has torn. A segment always begins with a whole
 * line. */
static int read_segment(const char *path, struct buf *out, struct err *e)
{
    const int r = file_read(AT_FDCWD, path, out);

    if (r < 0)
        return err_set(e, r, "read %s", path);
    if (out->n && out->p[out->n - 1] != '\n')
        out->n = last_line_at(buf_slice(out));
    return out->n ? 0 : err_say(e, ERR_DATA_DAMAGED, "%s is damaged", path);
}

/* Sets the copy's next position from the text, which is the end of the current segment. */
static int take_end(struct log_copy *c, struct slice text, struct err *e)
{
    if (c->kind == LOG_OF_VAULT) {
        const int r = chain_line_head(slice_trim(text, "\n"), &c->head);
        c->next = c->head.seq + 1;
        return r < 0 ? err_say(e, ERR_DATA_DAMAGED, "%s is damaged", c->current.path) : 0;
    }
    text = tail_of(text);
    if (text.n > TAIL_MAX)
        return err_say(e, ERR_NOT_TRUSTED, "%s has no entry near its end", c->current.path);
    c->tail = slice_of(arena_dup(c->a, text.p, text.n), text.n);
    c->next = c->current.start + c->current.bytes;
    return 0;
}

int log_copy_resume(struct log_copy *c, struct err *e)
{
    cleanup_buf struct buf text = {.max = LOG_SEGMENT_MAX};

    if (!c->n)
        return 0;
    c->current = c->segments[c->n - 1];
    const int r = read_segment(c->current.path, &text, e);
    c->current.bytes = text.n;
    return r ?: take_end(c, buf_slice(&text), e);
}

/* A log is copied on after a cleared TPM or a gap in its counter. The audit reports both. */
static void pass_break(void *ctx, const struct runlog_break *found)
{
}

/* Verifies new lines of rkt's log. The text must begin with the copy's tail. */
static int verify_rkt(const struct log_copy *c, struct slice text, struct runlog_expected expected,
                      struct err *e)
{
    cleanup_buf struct buf notes = {.max = NOTES_MAX};
    struct runlog_verdict verdict;

    expected.lacks_beginning = c->next > c->tail.n;
    expected.on_break = pass_break;
    return runlog_verify(text, &expected, &verdict, &notes, e);
}

static int verify_vault(const struct log_copy *c, struct buf *lines, struct err *e)
{
    struct chain_report report = {.chained = 1, .head = c->head};
    FILE *stream = fmemopen(lines->p, lines->n, "r");
    char text[sizeof e->msg];

    if (!stream)
        return err_set(e, -errno, "verify vault's log");
    const int r = audit_chain_verify(stream, SLICE_EMPTY, &report, e);
    (void)fclose(stream);
    for (size_t i = 0; i < report.nfaults; i++)
        if (report.faults[i].kind != CHAIN_MISSING || i + 1 == CHAIN_FAULTS_KEPT)
            return err_say(e, ERR_NOT_TRUSTED, "%s",
                           chain_fault_text(&report.faults[i], text, sizeof text));
    return MIN(r, 0);
}

static int write_lines(const struct log_segment *s, struct slice lines)
{
    if (!s->bytes)
        return file_write(AT_FDCWD, s->path, lines, 0600);
    cleanup_close int fd = open(s->path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fd < 0 || ftruncate(fd, (off_t)s->bytes) < 0)
        return -errno;
    return file_write_fd(fd, lines) ?: fdatasync(fd) < 0 ? -errno : 0;
}

int log_copy_append(struct log_copy *c, struct slice lines, EVP_PKEY *key, struct err *e)
{
    cleanup_buf struct buf text = {.max = LOG_SEGMENT_MAX};
    const struct slice first = runlog_take_line(&(struct slice){lines.p, lines.n});
    const struct runlog_expected expected = {key, .lacks_end = true};
    struct chain_head head;

    assert(lines.p[lines.n - 1] == '\n');
    if (buf_append_slice(&text, c->tail) < 0 || buf_append_slice(&text, lines) < 0)
        return err_say(e, -EFBIG, "a line is too long");
    int r = c->kind == LOG_OF_RKT ? verify_rkt(c, buf_slice(&text), expected, e)
                                  : verify_vault(c, &text, e);
    if (r < 0)
        return r;
    /* Each segment begins with an entry, so that verifying can begin there. */
    const bool chained =
        c->kind == LOG_OF_VAULT && chain_line_head(slice_trim(first, "\n"), &head) == 0;
    const bool is_full = c->current.bytes >= LOG_PART_BYTES;
    const bool begins_with_entry = chained || entry_time_s(first) >= 0;
    if (!c->current.path || (is_full && begins_with_entry))
        c->current = segment_at(c, chained ? head.seq : c->next);
    if (c->current.bytes + lines.n > LOG_SEGMENT_MAX)
        return err_say(e, ERR_NOT_TRUSTED, "too many lines are no entries");
    r = write_lines(&c->current, lines);
    if (r < 0)
        return err_set(e, r, "write %s", c->current.path);
    c->current.bytes += lines.n;
    c->bytes += lines.n;
    return take_end(c, buf_slice(&text), e);
}

int log_copy_check_end(const struct log_copy *c, struct runlog_expected expected, struct err *e)
{
    const struct runlog_checkpoint *end = expected.checkpoint;

    if (c->kind == LOG_OF_RKT && c->next == end->size)
        return verify_rkt(c, c->tail, expected, e);
    if (c->kind == LOG_OF_VAULT && memcmp(&c->head, &end->vault, sizeof c->head) == 0)
        return 0;
    return err_say(e, ERR_NOT_TRUSTED, "it was cut off or replaced");
}

int log_copy_choose_start(const struct log_copy *c, uint64_t bytes, int64_t now_s, uint64_t *start,
                          struct err *e)
{
    uint64_t left = c->bytes;

    if (c->kind == LOG_OF_VAULT && c->n && !*start)
        *start = c->segments[0].start;
    for (size_t i = 0; left > bytes && i + 1 < c->n; left -= c->segments[i++].bytes) {
        cleanup_buf struct buf text = {.max = LOG_SEGMENT_MAX};
        const int r = c->kind == LOG_OF_RKT ? read_segment(c->segments[i].path, &text, e) : 0;

        if (r < 0)
            return r;
        /* Every entry of a segment must be old before it is pruned, so a machine that lies about
         * the time cannot age the entries that it wrote before. */
        for (struct slice rest = buf_slice(&text); rest.n;)
            if (entry_time_s(runlog_take_line(&rest)) > now_s - INT64_C(86400) * LOG_KEPT_DAYS)
                return 0;
        *start = MAX(*start, c->segments[i + 1].start);
    }
    return 0;
}

int log_copy_prune(struct log_copy *c, uint64_t start, struct err *e)
{
    int r = 0;

    for (; r == 0 && c->n > 1 && c->segments[1].start <= start; c->segments++, c->n--) {
        r = fleet_remove_file(c->segments->path, e);
        c->bytes -= c->segments->bytes;
    }
    return r;
}

struct json *log_checkpoint_json(struct arena *a, const struct runlog_checkpoint *checkpoint)
{
    struct json *obj =
        text_object(a, "line", text_copy(a, checkpoint->line), "vault_hash",
                    text_hex(a, slice_of(checkpoint->vault.hash, SHA256_BYTES)), NULL);

    json_set_cstr(obj, "vault_seq", json_i64(a, (int64_t)checkpoint->vault.seq));
    json_set_cstr(obj, "size", json_i64(a, (int64_t)checkpoint->size));
    return obj;
}

struct runlog_checkpoint log_checkpoint_read(struct arena *a, const struct json *obj)
{
    const struct slice hash = text_member_bytes(a, obj, "vault_hash");
    struct runlog_checkpoint checkpoint = {json_get_str(obj, "line"),
                                           (uint64_t)json_get_i64(obj, "size", 0),
                                           {(uint64_t)json_get_i64(obj, "vault_seq", 0)}};

    if (hash.n == SHA256_BYTES)
        memcpy(checkpoint.vault.hash, hash.p, hash.n);
    return checkpoint;
}

const char *log_request_nonce(struct arena *a, const struct json *request)
{
    return text_sha256(a, text_copy(a, json_text(a, request)));
}
