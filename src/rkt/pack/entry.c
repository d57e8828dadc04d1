#include "rkt/pack/entry.h"

#include <sys/sysmacros.h>
#include <sys/xattr.h>

#include "base/file.h"

int entry_clear(int dir, const char *name)
{
    if (unlinkat(dir, name, 0) == 0)
        return 0;
    return errno == EISDIR || errno == EPERM ? file_remove_all(dir, name) : -errno;
}

/* ---- looks ---- */

struct timespec entry_mtime(struct archive_entry *entry)
{
    return (struct timespec){libarchive()->entry_mtime(entry),
                             libarchive()->entry_mtime_nsec(entry)};
}

static bool xattr_wanted(const struct unpacking *u, const char *name)
{
    if (strcmp(name, "security.capability") == 0)
        return u->how->keep_owner;
    if (xattr_is_acl(name))
        return u->how->keep_owner && is_layer(u);
    return strncmp(name, "user.", 5) == 0 && strncmp(name, "user.overlay.", 13) != 0;
}

int entry_set_xattrs(const struct unpacking *u, struct archive_entry *entry, int fd)
{
    const char *name;
    const void *value;
    size_t n;

    if (libarchive()->entry_xattr_reset(entry) == 0)
        return 0;
    while (libarchive()->entry_xattr_next(entry, &name, &value, &n) == ARCHIVE_OK) {
        if (!name || !xattr_wanted(u, name) || fsetxattr(fd, name, value, n, 0) == 0)
            continue;
        /* Not every file system has user.* and ACLs. */
        if (errno != EOPNOTSUPP || strcmp(name, "security.capability") == 0)
            return -errno;
    }
    return 0;
}

int entry_set_owner(const struct unpacking *u, int fd, uid_t uid, gid_t gid, mode_t mode)
{
    bool keep = u->how->keep_owner;
    struct stat st;

    if (fstat(fd, &st) < 0)
        return -errno;
    const bool chowns = keep && (st.st_uid != uid || st.st_gid != gid); /* That clears setuid. */
    if (chowns && fchown(fd, uid, gid) < 0)
        return -errno;
    mode &= keep ? 07777 : 0777;
    return (chowns || (st.st_mode & 07777) != mode) && fchmod(fd, mode) < 0 ? -errno : 0;
}

static int set_looks(const struct unpacking *u, struct archive_entry *entry, int fd)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, entry_mtime(entry)};
    int r = entry_set_owner(u, fd, (uid_t)libarchive()->entry_uid(entry),
                            (gid_t)libarchive()->entry_gid(entry), libarchive()->entry_perm(entry));

    r = r < 0 ? r : entry_set_xattrs(u, entry, fd); /* after chown, which takes capabilities away */
    if (r == 0 && u->how->keep_owner && libarchive()->entry_xattr_count(entry) &&
        fchmod(fd, libarchive()->entry_perm(entry) & 07777) < 0) /* An ACL has changed the mode. */
        return -errno;
    return r < 0 ? r : futimens(fd, times) < 0 ? -errno : 0;
}

/* The same of what cannot be opened. */
static int set_looks_at(const struct unpacking *u, struct archive_entry *entry, int dir,
                        const char *name, bool is_link)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, entry_mtime(entry)};
    const mode_t mask = u->how->keep_owner && is_layer(u) ? 07777 : 0777;

    if (u->how->keep_owner &&
        fchownat(dir, name, (uid_t)libarchive()->entry_uid(entry),
                 (gid_t)libarchive()->entry_gid(entry), AT_SYMLINK_NOFOLLOW) < 0)
        return -errno;
    if (!is_link && fchmodat(dir, name, libarchive()->entry_perm(entry) & mask, 0) < 0)
        return -errno;
    return utimensat(dir, name, times, AT_SYMLINK_NOFOLLOW) < 0 ? -errno : 0;
}

int entry_update(const struct unpacking *u, struct archive_entry *entry, int dir, const char *name)
{
    struct stat st;

    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return -errno;
    if (!S_ISREG(st.st_mode) || !u->how->keep_owner) /* Only root can open a file of any mode. */
        return set_looks_at(u, entry, dir, name, S_ISLNK(st.st_mode));
    cleanup_close int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 ? -errno : set_looks(u, entry, fd);
}

/* ---- kinds ---- */

static int write_at(int fd, const uint8_t *p, size_t n, int64_t at)
{
    while (n) {
        ssize_t done = pwrite(fd, p, n, at);
        if (done < 0 && errno != EINTR)
            return -errno;
        if (done > 0) {
            p += done;
            n -= (size_t)done;
            at += done;
        }
    }
    return 0;
}

/* Before a file grows by so much. */
static int count_bytes(struct unpacking *u, uint64_t more, struct err *e)
{
    if (more > UNPACK_BYTES_MAX - u->bytes)
        return err_say(e, -EBADMSG, "the archive unpacks to more than %llu GiB",
                       UNPACK_BYTES_MAX >> 30);
    u->bytes += more;
    return 0;
}

