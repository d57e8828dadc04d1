#include "rkt/pack/unpack.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "base/file.h"
#include "rkt/pack/entry.h"
#include "rkt/pack/inflate.h"
#include "rkt/pack/name.h"

#define LATE_BYTES_MAX                                                                             \
    (512 << 20) /* names of folders until the end: 2 million of 200 characters                     \
                 */

/* aufs keeps files here that hard links of the layer name. */
#define AUFS_LINKS   ".wh..wh.plnk"
#define TAR_MAGIC_AT 257

/* ---- which entries, and where ---- */

/* The path an archive's name has in the folder: 1; 0: not wanted there. */
static int path_of(const struct unpacking *u, const char *name, char out[static PATH_MAX],
                   struct err *e)
{
    int r = is_layer(u) ? name_resolve(name, out, e) : name_clean(name, out, e);

    if (r < 0 || is_layer(u))
        return r < 0 ? r : *out != 0;
    if (strncmp(out, "rootfs", 6) != 0 || (out[6] && out[6] != '/'))
        return 0;
    memmove(out, out + 6 + (out[6] == '/'), strlen(out + 6) + (out[6] != '/'));
    return 1;
}

static bool in_whitelists(const struct unpacking *u, const char *path, bool is_folder)
{
    struct slice key = slice_str(path);

    if (!*path)
        return true;
    if (u->how->upper_whitelist && !map_get(&u->keep_upper, key))
        return false;
    return !u->how->whitelist || is_folder || map_get(&u->keep, key);
}

static int fill_map(struct unpacking *u, struct map *m, const char *const *paths)
{
    char clean[PATH_MAX];

    for (; paths && *paths; paths++) {
        if (name_clean(*paths, clean, NULL) < 0)
            continue; /* names nothing an archive could have */
        char *copy = arena_dup(&u->late_memory, clean, strlen(clean));
        if (!copy)
            return -ENOMEM;
        map_put(m, slice_str(copy), copy);
    }
    return 0;
}

/* ---- whiteouts ---- */

/* overlayfs' own mark. Only what lies below is gone: what this layer has itself stays. */
static int mark_gone(int dir, const char *name)
{
    if (mknodat(dir, name, S_IFCHR, 0) == 0)
        return 0;
    if (errno != EEXIST)
        return -errno;
    cleanup_close int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 ? 0 : folder_make_opaque(fd);
}

/* Whether a part of the path above its last is a whiteout: then nothing can lie in it. */
static bool in_whiteout(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *found = strncmp(path, ".wh.", 4) == 0 ? path : strstr(path, "/.wh.");

    return slash && found && found < slash;
}

/* 1 when the entry is a whiteout and done; 0 when it is none. */
static int take_whiteout(struct unpacking *u, const char *path, struct err *e)
{
    const char *name, *gone = NULL;

    bool lowest = u->how->form == UNPACK_LOWEST;

    if ((u->how->form != UNPACK_OVERLAY && !lowest) || !strstr(path, ".wh."))
        return 0;
    if (in_whiteout(path))
        return !slice_starts(slice_str(path), SLICE_LIT(AUFS_LINKS "/"));
    name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    int kind = name_whiteout(name, &gone);
    if (kind < 0)
        return err_say(e, kind, "a whiteout of '%s'", name);
    if (kind == WHITEOUT_NONE || kind == WHITEOUT_OTHER)
        return kind != WHITEOUT_NONE;
    int dir = place_of(&u->place, path, &name);
    int r = dir < 0 || lowest       ? dir
            : kind == WHITEOUT_FILE ? mark_gone(dir, gone)
                                    : folder_make_opaque(dir);
    return r < 0 ? r : 1;
}

/* ---- the archive ---- */

