/*
 * snapshot save: into FILE.part, which becomes FILE once everything is on the disk and its checksum
 * was found right. What stands under either name is replaced only when it is a snapshot itself,
 * and FILE never by an increment. A pipe or device gets the snapshot once it has been verified.
 */
#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/out_file.h"
#include "cli/text_table.h"
#include "etcdctl/ctl.h"
#include "increment.pb-c.h"
#include "wire/etcd_file.h"

#define SUM_BYTES 32u /* SHA-256 of all before it, the end of every snapshot */

/* One large sync at the end would hold up the log of a member on the same disk. */
#define WRITE_BACK_BYTES (512u << 10)

#define PROGRESS_NS        NS_PER_S /* until the first line of progress, and between two */
#define REVISION_CHARS_MAX 64u
#define EXPORT_CHARS_MAX   (4u * PATH_MAX) /* its line names three files */

enum { FORMAT_NATIVE, FORMAT_BBOLT };
static const char *const formats[] = {"native", "bbolt", NULL};

struct save_flags {
    struct ctl_flags g;
    char *since;
    int format;
    bool without_leader;
};
static const struct opt save_rows[] = {
    OPT_STR("since", struct save_flags, since, .arg = "FILE|REVISION",
            .help = "save only what changed since an earlier backup, or since its revision"),
    OPT_ENUM("format", struct save_flags, format, .def = "native", .choices = formats,
             .help = "the member's own, or the one that upstream's tools restore"),
    OPT_BOOL("without-leader", struct save_flags, without_leader,
             .help = "also from a member that has no leader, and whose data may be old"),
    OPT_END};

/* What has come: the last SUM_BYTES are held back until more comes, for they may be the sum. */
struct received {
    int64_t since; /* of an increment; 0: a whole snapshot */
    bool wants_bbolt, is_bbolt, to_stdout;
    int fd;
    uint64_t bytes, remaining;
    bool shows_progress;
    uint64_t shown_ns;
    EVP_MD_CTX *sum;
    uint8_t tail[SUM_BYTES];
    size_t tail_n;
    char version[64]; /* of the server that sends, "" if it does not say */
};

static void add_to_sum(struct received *in, struct slice s)
{
    size_t over = in->tail_n + s.n > SUM_BYTES ? in->tail_n + s.n - SUM_BYTES : 0;
    size_t from_tail = MIN(over, in->tail_n), from_s = over - from_tail;

    EVP_DigestUpdate(in->sum, in->tail, from_tail);
    EVP_DigestUpdate(in->sum, s.p, from_s);
    memmove(in->tail, in->tail + from_tail, in->tail_n - from_tail);
    in->tail_n -= from_tail;
    s = slice_skip(s, from_s);
    if (s.n)
        memcpy(in->tail + in->tail_n, s.p, s.n);
    in->tail_n += s.n;
}

static int receive_part(struct received *in, const Etcdserverpb__SnapshotResponse *part,
                        struct err *e)
{
    struct slice blob = slice_of(part->blob.data, part->blob.len);
    int r = file_write_fd(in->fd, blob);

    if (r == 0 && in->bytes % WRITE_BACK_BYTES + blob.n >= WRITE_BACK_BYTES) {
        r = file_write_back(in->fd);
        /* A large file would otherwise evict that member's pages from the cache. */
        (void)posix_fadvise(in->fd, 0, 0, POSIX_FADV_DONTNEED);
    }
    in->remaining = part->remaining_bytes;
    in->bytes += blob.n;
    if (*part->version)
        snprintf(in->version, sizeof in->version, "%s", part->version);
    add_to_sum(in, blob);
    return r < 0 ? err_set(e, r, "write the snapshot") : 0;
}

