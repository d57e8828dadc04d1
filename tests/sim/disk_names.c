/* The directories of a simulated disk. That a file was made, moved or removed lasts once its
 * directory was synced; until then a crash may take it back, for each file by itself. A move is
 * taken back whole, and what it had replaced is there again. */
#include "life.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

/* Where a file or directory stood when that was synced last. */
struct name {
    struct name *next;
    ino_t dir, file;
    int fd;      /* Keeps what is removed; with O_PATH, so file_close_large still empties it. */
    bool undone; /* by the crash: whatever happened to the name since */
    char *text;
};

/* The lock's file holds nothing that lasts. */
static int counts(const struct dirent *e)
{
    return e->d_name[0] != '.' && strcmp(e->d_name, "db-lock") != 0;
}

/* What a directory holds now, in an order that is the same in each run. */
static struct name *list_names(struct disk *d, int dirfd)
{
    struct dirent **found = NULL;
    struct name *list = NULL;
    int n = scandirat(dirfd, ".", &found, counts, alphasort);

    for (int i = 0; i < n; i++) {
        struct name *x = xmalloc(sizeof *x);
        int fd = openat(dirfd, found[i]->d_name, O_PATH | O_CLOEXEC);
        if (fd < 0)
            life_fail(d->life, "the simulation cannot open %s: %s", found[i]->d_name,
                      strerror(errno));
        *x = (struct name){list, disk_file_of(dirfd), disk_file_of(fd), fd,
                           .text = xstrdup(found[i]->d_name)};
        list = x;
        free(found[i]);
    }
    free(found);
    return list;
}

static void drop(struct name **at)
{
    struct name *x = *at;

    *at = x->next;
    close(x->fd);
    free(x->text);
    free(x);
}

static const struct name *name_of(const struct name *list, ino_t file)
{
    while (list && list->file != file)
        list = list->next;
    return list;
}

static bool has_one_name(const struct name *x)
{
    struct stat st;

    return fstat(x->fd, &st) == 0 && (S_ISDIR(st.st_mode) || st.st_nlink == 1);
}

static bool is_synced(const struct disk *d, const struct name *now)
{
    for (const struct name *x = d->names; x; x = x->next)
        if (x->file == now->file && x->dir == now->dir && strcmp(x->text, now->text) == 0)
            return true;
    return false;
}

void disk_sync_names(struct disk *d, int dirfd)
{
    struct name *now = list_names(d, dirfd), **at = &d->names;
    ino_t dir = disk_file_of(dirfd);

    while (*at)
        if ((*at)->dir == dir || (name_of(now, (*at)->file) && has_one_name(*at)))
            drop(at);
        else
            at = &(*at)->next;
    *at = now;
}

void disk_free_names(struct disk *d)
{
    while (d->names)
        drop(&d->names);
}

/* --- after a power cut --- */

static void copy_dir(struct disk *d, struct disk *next, int dirfd, const char *to);

/* Unless the name is taken. */
static void copy(struct disk *d, struct disk *next, const struct name *x, const char *dir)
{
    cleanup_free char *to = xasprintf("%s/%s", dir, x->text);
    struct stat st;

    if (access(to, F_OK) == 0 || fstat(x->fd, &st) < 0)
        return;
    cleanup_free char *from = xasprintf("/proc/self/fd/%d", x->fd);
    cleanup_close int fd = open(from, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        life_fail(d->life, "the simulation cannot open %s: %s", x->text, strerror(errno));
    if (S_ISDIR(st.st_mode))
        copy_dir(d, next, fd, to);
    else
        disk_copy_file(d, next, fd, to);
}

static void copy_dir(struct disk *d, struct disk *next, int dirfd, const char *to)
{
    ino_t dir = disk_file_of(dirfd);

    if (mkdir(to, 0700) < 0)
        life_fail(d->life, "the simulation cannot make %s: %s", to, strerror(errno));
    for (struct name *x = list_names(d, dirfd); x; drop(&x)) {
        const struct name *was = name_of(d->names, x->file);
        if (is_synced(d, x) || (was ? !was->undone : chance(d->life, 500))) {
            copy(d, next, x, to);
        } else {
            life_trace(d->life, "%s/%s is lost", to, x->text);
            d->life->counts->names++;
        }
    }
    for (const struct name *x = d->names; x; x = x->next)
        if (x->dir == dir && (x->undone || faccessat(dirfd, x->text, F_OK, 0) == 0))
            copy(d, next, x, to);
    cleanup_close int made = open(to, O_RDONLY | O_CLOEXEC);
    disk_sync_names(next, made);
}

void disk_survivors(struct disk *d, struct disk *next, const char *from, const char *to)
{
    cleanup_close int dirfd = open(from, O_RDONLY | O_CLOEXEC);

    for (struct name *x = d->names; x; x = x->next)
        x->undone = chance(d->life, 500);
    copy_dir(d, next, dirfd, to);
}