static bool is_same(int dir, const char *name, int other_dir, const char *other)
{
    struct stat a, b;

    return fstatat(dir, name, &a, AT_SYMLINK_NOFOLLOW) == 0 &&
           fstatat(other_dir, other, &b, AT_SYMLINK_NOFOLLOW) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

static int link_to(struct unpacking *u, int from, const char *from_name, const char *path)
{
    const char *name;
    int dir = place_of(&u->place, path, &name);

    if (dir < 0)
        return dir;
    if (linkat(from, from_name, dir, name, 0) == 0)
        return 0;
    if (errno != EEXIST || is_same(from, from_name, dir, name))
        return errno == EEXIST ? 0 : -errno;
    int r = entry_clear(dir, name);
    r = r < 0 ? r : linkat(from, from_name, dir, name, 0) < 0 ? -errno : 0;
    place_forget(&u->place);
    return r;
}

enum device_kind { DEVICE_LEFT_OUT, DEVICE_WHITEOUT };

static int take_device(struct unpacking *u, struct archive_entry *entry, const char *path,
                       enum device_kind kind, struct err *e)
{
    const char *key = arena_dup(&u->late_memory, path, strlen(path)), *name;
    void *value = arena_dup(&u->late_memory, &kind, sizeof kind);
    const int dir = key && value ? place_of(&u->place, path, &name) : -ENOMEM;

    if (dir < 0)
        return dir;
    map_put(&u->devices, slice_str(key), value);
    if (kind == DEVICE_LEFT_OUT)
        return 0;
    cleanup_free char *whiteout = xasprintf("%.*s.wh.%s", (int)(name - path), path, name);
    libarchive()->entry_set_filetype(entry, AE_IFREG);
    const int r = take_whiteout(u, whiteout, e) ?: entry_make(u, entry, whiteout, e);
    return MIN(r, 0);
}

static int take_hardlink(struct unpacking *u, struct archive_entry *entry, const char *path,
                         struct err *e)
{
    const char *target = libarchive()->entry_hardlink(entry);
    char clean[PATH_MAX];
    const char *name;
    int r = path_of(u, target, clean, e);

    if (r < 0)
        return r;
    const enum device_kind *device = map_get(&u->devices, slice_str(clean));
    if (device)
        return take_device(u, entry, path, *device, e);
    cleanup_close int from = r ? place_open(&u->place, clean, &name) : -ENOENT;
    if (from < 0 || !*name || faccessat(from, name, F_OK, AT_SYMLINK_NOFOLLOW) < 0)
        return err_say(e, -EBADMSG, "it links to '%.200s', which is not there", target);
    r = is_layer(u) ? entry_update(u, entry, from, name) : 0;
    return r ?: link_to(u, from, name, path);
}

/* A larger number would wrap around to another ID, such as root's. Some systems write the highest
 * IDs as negative numbers, as -2 for nobody. */
static bool fits_id(int64_t id)
{
    return id >= INT32_MIN && id <= UINT32_MAX;
}

static int take_entry(struct unpacking *u, struct archive_entry *entry, const char *path,
                      struct err *e)
{
    bool is_folder = libarchive()->entry_filetype(entry) == AE_IFDIR;
    const char *target = libarchive()->entry_hardlink(entry);

    if (u->how->list)
        return u->how->list(u->how->ctx, path, is_folder);
    if (!in_whitelists(u, path, is_folder))
        return 0;
    int r = take_whiteout(u, path, e);
    if (r != 0)
        return r < 0 ? r : 0;
    if (u->how->keep_owner &&
        !(fits_id(libarchive()->entry_uid(entry)) && fits_id(libarchive()->entry_gid(entry))))
        return err_say(e, -EBADMSG, "its owner or group does not fit in 32 bits");
    map_remove(&u->devices, slice_str(path));
    if (target)
        return take_hardlink(u, entry, path, e);
    if (is_folder)
        return folder_make(u, entry, path);
    if (is_layer(u) && entry_is_left_out(u, entry)) {
        const bool is_whiteout = libarchive()->entry_filetype(entry) == AE_IFCHR &&
                                 !libarchive()->entry_rdevmajor(entry) &&
                                 !libarchive()->entry_rdevminor(entry);
        return take_device(u, entry, path, is_whiteout ? DEVICE_WHITEOUT : DEVICE_LEFT_OUT, e);
    }
    return *path ? entry_make(u, entry, path, e) : err_say(e, -EBADMSG, "the root is no folder");
}

static int take_all(struct unpacking *u, struct err *e)
{
    struct archive_entry *entry;
    char path[PATH_MAX];
    int r;

    while ((r = tar_next(&u->tar, &entry, e)) > 0) {
        struct err inner = {0};
        if (++u->entries > UNPACK_ENTRIES_MAX)
            return err_say(e, -EBADMSG, "more than %d entries", UNPACK_ENTRIES_MAX);
        r = path_of(u, libarchive()->entry_pathname(entry), path, e);
        if (r < 0)
            return r;
        r = r ? take_entry(u, entry, path, &inner) : 0;
        if (r < 0 && inner.code)
            return err_say(e, r, "'%.400s': %s", path, inner.msg);
        if (r < 0)
            return err_set(e, r, "unpack '%.400s'", path);
    }
    return r;
}

static int unpack_plain(struct unpacking *u, struct source from, struct err *e)
{
    int r = fill_map(u, &u->keep, u->how->whitelist);

    r = r < 0 ? r : fill_map(u, &u->keep_upper, u->how->upper_whitelist);
    if (r < 0)
        return err_say(e, r, "the path whitelist is too long");
    r = tar_begin(&u->tar, from, e);
    r = r < 0 ? r : take_all(u, e);
    tar_end(&u->tar);
    if (r < 0)
        return r;
    if (is_layer(u) && !u->how->list && (r = file_remove_all(u->place.root, AUFS_LINKS)) < 0)
        return err_set(e, r, "remove " AUFS_LINKS);
    r = folder_finish_all(u);
    return r < 0 ? err_set(e, r, "set modes and times of folders") : 0;
}

/* An image's configuration names its layers by this, and is itself what an image's ID names. */
static int unpack_summed(struct unpacking *u, struct source from, struct err *e)
{
    char found[DIGEST_TEXT_MAX];
    struct summed_source sum;

    if (!u->how->diff_id)
        return unpack_plain(u, from, e);
    int r = unpack_plain(u, summed_source_init(&sum, from, hash_kind_of(u->how->diff_id)), e);
    int failure = summed_source_finish(&sum, found);
    if (r == 0 && failure < 0)
        r = err_set(e, failure, "read the archive to its end");
    if (r == 0 && strcmp(found, u->how->diff_id) != 0)
        r = err_say(e, -EBADMSG, "the layer's content is %s, and not %s as the image says", found,
                    u->how->diff_id);
    return r;
}

/* The first name of a plain archive may begin as compressed data does. */
static bool is_compressed(struct slice begin)
{
    return inflate_needed(begin) &&
           !(begin.n > TAR_MAGIC_AT &&
             slice_starts(slice_skip(begin, TAR_MAGIC_AT), SLICE_LIT("ustar")));
}

static int unpack_any(struct unpacking *u, struct source from, struct err *e)
{
    cleanup_inflate struct inflate *plain = NULL;
    struct peeked_source peeked;
    struct source begin = peeked_source_init(&peeked, from);

    if (!peeked.p || !is_compressed(slice_of(peeked.p, (size_t)peeked.n)))
        return unpack_summed(u, begin, e);
    int r = inflate_new(begin, &plain, e);
    r = r < 0 ? r : unpack_summed(u, inflate_source(plain), e);
    if (r < 0 && plain && *inflate_error(plain))
        r = err_say(e, r, "damaged archive (%s)", inflate_error(plain));
    return r;
}

int unpack(int dirfd, struct source from, const struct unpack *how, struct err *e)
{
    struct unpacking u = {.how = how, .late_end = &u.late};

    place_init(&u.place, dirfd, is_layer(&u));
    arena_init(&u.late_memory, LATE_BYTES_MAX);
    map_init(&u.keep, (uint64_t[2]){0, 0});
    map_init(&u.keep_upper, (uint64_t[2]){0, 0});
    map_init(&u.devices, (uint64_t[2]){0, 0});
    int r = unpack_any(&u, from, e);
    map_deinit(&u.devices);
    map_deinit(&u.keep);
    map_deinit(&u.keep_upper);
    arena_deinit(&u.late_memory);
    place_deinit(&u.place);
    return r;
}

int unpack_fd(int dirfd, int archive_fd, const struct unpack *how, struct err *e)
{
    struct fd_source file;
    int r = unpack(dirfd, fd_source_init(&file, archive_fd), how, e);

    fd_source_deinit(&file);
    return r;
}
