/*
 * The operations on files and directories.
 */
#include <dirent.h>
#include <sys/vfs.h>

#include "base/utf8.h"
#include "runner/accounts.h"
#include "runner/op.h"
#include "runner/root.h"
#include "runner/walk.h"

static const char *const type_names[(S_IFMT >> 12) + 1] = {
    [S_IFREG >> 12] = "file",         [S_IFDIR >> 12] = "directory",
    [S_IFLNK >> 12] = "symlink",      [S_IFIFO >> 12] = "pipe",
    [S_IFBLK >> 12] = "block_device", [S_IFCHR >> 12] = "character_device",
    [S_IFSOCK >> 12] = "socket",
};

/* JSON would alter a name that is not UTF-8, and the client would then find no such file. */
static int check_name(struct op_call *c, const char *name)
{
    if (utf8_valid(slice_str(name)))
        return 0;
    return err_say(c->err, -EILSEQ, "the file name \"%s\" is not UTF-8", name);
}

static int set_account_name(struct op_call *c, const char *member, enum account_kind kind,
                            uint32_t id)
{
    struct account account;
    const int r = account_find(c->arena, kind, NULL, id, &account, c->err);

    op_set(c, member, r == 0 ? json_str(c->arena, account.name) : json_null(c->arena));
    return r == -ENOENT ? 0 : r;
}

/* Whether the path is resolved by walk.h. For other users than root, the kernel's rules suffice. */
static bool checks_links(const struct op_call *c)
{
    return json_get_bool(c->request, "check_links", false) && geteuid() == 0 && root_is_live();
}

/* Returns a descriptor, or a negated errno with a message. */
static int open_path(struct op_call *c, const char *path, int flags)
{
    if (checks_links(c))
        return walk_open(path, flags, c->err);
    const int fd = root_open(path, flags);
    return fd < 0 ? err_set(c->err, fd, "%s", path) : fd;
}

int op_stat(struct op_call *c)
{
    const char *path = NULL;
    char link[PATH_MAX];
    struct statx more;
    struct stat st;
    const int r = op_member(c, "path", &path);

    if (r < 0)
        return r;
    cleanup_close int fd =
        open_path(c, path, O_PATH | (json_get_bool(c->request, "follow", true) ? 0 : O_NOFOLLOW));
    if (fd < 0)
        return fd;
    if (fstat(fd, &st) < 0)
        return err_set(c->err, -errno, "%s", path);
    op_set_text(c, "type", slice_str(type_names[(st.st_mode & S_IFMT) >> 12] ?: "unknown"));
    op_set_number(c, "mode", st.st_mode & 07777);
    op_set_number(c, "uid", st.st_uid);
    op_set_number(c, "gid", st.st_gid);
    op_set_number(c, "size", st.st_size);
    op_set_number(c, "atime", st.st_atime);
    op_set_number(c, "ctime", st.st_ctime);
    op_set_number(c, "mtime", st.st_mtime);
    if (statx(fd, "", AT_EMPTY_PATH, 0, &more) == 0 &&
        (more.stx_attributes & STATX_ATTR_MOUNT_ROOT))
        op_set_bool(c, "mount", true);
    if (S_ISLNK(st.st_mode)) {
        const ssize_t n = readlinkat(fd, "", link, sizeof link);
        if (n < 0)
            return err_set(c->err, -errno, "%s", path);
        op_set_text(c, "link", slice_of(link, (size_t)n));
    }
    return set_account_name(c, "owner", ACCOUNT_USER, st.st_uid)
               ?: set_account_name(c, "group", ACCOUNT_GROUP, st.st_gid);
}

/* Fails unless `real` names the open file. A link may have changed since that was opened. */
static int check_same_file(int fd, const char *real)
{
    struct stat opened, named;

    if (fstat(fd, &opened) < 0 || lstat(real, &named) < 0)
        return -errno;
    return opened.st_dev == named.st_dev && opened.st_ino == named.st_ino ? 0 : -ESTALE;
}

int op_realpath(struct op_call *c)
{
    const char *path = NULL;
    char real[PATH_MAX];
    cleanup_close int checked = -1;
    int r = op_member(c, "path", &path);

    if (r < 0)
        return r;
    if (checks_links(c)) {
        checked = walk_open(path, O_PATH, c->err);
        if (checked < 0)
            return checked;
    }
    r = root_realpath(path, real);
    if (r == 0 && checked >= 0)
        r = check_same_file(checked, real);
    if (r < 0)
        return err_set(c->err, r, "%s", path);
    op_set_text(c, "path", slice_str(real));
    return check_name(c, real);
}

