/*
 * The staged file: a whole store that waits beside this one for the batch that switches to it. Its
 * name tells that batch's position. It gets the name only when it is durable, and is removed once
 * the store has any batch with that index, because the switch can then never come.
 */
#include <dirent.h>
#include <fcntl.h>

#include "base/file.h"
#include "vault/store/store_internal.h"

#define PREFIX "store.db.staged-"

char *staged_name(struct log_position at)
{
    return xasprintf(PREFIX "%" PRIx64 "-%" PRIx64, at.index, at.id);
}

static char *path_of(const struct store *s, struct log_position at)
{
    cleanup_free char *name = staged_name(at);

    return xasprintf("%s/%s", s->dir, name);
}

uint64_t store_staged_index(const struct store *s)
{
    return s->staged_index;
}

int staged_keep(struct store *s, struct log_position at)
{
    cleanup_free char *new = xasprintf("%s/" STORE_NEW_NAME, s->dir), *path = path_of(s, at);

    assert(!s->staged_index);
    if (rename(new, path) < 0)
        return -errno;
    s->wrote_staged = true;
    s->staged_id = at.id;
    s->staged_index = at.index;
    return file_sync_parent(AT_FDCWD, path);
}

void staged_remove(struct store *s)
{
    if (!s->staged_index)
        return;
    cleanup_free char *path = path_of(s, staged_position(s));
    cleanup_free char *readers = xasprintf("%s-lock", path);
    unlink(readers);
    unlink(path);
    s->staged_index = 0;
}

void staged_remove_if_passed(struct store *s)
{
    struct log_position at;

    if (s->staged_index && store_position(s, &at) == 0 && at.index >= s->staged_index)
        staged_remove(s);
}

/* Finds the staged file. There is at most one, but a crash during the switch may also have left its
 * LMDB lock file, which is removed. */
int staged_find(struct store *s, struct err *e)
{
    DIR *dir = opendir(s->dir);
    int r = 0;

    if (!dir)
        return err_set(e, -errno, "list '%s'", s->dir);
    for (const struct dirent *it; (it = file_next_entry(dir, &r));) {
        struct log_position at;
        char *end;
        if (!slice_starts(slice_str(it->d_name), SLICE_LIT(PREFIX)))
            continue;
        at.index = strtoull(it->d_name + strlen(PREFIX), &end, 16);
        at.id = *end == '-' ? strtoull(end + 1, &end, 16) : 0;
        if (!strcmp(end, "-lock"))
            unlinkat(dirfd(dir), it->d_name, 0);
        if (!*end) {
            s->staged_id = at.id;
            s->staged_index = at.index;
        }
    }
    closedir(dir);
    if (r < 0)
        return err_set(e, r, "list '%s'", s->dir);
    staged_remove_if_passed(s);
    return 0;
}