static int check_whole(struct received *in, struct err *e)
{
    uint8_t sum[EVP_MAX_MD_SIZE];
    enum etcd_file kind;
    uint64_t size;

    if (in->remaining)
        return err_set(e, ERR_MALFORMED, "the snapshot ended %" PRIu64 " bytes early",
                       in->remaining);
    int r = etcd_file_look(in->fd, &kind, &size);
    if (r < 0)
        return err_set(e, r, "read the snapshot back");
    if (!etcd_file_is_snapshot(kind, size))
        return err_set(e, ERR_MALFORMED,
                       "sha256 checksum not found [bytes: %" PRIu64
                       "]: what the server sent is no whole snapshot; nothing was saved",
                       in->bytes);
    in->is_bbolt = kind == ETCD_FILE_BBOLT;
    EVP_DigestFinal_ex(in->sum, sum, NULL);
    if (memcmp(sum, in->tail, SUM_BYTES) != 0)
        return err_set(e, ERR_DATA_DAMAGED,
                       "the snapshot was changed on its way: its sha256 checksum does not match; "
                       "nothing was saved, try again");
    return 0;
}

/* Rewrites one line of a terminal. A job's log gets none, as with upstream. */
static void show_progress(struct received *in)
{
    char done[TEXT_BYTES_MAX], all[TEXT_BYTES_MAX];
    uint64_t now = clock_mono_ns(&clock_system);

    if (!in->shows_progress || now - in->shown_ns < PROGRESS_NS)
        return;
    in->shown_ns = now;
    if (!in->bytes) {
        fputs("\r\033[Kthe member is preparing the snapshot", stderr);
        return;
    }
    fprintf(stderr, "\r\033[K%s of %s received", text_bytes(in->bytes, done),
            text_bytes(in->bytes + in->remaining, all));
}

/* Takes the stream to its end. */
static int receive(struct client_stream *s, struct received *in, struct err *e)
{
    int r = 0;

    in->shows_progress = isatty(STDERR_FILENO);
    in->shown_ns = clock_mono_ns(&clock_system);
    while (r == 0) {
        cleanup_response ProtobufCMessage *m = NULL;
        r = client_stream_recv(s, PROGRESS_NS, -1, &m, e);
        if (r == 0)
            r = receive_part(in, (const void *)m, e);
        else if (r == ERR_DEADLINE && !client_stream_status(s))
            r = 0; /* nothing has come yet, and the stream is still good */
        show_progress(in);
    }
    if (in->shows_progress)
        fputs("\r\033[K", stderr);
    return r == 1 ? check_whole(in, e) : r;
}

static void explain_no_increment(int status, int64_t since, struct err *e)
{
    if (status == GRPC_UNIMPLEMENTED)
        err_say(e, e->code,
                "this member makes no increments: it is upstream's etcd or an older stead; leave "
                "out --since");
    if (status == GRPC_OUT_OF_RANGE)
        err_say(e, e->code,
                "this member has not reached revision %" PRId64
                ": it is behind, of another cluster, or was restored; take a whole snapshot",
                since);
}

static int fetch(struct client *c, struct received *in, struct err *e)
{
    Steadpb__SnapshotRequest request = STEADPB__SNAPSHOT_REQUEST__INIT;
    Steadpb__IncrementRequest increment = STEADPB__INCREMENT_REQUEST__INIT;
    const char *path =
        in->since ? "/steadpb.Backup/Increment" : "/etcdserverpb.Maintenance/Snapshot";
    struct client_stream *s = NULL;
    int r = client_stream_open(c, path, &etcdserverpb__snapshot_response__descriptor, &s, e);

    request.native = !in->wants_bbolt;
    increment.since = in->since;
    if (r == 0)
        r = client_stream_send(s, in->since ? &increment.base : &request.base, e);
    if (r == 0)
        r = client_stream_half_close(s, e);
    if (r == 0)
        r = receive(s, in, e);
    if (r < 0 && s && in->since)
        explain_no_increment(client_stream_status(s), in->since, e);
    client_stream_close(s);
    return r;
}

