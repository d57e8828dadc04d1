/*
 * The operations that change files. Each resolves its paths with walk.h, and none follows a
 * symbolic link at the end of a path that it changes. A new file or link is completed under the
 * request's temporary name, and then renamed.
 */
#include <sys/xattr.h>

#include "base/file.h"
#include "runner/command.h"
#include "runner/message.h"
#include "runner/op.h"
#include "runner/walk.h"

/* Linux's limit on the value of an extended attribute, and on the list of their names. */
#define XATTR_MAX 65536
#define COPY_SIZE (1 << 20) /* A copy is written back to the disk after each part of this size. */

/* The large file that is being put together. Where the file system allows it, the file has no name
 * until it is complete, so that a runner which is killed leaves nothing. */
static struct {
    int fd;
    char *temporary;   /* the name that the file has or will get, or NULL if no file is staged */
    struct walk entry; /* where that name is */
    bool is_named;
    int64_t size;
} staged = {.entry.dir = -1};

/* A number that is too large for an ID would wrap around to another, such as root's. */
static bool is_id_out_of_range(const struct op_call *c, const char *member)
{
    const struct json *value = json_get(c->request, member);
    const int64_t id = json_get_i64(c->request, member, INT64_MAX);

    return value && value->kind == JSON_NUM && (id < -1 || id >= UINT32_MAX);
}

static bool is_owner_out_of_range(const struct op_call *c)
{
    return is_id_out_of_range(c, "uid") || is_id_out_of_range(c, "gid");
}

static int set_owner(const struct op_call *c, int fd)
{
    const uid_t uid = (uid_t)json_get_i64(c->request, "uid", -1);
    const gid_t gid = (gid_t)json_get_i64(c->request, "gid", -1);

    if (is_owner_out_of_range(c))
        return -EINVAL;
    /* chown is skipped, since even a call that changes nothing would remove the file's
     * capabilities. */
    if (uid == (uid_t)-1 && gid == (gid_t)-1)
        return 0;
    return fchownat(fd, "", uid, gid, AT_EMPTY_PATH) < 0 ? -errno : 0;
}

/* The owner comes first, because a change of it clears the set-user-ID bit. */
static int set_attributes(const struct op_call *c, int fd)
{
    const int64_t mode = json_get_i64(c->request, "mode", -1);

    return set_owner(c, fd) ?: mode >= 0 && fchmod(fd, mode & 07777) < 0 ? -errno : 0;
}

/* A link's owner decides whether root follows it. So a user's link gets another owner only if the
 * request has its text, and not because the user has just put it in the place of something else. */
static int check_link_handover(const struct op_call *c, int fd)
{
    char text[PATH_MAX];
    struct stat st;

    if (fstat(fd, &st) < 0)
        return -errno;
    const bool keeps_owner = json_get_i64(c->request, "uid", st.st_uid) == st.st_uid;
    if (!S_ISLNK(st.st_mode) || st.st_uid == 0 || keeps_owner)
        return 0;
    const ssize_t n = readlinkat(fd, "", text, sizeof text);
    if (n < 0)
        return -errno;
    return slice_eq(slice_of(text, (size_t)n), json_get_str(c->request, "link")) ? 0 : -ESTALE;
}

