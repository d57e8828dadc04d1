#include "rkt/engine/hostside.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "base/file.h"
#include "rkt/engine/mnt.h"
#include "rkt/engine/target.h"
#include "rkt/engine/users.h"

#define VOLUME_PATH_MAX 4096

/* sharedVolumes/NAME, unless prepare has made it (and filled it from the image). */
static int make_empty(const struct ac_volume *v, char path[VOLUME_PATH_MAX], struct err *e)
{
    struct stat st;

    snprintf(path, VOLUME_PATH_MAX, "sharedVolumes/%s", v->name);
    if (lstat(path, &st) == 0)
        return 0;
    if ((mkdir("sharedVolumes", 0700) < 0 && errno != EEXIST) || mkdir(path, 0700) < 0 ||
        chown(path, v->uid, v->gid) < 0 || chmod(path, v->mode) < 0)
        return err_set(e, -errno, "make the empty volume \"%s\"", v->name);
    return 0;
}

/* What is mounted below a volume on the host later appears in the pod too. But it comes with the
 * host's own attributes, so nothing comes into what is read-only, nor where nothing below was asked
 * for. Only an app of fly, which is there to manage the host, mounts for the host as well. */
static uint64_t propagation_of(const struct plan_mount *m, bool recursive, bool fly)
{
    const char *given = m->volume->propagation;

    if (given)
        return strcmp(given, "shared") == 0  ? MNT_PEER
               : strcmp(given, "slave") == 0 ? MS_SLAVE
                                             : MS_PRIVATE;
    if (fly && !m->volume->empty)
        return MNT_PEER;
    return recursive && !m->read_only ? MS_SLAVE : MS_PRIVATE;
}

/* device: nodes in the volume may be opened, if the control group allows their numbers. */
static int set_volume(int fd, const struct plan_mount *m, bool device)
{
    const bool top_only = m->volume->recursive_read_only_given && !m->volume->recursive_read_only;
    uint64_t attrs =
        (m->read_only && !top_only ? MOUNT_ATTR_RDONLY : 0) | (device ? 0 : MOUNT_ATTR_NODEV);
    int r = mnt_set(fd, "", attrs, true);

    return r == 0 && m->read_only && top_only ? mnt_set(fd, "", MOUNT_ATTR_RDONLY, false) : r;
}

static int set_options(int fd, const struct ac_volume *v, char *const *lines)
{
    static const struct {
        const char *option;
        uint64_t attr;
    } known[] = {{"=nosuid", MOUNT_ATTR_NOSUID},
                 {"=nodev", MOUNT_ATTR_NODEV},
                 {"=noexec", MOUNT_ATTR_NOEXEC}};
    const size_t n = strlen(v->name);
    uint64_t attrs = 0;

    for (; lines && *lines; lines++)
        for (size_t i = 0; i < ARRAY_LEN(known); i++)
            if (strncmp(*lines, v->name, n) == 0 && strcmp(*lines + n, known[i].option) == 0)
                attrs |= known[i].attr;
    return attrs ? mnt_set(fd, "", attrs, true) : 0;
}

/* The kernel would make a private mount without a word. */
static int check_propagation(const struct ac_volume *v, const char *path, struct err *e)
{
    if (!v->propagation || strcmp(v->propagation, "private") == 0)
        return 0;
    const int r = mnt_propagation(path);
    if (r < 0)
        return err_set(e, r, "volume \"%s\": open \"%s\"", v->name, path);
    if (r & MS_SHARED || (r & MS_SLAVE && strcmp(v->propagation, "slave") == 0))
        return 0;
    return err_say(e, ERR_CONFIG,
                   "volume \"%s\": propagation=%s needs \"%s\" to lie in a shared mount", v->name,
                   v->propagation, path);
}

/* Replaces the mount of a device node by that of a copy, which the app may chown and chmod. Only
 * root reaches the copy on the host. A pseudo-terminal opens only in its own file system, so its
 * mount is made read-only instead, which still allows writing to a device. */
static int isolate_device(const struct plan_app *app, struct plan_mount *m, const struct stat *st,
                          int *mount)
{
    cleanup_free char *dir = xasprintf("appsinfo/%s/devices", app->name);
    cleanup_free char *path = xasprintf("%s/%td", dir, m - app->mounts);
    struct statfs fs;

    if (fstatfs(*mount, &fs) < 0)
        return -errno;
    if (fs.f_type == DEVPTS_SUPER_MAGIC)
        return mnt_set(*mount, "", MOUNT_ATTR_RDONLY, false);
    const int r = file_make_dirs(AT_FDCWD, dir, 0700) ?: host_dev_copy(AT_FDCWD, path, st);
    const int copy = r < 0 ? r : mnt_copy(AT_FDCWD, path, false);
    if (copy < 0)
        return copy;
    close(*mount);
    *mount = copy;
    m->copied = true;
    /* The data directory may be mounted nodev or noexec, and some devices are mapped as code. */
    return mnt_setattr(
        copy, "", &(struct mount_attr){.attr_clr = MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC}, false);
}

