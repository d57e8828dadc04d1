#include "rkt/net/plugins/leases.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "base/file.h"

#define OWNER_MAX 512 /* bytes of a lease: an id and a name */
#define NEW_FILE  "new"

int leases_open(const char *dir, const char *network, const char *id, const char *ifname,
                struct leases *ret, struct err *e)
{
    cleanup_free char *path = xasprintf("%s/%s", dir, network);

    *ret = (struct leases){.dirfd = -1, .lock = -1, .id = id, .ifname = ifname};
    int r = file_make_dirs(AT_FDCWD, path, 0755);
    if (r < 0)
        return err_set(e, r, "make '%s'", path);
    ret->dirfd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (ret->dirfd >= 0)
        ret->lock = openat(ret->dirfd, "lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (ret->lock < 0)
        return err_set(e, -errno, "open '%s'", path);
    while (flock(ret->lock, LOCK_EX) < 0)
        if (errno != EINTR)
            return err_set(e, -errno, "lock '%s'", path);
    return 0;
}

void leases_close(struct leases *l)
{
    cleanup_close_p(&l->lock);
    cleanup_close_p(&l->dirfd);
    l->lock = l->dirfd = -1;
}

/* Without sync: a lease is worth nothing once the machine has stopped. */
static int write_new(int dirfd, struct slice text)
{
    cleanup_close int fd =
        openat(dirfd, NEW_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644);

    return fd < 0 ? -errno : file_write_fd(fd, text);
}

static struct slice owner_text(const struct leases *l, char out[static OWNER_MAX])
{
    int n = snprintf(out, OWNER_MAX, "%s\r\n%s", l->id, l->ifname);

    return slice_of(out, MIN((size_t)n, (size_t)OWNER_MAX - 1));
}

int leases_take(struct leases *l, const struct ip *a)
{
    char name[IP_TEXT], owner[OWNER_MAX];
    struct stat st;

    ip_text(a, name);
    /* A power cut can leave a lease empty, and then no owner would ever give it back. */
    if (fstatat(l->dirfd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_size > 0)
        return -EEXIST;
    int r = write_new(l->dirfd, owner_text(l, owner));
    return r == 0 && renameat(l->dirfd, NEW_FILE, l->dirfd, name) < 0 ? -errno : r;
}

/* ---- the next free one ---- */

static void last_name(size_t number, char out[static NAME_MAX])
{
    snprintf(out, NAME_MAX, "last_reserved_ip.%zu", number);
}

static struct ip read_last(const struct leases *l, size_t number)
{
    char name[NAME_MAX];
    struct ip a = {0};
    cleanup_buf struct buf text;

    buf_init(&text, IP_TEXT);
    last_name(number, name);
    if (file_read(l->dirfd, name, &text) == 0)
        (void)ip_parse(buf_slice(&text), &a);
    return a;
}

static int write_last(const struct leases *l, size_t number, const struct ip *a)
{
    char name[NAME_MAX], text[IP_TEXT];
    int r = write_new(l->dirfd, slice_str(ip_text(a, text)));

    last_name(number, name);
    return r == 0 ? file_replace_unsynced(l->dirfd, NEW_FILE, name) : r;
}

static int all_taken(const struct range_set *set, size_t number, struct err *e)
{
    char first[IP_TEXT], last[IP_TEXT];

    return err_set(
        e, ERR_UNAVAILABLE,
        "failed to allocate for range %zu: no IP addresses available in range set: %s-%s", number,
        ip_text(&set->v[0].first, first), ip_text(&set->v[set->n - 1].last, last));
}

int leases_take_any(struct leases *l, size_t number, const struct range_set *set, struct ip *ret,
                    struct err *e)
{
    const struct ip last = read_last(l, number), start = range_after(set, &last);
    struct ip a = start;

    do {
        int r = range_of(set, &a) ? leases_take(l, &a) : -EEXIST;
        if (r == 0)
            r = write_last(l, number, &a);
        if (r == 0) {
            *ret = a;
            return 0;
        }
        if (r != -EEXIST)
            return err_set(e, r, "write down the pod's address");
        a = range_after(set, &a);
    } while (!ip_eq(&a, &start));
    return all_taken(set, number, e);
}

/* ---- those of one owner ---- */

/* Old leases have no interface's name. */
static bool is_owner(const struct leases *l, const char *file)
{
    char owner[OWNER_MAX];
    cleanup_buf struct buf text;

    buf_init(&text, OWNER_MAX);
    if (file_read(l->dirfd, file, &text) < 0)
        return false;
    while (text.n && strchr(" \r\n", text.p[text.n - 1]))
        text.n--;
    return slice_eq(buf_slice(&text), owner_text(l, owner)) ||
           slice_eq_str(buf_slice(&text), l->id);
}

int leases_each(struct leases *l, bool remove_them, void (*found)(void *ctx, const struct ip *a),
                void *ctx, struct err *e)
{
    int fd = openat(l->dirfd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    struct dirent *entry;
    int r = 0, listed = 0;

    if (!d)
        return err_set(e, -errno, "list the addresses in use");
    while ((entry = file_next_entry(d, &listed))) {
        struct ip a;
        if (ip_parse(slice_str(entry->d_name), &a) < 0 || !is_owner(l, entry->d_name))
            continue;
        if (remove_them && unlinkat(l->dirfd, entry->d_name, 0) < 0 && errno != ENOENT)
            r = err_set(e, -errno, "give back %s", entry->d_name);
        if (found)
            found(ctx, &a);
    }
    closedir(d);
    return listed < 0 ? err_set(e, listed, "list the addresses in use") : r;
}
