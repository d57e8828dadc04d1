#include "rkt/pack/compare.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "base/file.h"

#define PIECE           (64 << 10)
#define XATTR_NAMES_MAX 4096
#define XATTR_MAX       4096 /* of what unpacking sets; longer ones count by their beginning */

struct comparison {
    char path[PATH_MAX];
    size_t n;
    struct err *e;
    uint8_t a[PIECE], b[PIECE];
};

static int differs(struct comparison *c, const char *in)
{
    err_say(c->e, -EBADMSG, "'%s' has another %s", c->n ? c->path : "/", in);
    return 1;
}

static int missing(struct comparison *c)
{
    err_say(c->e, -EBADMSG, "'%s' is not in both", c->path);
    return 1;
}

static int compare_content(struct comparison *c, int a, int b)
{
    for (off_t at = 0;;) {
        ssize_t n = pread(a, c->a, PIECE, at), m = pread(b, c->b, PIECE, at);
        if (n < 0 || m < 0)
            return -errno;
        if (n != m || memcmp(c->a, c->b, (size_t)n) != 0)
            return differs(c, "content");
        if (n == 0)
            return 0;
        at += n;
    }
}

/* Every attribute of a has to be on b with the same value; and as many. */
static int compare_xattrs(struct comparison *c, int a, int b)
{
    char names[XATTR_NAMES_MAX], others[XATTR_NAMES_MAX];
    ssize_t n = flistxattr(a, names, sizeof(names)), m = flistxattr(b, others, sizeof(others));

    if (n != m)
        return differs(c, "set of attributes");
    for (char *name = names; n > 0 && name < names + n; name += strlen(name) + 1) {
        ssize_t x = fgetxattr(a, name, c->a, XATTR_MAX), y = fgetxattr(b, name, c->b, XATTR_MAX);
        if (x != y || (x > 0 && memcmp(c->a, c->b, (size_t)x) != 0))
            return differs(c, "attribute");
    }
    return 0;
}

static int compare_links(struct comparison *c, int a, int b, const char *name)
{
    ssize_t n = readlinkat(a, name, (char *)c->a, PIECE);
    ssize_t m = readlinkat(b, name, (char *)c->b, PIECE);

    if (n < 0 || m < 0)
        return -errno;
    return n != m || memcmp(c->a, c->b, (size_t)n) != 0 ? differs(c, "target") : 0;
}

static int compare_looks(struct comparison *c, const struct stat *a, const struct stat *b)
{
    if (a->st_mode != b->st_mode)
        return differs(c, (a->st_mode ^ b->st_mode) & S_IFMT ? "type" : "mode");
    if (a->st_uid != b->st_uid || a->st_gid != b->st_gid)
        return differs(c, "owner");
    if (!S_ISDIR(a->st_mode) && (a->st_size != b->st_size || a->st_nlink != b->st_nlink))
        return differs(c, a->st_size != b->st_size ? "size" : "number of links");
    if (a->st_rdev != b->st_rdev)
        return differs(c, "device number");
    /* Folders no entry names, and whiteouts, have the time at which they were made. */
    bool timed = S_ISREG(a->st_mode) || S_ISLNK(a->st_mode);
    return timed && (a->st_mtim.tv_sec != b->st_mtim.tv_sec ||
                     a->st_mtim.tv_nsec != b->st_mtim.tv_nsec)
               ? differs(c, "time")
               : 0;
}

static int compare_folder(struct comparison *c, int a, int b);

static int compare_entry(struct comparison *c, int a, int b, const char *name)
{
    struct stat st, other;

    if (fstatat(a, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return -errno;
    if (fstatat(b, name, &other, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT ? missing(c) : -errno;
    int r = compare_looks(c, &st, &other);
    if (r != 0 || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode) || S_ISLNK(st.st_mode)))
        return r;
    if (S_ISLNK(st.st_mode))
        return compare_links(c, a, b, name);
    const int flags = O_RDONLY | O_NOFOLLOW | O_CLOEXEC;
    cleanup_close int x = openat(a, name, flags), y = openat(b, name, flags);
    if (x < 0 || y < 0)
        return -errno;
    r = compare_xattrs(c, x, y);
    if (r != 0)
        return r;
    return S_ISDIR(st.st_mode) ? compare_folder(c, x, y) : compare_content(c, x, y);
}

static DIR *open_list(int fd)
{
    int own = openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return own < 0 ? NULL : fdopendir(own);
}

static int count_entries(int fd, size_t *ret)
{
    DIR *d = open_list(fd);
    int r = 0;

    if (!d)
        return -errno;
    for (*ret = 0; file_next_entry(d, &r);)
        ++*ret;
    closedir(d);
    return r;
}

static int compare_folder(struct comparison *c, int a, int b)
{
    size_t before = c->n, seen = 0, there = 0;
    DIR *d = open_list(a);
    struct dirent *entry;
    int r = d ? 0 : -errno;

    while (r == 0 && (entry = file_next_entry(d, &r))) {
        seen++;
        int n = snprintf(c->path + before, PATH_MAX - before, "/%s", entry->d_name);
        c->n = MIN(before + (size_t)n, (size_t)PATH_MAX - 1);
        r = compare_entry(c, a, b, entry->d_name);
    }
    if (d)
        closedir(d);
    if (r != 0)
        return r;
    c->path[c->n = before] = 0;
    r = count_entries(b, &there);
    return r < 0 ? r : there != seen ? differs(c, "number of entries") : 0;
}

int compare_folders(int a, int b, struct err *e)
{
    struct comparison *c = xmalloc(sizeof(*c));
    struct stat st, other;

    c->n = 0;
    c->path[0] = 0;
    c->e = e;
    int r = fstat(a, &st) < 0 || fstat(b, &other) < 0 ? -errno : compare_looks(c, &st, &other);
    r = r ? r : compare_xattrs(c, a, b);
    r = r ? r : compare_folder(c, a, b);
    if (r < 0)
        err_set(e, r, "compare '%s'", c->path);
    free(c);
    return r;
}