/* part: it need not be whole. */
static int may_replace(const char *path, bool part, struct err *e)
{
    cleanup_close int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    enum etcd_file kind = ETCD_FILE_OTHER;
    struct stat st;
    uint64_t size = 1;

    if (fd < 0)
        return errno == ENOENT ? 0 : err_set(e, -errno, "could not open %s", path);
    if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode))
        (void)etcd_file_look(fd, &kind, &size);
    bool is_begun = kind == ETCD_FILE_NOTHING || kind == ETCD_FILE_LMDB || kind == ETCD_FILE_BBOLT;
    if (size == 0 || (part && is_begun) || etcd_file_is_snapshot(kind, size))
        return 0;
    return err_set(e, ERR_USAGE,
                   "%s is there and is no snapshot, so it was not replaced; give another name, or "
                   "move it aside first",
                   path);
}

/* Saves upstream's format at path. The part has ours, which is all that a member of 0.2 sends. */
static int convert(const char *part, const char *path, struct err *e)
{
    cleanup_free char *made = xasprintf("%s.bbolt", part);
    cleanup_buf struct buf said = {.max = EXPORT_CHARS_MAX};
    int r = may_replace(made, true, e);

    if (r < 0)
        return r;
    unlink(made);
    if (ctl_ask_etcdutl((const char *const[]){"etcdutl", "export", "--", part, made, NULL}, &said))
        return err_say(e, ERR_FORMAT, "the snapshot could not be converted; nothing was saved");
    r = rename(made, path) < 0 ? err_set(e, -errno, "could not rename %s to %s", made, path) : 0;
    if (r < 0)
        unlink(made);
    return r;
}

/* Only the holder of a part's lock may rename or remove it. A file system without locks does not
 * prevent a backup. Returns a descriptor, -EEXIST if another save has the name, or a negated errno.
 */
static int lock_part(const char *part, int flags)
{
    cleanup_close int fd = open(part, O_RDWR | O_NOFOLLOW | O_CLOEXEC | flags, 0600);
    struct stat opened, named;

    if (fd < 0 || fstat(fd, &opened) < 0)
        return -errno;
    if (file_lock(fd, 0) == -EWOULDBLOCK || lstat(part, &named) < 0 ||
        named.st_ino != opened.st_ino)
        return -EEXIST;
    return take_fd(&fd);
}

/* Replaces what a killed save has left. Returns the same as lock_part. */
static int create_part(const char *part)
{
    cleanup_close int old = lock_part(part, 0);

    if (old != -EEXIST && old != -ENOENT && unlink(part) < 0)
        return -errno;
    return lock_part(part, O_CREAT | O_EXCL);
}

static int save_file(struct client *c, const char *path, struct received *in, struct err *e)
{
    cleanup_free char *part = xasprintf("%s.part", path);
    struct stat st;

    if (in->since && stat(path, &st) == 0 && st.st_size > 0)
        return err_set(e, ERR_USAGE,
                       "%s is there, and an increment replaces no file: other backups may need it; "
                       "give another name",
                       path);
    int r = may_replace(path, false, e);
    if (r == 0)
        r = may_replace(part, true, e);
    if (r < 0)
        return r;
    cleanup_close int fd = create_part(part);
    if (fd == -EEXIST)
        return err_say(e, ERR_IN_USE,
                       "another snapshot is being saved to %s; wait for it, or give another name",
                       path);
    if (fd < 0)
        return err_set(e, fd, "could not open %s", part);
    in->fd = fd;
    r = fetch(c, in, e);
    if (r == 0 && fsync(fd) < 0)
        r = err_set(e, -errno, "sync %s", part);
    const bool converts = in->wants_bbolt && !in->is_bbolt;
    if (r == 0 && converts)
        r = convert(part, path, e);
    else if (r == 0 && rename(part, path) < 0)
        r = err_set(e, -errno, "could not rename %s to %s", part, path);
    if (r < 0 || converts)
        unlink(part);
    if (r < 0)
        return r;
    r = file_sync_parent(AT_FDCWD, path);
    return r < 0 ? err_set(e, r, "sync the directory of %s", path) : 0;
}

