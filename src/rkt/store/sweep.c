/* sweep: removing images, and the blobs nobody has any more. */
#include <dirent.h>
#include <sys/file.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/map.h"
#include "rkt/store/internal.h"
#include "rkt/store/record.h"

#define LEFT_NS (24 * 3600 * NS_PER_S) /* how long half a download may wait to be gone on with */

static int note_used(void *ctx, const struct image *m)
{
    struct map *used = ctx;
    size_t n = m->is_aci ? 1 : m->nlayers;

    for (size_t i = 0; i < n; i++) {
        /* File names: what blobs are called in their folder. */
        char *name = xstrdup(m->is_aci ? m->key : m->layers[i].digest + DIGEST_HEX_AT);
        free(map_put(used, slice_str(name), name));
    }
    return 0;
}

static bool is_hidden(const struct dirent *entry)
{
    return entry->d_name[0] == '.';
}

typedef void see_fn(void *ctx, int dir, const char *name);

/* Calls see for every entry of the folder behind fd, which is taken, and may be negative. */
static void each_entry_of(int fd, see_fn *see, void *ctx)
{
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    struct dirent *entry;

    while (d && (entry = readdir(d)))
        if (!is_hidden(entry))
            see(ctx, fd, entry->d_name);
    if (d)
        closedir(d);
}

/* The store's own folders may be disks of their own. */
static void each_entry(int dirfd, const char *path, see_fn *see, void *ctx)
{
    each_entry_of(openat(dirfd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), see, ctx);
}

static void sweep_blob(void *ctx, int dir, const char *name)
{
    if (!map_get(ctx, slice_str(name)))
        unlinkat(dir, name, 0);
}

static void sweep_part(void *ctx, int dir, const char *name)
{
    each_entry_of(file_open_subdir(dir, name), sweep_blob, ctx);
}

static void sweep_tmp(void *ctx, int dir, const char *name)
{
    struct stat st;

    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
        (uint64_t)st.st_mtim.tv_sec * NS_PER_S + LEFT_NS < clock_wall_ns(&clock_system))
        file_remove_all(dir, name);
}

/* The image that a note is about; "" when it is about none, as those of half downloads are. */
static void read_note_key(int dir, const char *name, char out[static IMAGE_KEY_MAX])
{
    cleanup_close int fd = shared_open(dir, name);
    cleanup_buf struct buf text;
    struct json *v;
    struct arena a;

    *out = 0;
    buf_init(&text, NOTE_MAX);
    arena_init(&a, 8 * NOTE_MAX);
    if (fd >= 0 && file_read_fd(fd, &text) == 0 &&
        json_parse_object(&a, buf_slice(&text), &v, NULL) == 0) {
        struct slice key = json_get_str(v, "key");
        snprintf(out, IMAGE_KEY_MAX, "%.*s", (int)MIN(key.n, (size_t)IMAGE_KEY_MAX),
                 (const char *)key.p);
    }
    arena_deinit(&a);
}

static void sweep_note(void *ctx, int dir, const char *name)
{
    const struct store *s = ctx;
    char key[IMAGE_KEY_MAX], path[BLOB_PATH_MAX];

    /* A signed file and its signature are named after their image. */
    snprintf(key, sizeof(key), "%.*s", (int)MIN(strcspn(name, "."), sizeof(key) - 1), name);
    if (!image_key_valid(key))
        read_note_key(dir, name, key);
    snprintf(path, sizeof(path), "image/%s", key);
    if (!image_key_valid(key))
        sweep_tmp(NULL, dir, name);
    else if (faccessat(s->cas, path, F_OK, AT_SYMLINK_NOFOLLOW) < 0 && errno == ENOENT)
        unlinkat(dir, name, 0);
}

int store_sweep(struct store *s, struct err *e)
{
    struct map used;

    if (flock(s->cas, LOCK_EX | LOCK_NB) < 0) { /* which gives up the shared one */
        int r = store_lock(s, e);
        return r < 0 ? r : -EBUSY;
    }
    map_init(&used, (uint64_t[2]){0, 0});
    int r = record_each(s, note_used, &used, e);
    if (r == 0) { /* else we don't know what is used */
        each_entry(s->cas, "blob/sha256", sweep_part, &used);
        each_entry(s->cas, "blob/sha512", sweep_part, &used);
        each_entry(s->cas, "tmp", sweep_tmp, NULL);
        each_entry(s->cas, "remote", sweep_note, s);
    }
    map_for_each (it, &used)
        free(it->value);
    map_deinit(&used);
    int locked = store_lock(s, e);
    return r < 0 ? r : locked;
}

int store_remove_record(struct store *s, const char *key, struct err *e)
{
    char path[BLOB_PATH_MAX];

    if (!image_key_valid(key))
        return err_say(e, -EINVAL, "'%.100s' is no image ID", key);
    snprintf(path, sizeof(path), "image/%s", key);
    return unlinkat(s->cas, path, 0) < 0 ? err_set(e, -errno, "remove image %s", key) : 0;
}

int store_remove(struct store *s, const char *key, struct err *e)
{
    int r = store_remove_record(s, key, e);

    if (r < 0)
        return r;
    r = store_sweep(s, e);
    return r == -EBUSY ? 0 : r;
}
