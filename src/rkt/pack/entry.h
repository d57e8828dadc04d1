/*
 * entry: one entry of an archive as a file on disk, with all it has to have. Part of unpack.
 */
#ifndef RKT_PACK_ENTRY_H
#define RKT_PACK_ENTRY_H

#include "base/arena.h"
#include "base/map.h"
#include "rkt/pack/place.h"
#include "rkt/pack/tar.h"
#include "rkt/pack/unpack.h"

/* Folders get their mode and time at the end, when nothing is put into them any more. */
struct late {
    struct late *next;
    const char *path;
    struct timespec mtime;
    ino_t inode; /* Later entries may have put another directory at that path. */
    uid_t uid;
    gid_t gid;
    mode_t mode;
};

struct unpacking {
    const struct unpack *how;
    struct tar tar;
    struct place place;
    struct arena late_memory;
    struct late *late, **late_end;
    struct map keep, keep_upper; /* the whitelists, by clean path */
    struct map devices; /* Paths that are left out or whiteouts, as hard links to them will be. */
    uint64_t entries, bytes;
};

static inline bool is_layer(const struct unpacking *u)
{
    return u->how->form != UNPACK_ACI;
}

/* Makes the entry, no folder, under that clean path (not ""), in place of what is there. 0;
 * -EBADMSG with e set; or another negated errno without. */
int entry_make(struct unpacking *u, struct archive_entry *entry, const char *path, struct err *e);
/* Whether the entry is a device or socket that an image may not bring. */
bool entry_is_left_out(const struct unpacking *u, struct archive_entry *entry);
/* Gives the attributes of a hard link's entry to its file. Returns 0 or a negated errno. */
int entry_update(const struct unpacking *u, struct archive_entry *entry, int dir, const char *name);
/* Removes what is there, a folder with all it holds. */
int entry_clear(int dir, const char *name);

/* Sets owner and mode if they differ: most files are root's, 0644 or 0755, and were made so. */
int entry_set_owner(const struct unpacking *u, int fd, uid_t uid, gid_t gid, mode_t mode);
/* Sets the extended attributes an image may bring. */
int entry_set_xattrs(const struct unpacking *u, struct archive_entry *entry, int fd);
struct timespec entry_mtime(struct archive_entry *entry);

/* Makes a folder, or takes the one that is there. path may be "". Its looks come at the end.
 * -ENOMEM: too many folders. */
int folder_make(struct unpacking *u, struct archive_entry *entry, const char *path);
/* Gives all folders their looks. */
int folder_finish_all(struct unpacking *u);
/* Says to overlayfs that nothing below shows through. */
int folder_make_opaque(int fd);

#endif