/* A sparse file may hold data behind the size that it says it has. */
static int write_content(struct unpacking *u, struct archive_entry *entry, int fd, struct err *e)
{
    int64_t size = libarchive()->entry_size(entry), at, end = 0, counted = size;
    const void *p;
    size_t n;
    int r;

    while ((r = libarchive()->read_data_block(u->tar.archive, &p, &n, &at)) == ARCHIVE_OK) {
        int failure = at < 0 || at > INT64_MAX - (int64_t)n ? -EFBIG : 0;
        if (failure == 0 && at + (int64_t)n > counted) {
            failure = count_bytes(u, (uint64_t)(at + (int64_t)n - counted), e);
            counted = at + (int64_t)n;
        }
        if (failure == 0)
            failure = write_at(fd, p, n, at);
        if (failure < 0)
            return failure;
        end = at + (int64_t)n;
    }
    if (r != ARCHIVE_EOF)
        return err_say(e, -EBADMSG, "damaged archive (%s)",
                       libarchive()->error_string(u->tar.archive));
    return end < size && ftruncate(fd, size) < 0 ? -errno : 0; /* a hole at the end */
}

static int make_file(struct unpacking *u, struct archive_entry *entry, int dir, const char *name,
                     struct err *e)
{
    int64_t size = libarchive()->entry_size(entry);

    int r = count_bytes(u, size < 0 ? UINT64_MAX : (uint64_t)size, e);
    if (r < 0)
        return r;
    cleanup_close int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC,
                                  libarchive()->entry_perm(entry) & 0777);
    if (fd < 0)
        return -errno;
    r = write_content(u, entry, fd, e);
    return r < 0 ? r : set_looks(u, entry, fd);
}

static int make_symlink(struct unpacking *u, struct archive_entry *entry, int dir, const char *name,
                        struct err *e)
{
    const char *target = libarchive()->entry_symlink(entry);

    if (!target || !*target)
        return err_say(e, -EBADMSG, "a link to nothing");
    return symlinkat(target, dir, name) < 0 ? -errno : set_looks_at(u, entry, dir, name, true);
}

/* Device nodes an image may bring: what every /dev has. */
static bool device_wanted(const struct unpacking *u, struct archive_entry *entry)
{
    static const unsigned char wanted[][2] = {{1, 3}, {1, 5}, {1, 7}, {1, 8},
                                              {1, 9}, {5, 0}, {5, 2}};
    dev_t major = libarchive()->entry_rdevmajor(entry),
          minor = libarchive()->entry_rdevminor(entry);

    for (size_t i = 0; i < ARRAY_LEN(wanted); i++)
        if (wanted[i][0] == major && wanted[i][1] == minor)
            return u->how->keep_owner;
    return false;
}

static int make_device(struct unpacking *u, struct archive_entry *entry, int dir, const char *name,
                       struct err *e)
{
    if (!device_wanted(u, entry))
        return 0;
    dev_t dev = makedev(libarchive()->entry_rdevmajor(entry), libarchive()->entry_rdevminor(entry));
    return mknodat(dir, name, S_IFCHR | 0600, dev) < 0 ? -errno
                                                       : set_looks_at(u, entry, dir, name, false);
}

static int make_fifo(struct unpacking *u, struct archive_entry *entry, int dir, const char *name,
                     struct err *e)
{
    return mkfifoat(dir, name, 0600) < 0 ? -errno : set_looks_at(u, entry, dir, name, false);
}

static int make_nothing(struct unpacking *u, struct archive_entry *entry, int dir, const char *name,
                        struct err *e)
{
    return 0;
}

typedef int make_fn(struct unpacking *u, struct archive_entry *entry, int dir, const char *name,
                    struct err *e);

static make_fn *maker_of(struct archive_entry *entry)
{
    static const struct {
        mode_t type;
        make_fn *make;
    } makers[] = {
        {AE_IFREG, make_file}, {AE_IFLNK, make_symlink}, {AE_IFCHR, make_device},
        {AE_IFIFO, make_fifo}, {AE_IFBLK, make_nothing}, {AE_IFSOCK, make_nothing},
    };

    for (size_t i = 0; i < ARRAY_LEN(makers); i++)
        if (makers[i].type == libarchive()->entry_filetype(entry))
            return makers[i].make;
    return make_nothing;
}

bool entry_is_left_out(const struct unpacking *u, struct archive_entry *entry)
{
    make_fn *make = maker_of(entry);

    return make == make_nothing || (make == make_device && !device_wanted(u, entry));
}

int entry_make(struct unpacking *u, struct archive_entry *entry, const char *path, struct err *e)
{
    make_fn *make = maker_of(entry);
    const char *name;
    int dir = place_of(&u->place, path, &name);

    if (dir < 0)
        return dir;
    int r = make(u, entry, dir, name, e);
    if (r != -EEXIST)
        return r;
    r = entry_clear(dir, name);
    r = r < 0 ? r : make(u, entry, dir, name, e);
    place_forget(&u->place); /* a folder or link may be gone through which its path went */
    return r;
}