static int open_volume(const struct plan_app *app, struct plan_mount *m, int ns, bool fly,
                       struct err *e)
{
    const struct ac_volume *v = m->volume;
    char made[VOLUME_PATH_MAX];
    bool recursive = v->recursive_given ? v->recursive : !fly;
    const char *path = v->source;
    struct stat st;
    int r = 0;

    if (v->empty) {
        r = make_empty(v, made, e);
        path = made;
    }
    r = r ?: check_propagation(v, path, e);
    if (r < 0)
        return r;
    cleanup_close int fd =
        mnt_copy_as(AT_FDCWD, path, recursive, propagation_of(m, recursive, fly));
    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(e, fd < 0 ? fd : -errno, "volume \"%s\": open \"%s\"", v->name, path);
    const bool device = S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode);
    if (device && !fly && (r = isolate_device(app, m, &st, &fd)) < 0)
        return err_set(e, r, "volume \"%s\": copy the device \"%s\"", v->name, path);
    r = set_volume(fd, m, device || app->nodes_anywhere)
            ?: set_options(fd, v, app->options.mount_options);
    if (r == 0 && ns >= 0)
        r = users_map_mount(ns, fd, e);
    return r < 0 ? err_set(e, r, "volume \"%s\": attributes of \"%s\"", v->name, path)
                 : take_fd(&fd);
}

int host_volumes(struct plan_app *app, int ns, bool fly, struct err *e)
{
    for (size_t i = 0; i < app->nmounts; i++) {
        int fd = open_volume(app, &app->mounts[i], ns, fly, e);
        if (fd < 0)
            return fd;
        const char *propagation = app->mounts[i].volume->propagation;
        app->mounts[i].fd = fd;
        app->mounts[i].shared = propagation && strcmp(propagation, "shared") == 0;
    }
    return 0;
}

/* What stage0 wrote for the pod, or not: then the image's own file stands. */
static const struct {
    const char *file, *target;
} files[] = {
    {"resolv.conf", "/etc/resolv.conf"},
    {"hosts", "/etc/hosts"},
    {"hostname", "/etc/hostname"},
};

/* Apps may write these files, and make a setuid program of one: they lie where only root comes. */
#define FILES_DIR "etc"
static int move_files(struct err *e)
{
    char to[32];

    if (mkdir(FILES_DIR, 0700) < 0 && errno != EEXIST)
        return err_set(e, -errno, "make the pod's folder \"" FILES_DIR "\"");
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        snprintf(to, sizeof(to), FILES_DIR "/%s", files[i].file);
        if (rename(files[i].file, to) < 0 && errno != ENOENT) /* another app's turn has done it */
            return err_set(e, -errno, "move the pod's \"%s\"", files[i].file);
    }
    return 0;
}

int host_tmp(struct plan_app *app, struct err *e)
{
    int fd = mnt_new("tmpfs", (struct mnt_opt[]){{"mode", "1777"}, {NULL}},
                     MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV, e);

    if (fd >= 0)
        app->mounts[app->nmounts++] = (struct plan_mount){.target = "/tmp", .fd = fd};
    return fd < 0 ? fd : 0;
}

/* 1: the user has mounted something of his own there. */
static int is_taken(const struct plan_app *app, size_t volumes, const char *target)
{
    cleanup_free char *place = NULL;
    int r = volumes ? target_place(app->root, target, &place) : 0;

    for (size_t i = 0; r == 0 && i < volumes; i++)
        if (strcmp(app->mounts[i].place, place) == 0)
            r = 1;
    return r;
}

int host_files(struct plan_app *app, bool read_only, struct err *e)
{
    size_t volumes = app->nmounts;
    char path[32];
    int r = move_files(e);

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(files); i++) {
        int taken = is_taken(app, volumes, files[i].target);
        if (taken < 0)
            return err_set(e, taken, "find \"%s\" in the image", files[i].target);
        if (taken)
            continue;
        snprintf(path, sizeof(path), FILES_DIR "/%s", files[i].file);
        cleanup_close int fd = mnt_copy(AT_FDCWD, path, false);
        if (fd == -ENOENT)
            continue;
        r = fd < 0 ? fd : mnt_set(fd, "", MNT_PLAIN | (read_only ? MOUNT_ATTR_RDONLY : 0), false);
        if (r < 0)
            return err_set(e, r, "open the pod's \"%s\"", files[i].file);
        app->mounts[app->nmounts++] =
            (struct plan_mount){.target = files[i].target, .fd = take_fd(&fd)};
    }
    return r;
}