static int save_stream(struct client *c, const char *path, struct received *in, struct err *e)
{
    cleanup_out_file struct out_file out = {0};
    int r = out_file_open(&out, path, 0600, OUT_FILE_KEEP | OUT_FILE_SEEKABLE, e);

    in->fd = out.fd;
    in->to_stdout = out.is_stdout;
    r = r ?: fetch(c, in, e);
    if (r == 0 && in->wants_bbolt && !in->is_bbolt)
        return err_say(e, ERR_FORMAT,
                       "this member's snapshot has to be converted; save it to a file");
    return r ?: out_file_finish(&out, e);
}

/* As in upstream, a link to a file is replaced, because its target may be an older backup. */
static int save(struct client *c, const char *path, struct received *in, struct err *e)
{
    cleanup_free char *target = NULL;
    const bool is_stream = out_file_resolve(path, &target, &(struct err){0}) > 0;

    return is_stream ? save_stream(c, path, in, e) : save_file(c, path, in, e);
}

/* Digits are a revision, all else is a file. An exit code. */
static int find_since(char *given, int64_t *ret)
{
    cleanup_buf struct buf said = {.max = REVISION_CHARS_MAX};
    bool is_file = given[strspn(given, "0123456789")] != 0;
    const char *const words[] = {"etcdutl", "snapshot", "last-revision", "--", given, NULL};
    int code = is_file ? ctl_ask_etcdutl(words, &said) : CTL_OK;

    if (code != CTL_OK)
        return code;
    const char *digits = is_file ? buf_cstr(&said) : given;
    errno = 0;
    *ret = digits ? strtoll(digits, NULL, 10) : 0;
    if (errno || *ret < 1)
        return ctl_error(CTL_BAD_ARGS,
                         "--since expects an earlier backup or a revision from 1 on, not '%s'",
                         given);
    return CTL_OK;
}

static int run_save(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    const struct save_flags *own = (const void *)flags;
    char *since = own->since;
    struct received in = {.fd = -1, .wants_bbolt = own->format == FORMAT_BBOLT};
    struct err e = {0};
    int code;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "snapshot save expects one argument");
    if (!flags->endpoints_of_file && flags->endpoints && flags->endpoints[0] && flags->endpoints[1])
        return ctl_error(CTL_BAD_ARGS,
                         "snapshot must be requested to one selected node, not multiple");
    if (since && in.wants_bbolt)
        return ctl_error(
            CTL_BAD_ARGS,
            "upstream's format has no increments: leave out --since or --format=bbolt");
    if (since && (code = find_since(since, &in.since)) != CTL_OK)
        return code;
    const char *const first[] = {flags->endpoints ? *flags->endpoints : NULL, NULL};
    struct client_conf conf = ctl_client_conf(flags, first);
    conf.require_leader = !own->without_leader;
    if (client_new(&conf, &ctl->client, &e) < 0)
        return ctl_error(CTL_BAD_ARGS, "%s", e.msg);
    in.sum = EVP_MD_CTX_new();
    EVP_DigestInit_ex(in.sum, EVP_sha256(), NULL);
    int r = save(ctl->client, argv[0], &in, &e);
    EVP_MD_CTX_free(in.sum);
    if (r < 0)
        return ctl_error(CTL_INTERRUPTED, "%s", e.msg);
    if (strcmp(argv[0], "-") == 0)
        fputs("Warning: the snapshot is in a file named '-'; for a pipe, save to /dev/stdout\n",
              stderr);
    FILE *messages = in.to_stdout ? stderr : stdout;
    if (since)
        fprintf(messages, "Changes since revision %" PRId64 " saved at %s\n", in.since, argv[0]);
    else
        fprintf(messages, "Snapshot saved at %s\n", argv[0]);
    if (*in.version)
        fprintf(messages, "Server version %s\n", in.version);
    return CTL_OK;
}

const struct command commands_snapshot[] = {
    {"snapshot save", "<filename>", "Stores an etcd node backend snapshot to a given file",
     "$ etcdctl snapshot save backup.db\n$ etcdctl snapshot save monday.inc --since backup.db\n",
     save_rows, sizeof(struct save_flags), run_save},
    {.name = NULL}};