int op_read(struct op_call *c)
{
    const char *path = NULL;
    int r = op_member(c, "path", &path);

    if (r < 0)
        return r;
    if (checks_links(c)) {
        cleanup_close int fd = walk_open_file(path, c->err);
        if (fd < 0)
            return fd;
        r = root_read_fd(fd, c->body);
    } else {
        r = root_read(path, c->body);
    }
    return r < 0 ? root_fail_read(r, path, c->err) : 0;
}

static int is_not_dots(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

int op_list(struct op_call *c)
{
    struct json *names = json_arr(c->arena);
    cleanup_free struct dirent **entries = NULL;
    const char *path = NULL;
    int r = op_member(c, "path", &path);

    if (r < 0)
        return r;
    cleanup_close int fd = root_open(path, O_RDONLY | O_DIRECTORY);
    const int n = fd < 0 ? -1 : scandirat(fd, ".", &entries, is_not_dots, alphasort);
    if (n < 0)
        return err_set(c->err, fd < 0 ? fd : -errno, "%s", path);
    for (int i = 0; i < n; i++) {
        r = r ?: check_name(c, entries[i]->d_name);
        json_add(names, op_copy(c->arena, slice_str(entries[i]->d_name)));
        free(entries[i]);
    }
    op_set(c, "names", names);
    return r;
}

int op_statfs(struct op_call *c)
{
    const char *path = NULL;
    struct statfs st;
    const int r = op_member(c, "path", &path);

    if (r < 0)
        return r;
    cleanup_close int fd = root_open(path, O_PATH);
    if (fd < 0 || fstatfs(fd, &st) < 0)
        return err_set(c->err, fd < 0 ? fd : -errno, "%s", path);
    op_set_number(c, "block_size", st.f_frsize);
    op_set_number(c, "blocks", (int64_t)st.f_blocks);
    op_set_number(c, "free", (int64_t)st.f_bfree);
    op_set_number(c, "available", (int64_t)st.f_bavail);
    return 0;
}

/* Calls `add` for each path that matches the request's pattern, and sets the member to `result`. */
static int for_matches(struct op_call *c, bool skip_forbidden, const char *member,
                       struct json *result,
                       int (*add)(struct op_call *c, const char *path, struct json *result))
{
    const char *pattern = NULL;
    glob_t found;
    int r = op_member(c, "pattern", &pattern);

    if (r < 0)
        return r;
    r = root_glob(pattern, &found);
    r = r == -EACCES && skip_forbidden ? 0 : r;
    if (r < 0)
        err_set(c->err, r, "%s", pattern);
    for (size_t i = 0; r == 0 && i < found.gl_pathc; i++)
        r = check_name(c, found.gl_pathv[i]) ?: add(c, found.gl_pathv[i], result);
    globfree(&found);
    op_set(c, member, result);
    return r;
}

static int add_path(struct op_call *c, const char *path, struct json *paths)
{
    json_add(paths, op_copy(c->arena, slice_str(path)));
    return 0;
}

int op_glob(struct op_call *c)
{
    return for_matches(c, false, "paths", json_arr(c->arena), add_path);
}

static int add_content(struct op_call *c, const char *path, struct json *files)
{
    const size_t before = c->body->n;
    const int r = root_read(path, c->body);

    if (r < 0) {
        c->body->n = before;
        return root_is_absent(r) || r == -ESRCH ? 0 : root_fail_read(r, path, c->err);
    }
    struct json *file = json_obj(c->arena);
    json_set_cstr(file, "path", op_copy(c->arena, slice_str(path)));
    json_set_cstr(file, "size", json_i64(c->arena, (int64_t)(c->body->n - before)));
    json_add(files, file);
    return 0;
}

int op_read_all(struct op_call *c)
{
    return for_matches(c, false, "files", json_arr(c->arena), add_content);
}

/* The paths differ, so each is appended without the search that json_set would make. */
static int add_link(struct op_call *c, const char *path, struct json *links)
{
    char link[PATH_MAX];
    cleanup_close int fd = root_open(path, O_PATH | O_NOFOLLOW);
    const ssize_t n = fd < 0 ? -1 : readlinkat(fd, "", link, sizeof link);
    const int r = fd < 0 ? fd : n < 0 ? -errno : 0;

    if (r < 0)
        return root_is_absent(r) || r == -ESRCH || r == -EACCES ? 0
                                                                : err_set(c->err, r, "%s", path);
    struct json *name = op_copy(c->arena, slice_str(path));
    struct json *target = op_copy(c->arena, slice_of(link, (size_t)n));
    if (name && target) {
        target->key = name->text;
        json_add(links, target);
    }
    return 0;
}

int op_links(struct op_call *c)
{
    return for_matches(c, true, "links", json_obj(c->arena), add_link);
}