static int set_attributes_at(const struct op_call *c, const struct walk *w)
{
    const int64_t mode = json_get_i64(c->request, "mode", -1);
    cleanup_close int fd = openat(w->dir, w->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0)
        return -errno;
    const int r = check_link_handover(c, fd) ?: set_owner(c, fd);
    if (r < 0 || mode < 0 || fchmodat(w->dir, w->name, mode & 07777, AT_SYMLINK_NOFOLLOW) == 0)
        return r;
    if (errno != EOPNOTSUPP)
        return -errno;
    /* The C library needs /proc to change a mode without following links. An image may lack that,
     * so the file is opened instead. */
    cleanup_close int opened =
        openat(w->dir, w->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    return opened < 0 ? -errno : set_attributes(c, opened);
}

/* Copies a file's extended attributes, including access control lists and SELinux labels. The other
 * security attributes, such as capabilities, are left out, since they belong to the old content. */
static int copy_xattrs(const char *path, int fd)
{
    static char names[XATTR_MAX], value[XATTR_MAX];
    const ssize_t n = llistxattr(path, names, sizeof names);

    if (n < 0)
        return errno == ENOENT || errno == ENOTSUP ? 0 : -errno;
    for (const char *name = names; name < names + n; name += strlen(name) + 1) {
        if (slice_starts(slice_str(name), SLICE_LIT("security.")) &&
            strcmp(name, "security.selinux") != 0)
            continue;
        const ssize_t size = lgetxattr(path, name, value, sizeof value);
        if (size < 0 || (fsetxattr(fd, name, value, (size_t)size, 0) < 0 && errno != ENOTSUP))
            return -errno;
    }
    return 0;
}

/* The calls for extended attributes take no directory, so it is made the working directory. */
static int copy_xattrs_at(const struct walk *old, int fd)
{
    cleanup_close int previous = open(".", O_PATH | O_CLOEXEC);

    if (previous < 0 || fchdir(old->dir) < 0)
        return -errno;
    const int r = copy_xattrs(old->name, fd);
    if (fchdir(previous) < 0 && chdir("/") < 0)
        abort();
    return r;
}

static int finish_file(struct op_call *c, const struct walk *old, int fd)
{
    return copy_xattrs_at(old, fd) ?: set_attributes(c, fd) ?: fsync(fd) < 0 ? -errno : 0;
}

static void discard(const struct walk *temporary)
{
    (void)unlinkat(temporary->dir, temporary->name, 0);
}

static int make_file(struct op_call *c, const struct walk *old, const struct walk *temporary)
{
    discard(temporary); /* A runner that was killed may have left the temporary file behind. */
    cleanup_close int fd =
        openat(temporary->dir, temporary->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0)
        return -errno;
    return file_write_fd(fd, c->input) ?: finish_file(c, old, fd);
}

/* It also runs at exit, for a client that has gone before the file was complete. */
__attribute__((destructor)) static void staged_discard(void)
{
    if (staged.temporary) {
        if (staged.is_named)
            discard(&staged.entry);
        close(staged.fd);
        free(take_ptr(&staged.temporary));
    }
    walk_deinit(&staged.entry);
}

static int staged_begin(const char *temporary, struct err *e)
{
    struct walk *w = &staged.entry;
    int fd = -1;

    staged_discard();
    const int r = walk_path(temporary, false, w, e);
    if (r < 0)
        return r;
    discard(w);
    /* Only a link in /proc can give a name to a file that has none. */
    if (access("/proc/self/fd", F_OK) == 0)
        fd = openat(w->dir, ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
    staged.is_named = fd < 0;
    if (staged.is_named)
        fd = openat(w->dir, w->name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_set(e, -errno, "write %s", temporary);
    staged.fd = fd;
    staged.temporary = xasprintf("%s", temporary);
    staged.size = 0;
    return 0;
}

/* Whether the staged file is the one that the request names. */
static bool staged_is(const struct op_call *c)
{
    return staged.temporary &&
           slice_eq_str(json_get_str(c->request, "temporary"), staged.temporary);
}

static int staged_append(struct slice part)
{
    staged.size += (int64_t)part.n;
    return file_write_fd(staged.fd, part) ?: file_write_back(staged.fd);
}

/* Returns -EILSEQ if the file does not have the request's checksum. */
static int staged_verify(const struct op_call *c)
{
    char hex[OP_SHA256_HEX_SIZE];
    const int r = lseek(staged.fd, 0, SEEK_SET) < 0 ? -errno : op_sha256_fd(staged.fd, hex);

    if (r < 0)
        return r;
    return slice_eq(slice_of(hex, sizeof hex), json_get_str(c->request, "sha256")) ? 0 : -EILSEQ;
}

static int make_from_staged(struct op_call *c, const struct walk *old, const struct walk *temporary)
{
    if (!staged_is(c)) {
        staged_discard();
        return -EINVAL;
    }
    int r = staged_verify(c);
    if (r == 0 && !staged.is_named) {
        cleanup_free char *link = xasprintf("/proc/self/fd/%d", staged.fd);
        if (linkat(AT_FDCWD, link, temporary->dir, temporary->name, AT_SYMLINK_FOLLOW) < 0)
            r = -errno;
    }
    r = r ?: finish_file(c, old, staged.fd);
    /* The temporary file is kept, because the caller renames or removes it. */
    staged.is_named = false;
    staged_discard();
    return r;
}

static int stage_copy(int from)
{
    cleanup_free uint8_t *part = xcalloc(COPY_SIZE, 1);

    for (;;) {
        const ssize_t n = read(from, part, COPY_SIZE);
        if (n <= 0)
            return n < 0 ? -errno : 0;
        const int r = staged_append(slice_of(part, (size_t)n));
        if (r < 0)
            return r;
    }
}

static int make_link(struct op_call *c, const struct walk *old, const struct walk *temporary)
{
    const char *link = NULL;
    const int r = op_member(c, "link", &link);

    if (r < 0)
        return r;
    discard(temporary);
    if (symlinkat(link, temporary->dir, temporary->name) < 0)
        return -errno;
    return set_attributes_at(c, temporary);
}

static int validate(struct op_call *c)
{
    const char *argv[] = {"/bin/sh", "-c", NULL, NULL};
    struct command_result result = {0};

    if (!json_get(c->request, "validate"))
        return 0;
    const int r = op_member(c, "validate", &argv[2])
                      ?: command_run(c->arena, (struct process_conf){.argv = argv},
                                     RUNNER_TIMEOUT_MS, &result, c->err);
    if (r < 0 || result.status == 0)
        return r;
    command_fail("the validation", &result, c->err);
    return -EBADMSG;
}

/* Finds the entry that a member of the request names. */
static int walk_member(struct op_call *c, const char *member, const char **ret_path,
                       struct walk *ret)
{
    const int r = op_member(c, member, ret_path) ?: walk_path(*ret_path, false, ret, c->err);

    assert(r < 0 || (r == 0 && ret->dir >= 0));
    return r;
}

static int rename_durably(const struct walk *from, const struct walk *to)
{
    if (renameat(from->dir, from->name, to->dir, to->name) < 0)
        return -errno;
    return file_sync_dir(to->dir, ".");
}

static int replace(struct op_call *c, int (*make)(struct op_call *c, const struct walk *old,
                                                  const struct walk *temporary))
{
    cleanup_walk struct walk old = WALK_INIT;
    cleanup_walk struct walk temporary = WALK_INIT;
    const char *path = "", *temporary_path = "";
    int r = walk_member(c, "path", &path, &old)
                ?: walk_member(c, "temporary", &temporary_path, &temporary);

    if (r < 0) {
        staged_discard();
        return r;
    }
    r = make(c, &old, &temporary);
    if (r == -EILSEQ) {
        discard(&temporary);
        return err_say(c->err, r,
                       "%s is not replaced, because the checksum of the new content is wrong: its "
                       "source may have changed meanwhile",
                       path);
    }
    r = r < 0 ? err_set(c->err, r, "write %s", path) : validate(c);
    if (r == 0 && (r = rename_durably(&temporary, &old)) < 0)
        err_set(c->err, r, "replace %s", path);
    if (r < 0)
        discard(&temporary);
    return r;
}

int op_write(struct op_call *c)
{
    return replace(c, json_get_bool(c->request, "staged", false) ? make_from_staged : make_file);
}

int op_stage(struct op_call *c)
{
    const int64_t offset = json_get_i64(c->request, "offset", -1);
    const char *temporary = "";
    int r = op_member(c, "temporary", &temporary);

    if (r == 0 && offset == 0)
        r = staged_begin(temporary, c->err);
    else if (r == 0 && (!staged_is(c) || offset != staged.size))
        r = err_set(c->err, -EINVAL, "write %s", temporary);
    if (r == 0 && (r = staged_append(c->input)) < 0)
        err_set(c->err, r, "write %s", temporary);
    if (r < 0)
        staged_discard();
    return r;
}

int op_copy_file(struct op_call *c)
{
    const char *from = "", *temporary = "";
    int r = op_member(c, "from", &from) ?: op_member(c, "temporary", &temporary);

    if (r < 0)
        return r;
    cleanup_close int fd = walk_open_file(from, c->err);
    if (fd < 0)
        return fd;
    r = staged_begin(temporary, c->err);
    if (r == 0 && (r = stage_copy(fd)) < 0)
        err_set(c->err, r, "copy %s to %s", from, temporary);
    r = r ?: replace(c, make_from_staged);
    staged_discard();
    return r;
}

int op_symlink(struct op_call *c)
{
    return replace(c, make_link);
}

static int change_attributes(struct op_call *c, const struct walk *w, const char *path)
{
    const int r = set_attributes_at(c, w);

    return r < 0 ? err_set(c->err, r, "set the owner or mode of %s", path) : 0;
}

int op_chattr(struct op_call *c)
{
    cleanup_walk struct walk w = WALK_INIT;
    const char *path = NULL;

    return walk_member(c, "path", &path, &w) ?: change_attributes(c, &w, path);
}

int op_mkdir(struct op_call *c)
{
    cleanup_walk struct walk w = WALK_INIT;
    const char *path = NULL;
    const int r = walk_member(c, "path", &path, &w);

    if (r < 0)
        return r;
    if (is_owner_out_of_range(c))
        return err_set(c->err, -EINVAL, "set the owner of %s", path);
    if (mkdirat(w.dir, w.name, json_get(c->request, "mode") ? 0700 : 0777) < 0)
        return err_set(c->err, -errno, "make the directory %s", path);
    return change_attributes(c, &w, path);
}

int op_remove(struct op_call *c)
{
    cleanup_walk struct walk w = WALK_INIT;
    const char *path = NULL;
    int r = walk_member(c, "path", &path, &w);

    if (r < 0)
        return r == -ENOENT ? 0 : r;
    if (json_get_bool(c->request, "recursive", false)) {
        r = file_remove_tree(w.dir, w.name, c->err);
        return r < 0 ? err_wrap(c->err, r, "%s", path) : 0;
    }
    r = unlinkat(w.dir, w.name, 0);
    if (r < 0 && errno == EISDIR)
        r = unlinkat(w.dir, w.name, AT_REMOVEDIR);
    return r < 0 && errno != ENOENT ? err_set(c->err, -errno, "remove %s", path) : 0;
}
