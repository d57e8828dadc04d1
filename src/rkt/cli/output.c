#include "rkt/cli/output.h"

#include "base/file.h"

static int begin(struct output *o, const char *path, const char *what, bool overwrite,
                 struct err *e)
{
    struct stat st, root;
    size_t n = strlen(path);

    *o = (struct output){path, what, NULL, -1, overwrite};
    while (n > 1 && path[n - 1] == '/')
        n--;
    if (n == 0)
        return err_say(e, -EINVAL, "the name of the %s is empty", what);
    if (lstat(path, &st) == 0) {
        if (!overwrite)
            return err_say(e, -EEXIST, "%s exists (try --overwrite)", what);
        if (stat("/", &root) == 0 && st.st_dev == root.st_dev && st.st_ino == root.st_ino)
            return err_say(e, -EINVAL, "this would delete your root filesystem. Refusing.");
    }
    o->tmp = xasprintf("%.*s.%d.tmp", (int)n, path, (int)getpid());
    return 0;
}

int output_file(struct output *o, const char *path, const char *what, bool overwrite, struct err *e)
{
    int r = begin(o, path, what, overwrite, e);

    if (r < 0)
        return r;
    o->fd = open(o->tmp, O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644);
    return o->fd < 0 ? err_set(e, -errno, "unable to open %s '%s'", what, path) : 0;
}

int output_folder(struct output *o, const char *path, const char *what, bool overwrite,
                  struct err *e)
{
    int r = begin(o, path, what, overwrite, e);

    if (r < 0)
        return r;
    r = file_remove_tree(AT_FDCWD, o->tmp, e); /* of one that was killed */
    if (r < 0)
        return r;
    if (mkdir(o->tmp, 0755) == 0)
        o->fd = open(o->tmp, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return o->fd < 0 ? err_set(e, -errno, "unable to create %s '%s'", what, path) : 0;
}

int output_finish(struct output *o, const char *part, struct err *e)
{
    cleanup_free char *from = xasprintf("%s%s%s", o->tmp, part ? "/" : "", part ? part : "");
    struct stat st;
    int r = fstat(o->fd, &st) < 0 ? -errno : 0;
    bool is_folder = r == 0 && S_ISDIR(st.st_mode);

    if (r == 0 && !is_folder && fsync(o->fd) < 0) /* a folder's would not sync what it holds */
        r = -errno;
    /* rename replaces files by itself. */
    if (is_folder && o->overwrite && (r = file_remove_tree(AT_FDCWD, o->path, e)) < 0)
        return err_wrap(e, r, "overwrite %s", o->what);
    if (r == 0 &&
        renameat2(AT_FDCWD, from, AT_FDCWD, o->path, o->overwrite ? 0 : RENAME_NOREPLACE) < 0)
        r = -errno;
    if (r < 0)
        return err_set(e, r, "write %s '%s'", o->what, o->path);
    if (!part) {
        free(o->tmp);
        o->tmp = NULL;
    }
    return 0;
}

void output_deinit(struct output *o)
{
    if (o->tmp && o->fd >= 0)
        file_remove_all(AT_FDCWD, o->tmp);
    if (o->path && o->fd >= 0)
        close(o->fd);
    free(o->tmp);
    *o = (struct output){.fd = -1};
}
