/*
 * Which pods there are, and which one a shortened UUID means.
 */
#include "rkt/pod/pod.h"

#include <dirent.h>

#include "rkt/pod/name.h"

#define MANIFEST_ARENA_MAX (64 << 20) /* bytes: many times the largest manifest */

static bool is_uuid(const char *s)
{
    static const char form[] = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";

    if (strlen(s) != UUID_TEXT - 1)
        return false;
    for (size_t i = 0; i < UUID_TEXT - 1; i++)
        if (form[i] == '-' ? s[i] != '-' : !strchr("0123456789abcdef", s[i]))
            return false;
    return true;
}

struct ids {
    struct pod_id *v;
    size_t n, room;
};

static void add(struct ids *ids, const char *uuid, enum pod_place place)
{
    if (ids->n == ids->room) {
        ids->room = ids->room ? ids->room * 2 : 64;
        ids->v = xrealloc(ids->v, ids->room * sizeof(*ids->v));
    }
    struct pod_id *id = &ids->v[ids->n++];
    memcpy(id->uuid, uuid, UUID_TEXT);
    id->place = place;
}

static int list_place(const struct rkt *r, enum pod_place place, struct ids *ids, struct err *e)
{
    cleanup_free char *path = pod_place_path(r, place);
    DIR *d = opendir(path);
    struct dirent *entry;

    if (!d && errno == EACCES)
        return err_set(e, -EACCES,
                       "only root (try sudo) and the group 'rkt' may look for pods in %s", path);
    if (!d)
        return errno == ENOENT ? 0 : err_set(e, -errno, "look for pods in %s", path);
    for (errno = 0; (entry = readdir(d)); errno = 0)
        if (is_uuid(entry->d_name))
            add(ids, entry->d_name, place);
    const int rc = errno ? err_set(e, -errno, "look for pods in %s", path) : 0;
    closedir(d);
    return rc;
}

static int by_uuid(const void *a, const void *b)
{
    const struct pod_id *x = a, *y = b;
    int c = strcmp(x->uuid, y->uuid);

    return c ? c : (int)x->place - (int)y->place;
}

int pod_list(const struct rkt *r, enum pod_place first, enum pod_place last, struct pod_id **ret,
             size_t *ret_n, struct err *e)
{
    struct ids ids = {0};
    size_t kept = 0;
    int rc = 0;

    for (enum pod_place i = first; i <= last && rc == 0; i++)
        rc = list_place(r, i, &ids, e);
    if (rc < 0) {
        free(ids.v);
        return rc;
    }
    if (ids.n)
        qsort(ids.v, ids.n, sizeof(*ids.v), by_uuid);
    for (size_t i = 0; i < ids.n; i++) /* one that moved meanwhile was seen in two places */
        if (i == 0 || strcmp(ids.v[i].uuid, ids.v[kept - 1].uuid) != 0)
            ids.v[kept++] = ids.v[i];
    *ret = ids.v;
    *ret_n = kept;
    return 0;
}

void pod_index_deinit(struct pod_index *index)
{
    for (size_t i = 0; index->names && i < index->n; i++)
        free(index->names[i]);
    free(index->names);
    free(index->ids);
}

int pod_index_list(const struct rkt *r, struct pod_index *index, struct err *e)
{
    return index->ids ? 0
                      : pod_list(r, PLACE_PREPARE, PLACE_EXITED_GARBAGE, &index->ids, &index->n, e);
}

/* The one UUID that begins so. */
static int resolve(const struct rkt *r, struct pod_index *index, const char *prefix,
                   char out[static UUID_TEXT], struct err *e)
{
    size_t found = 0;
    int rc = pod_index_list(r, index, e);

    for (size_t i = 0; rc == 0 && i < index->n; i++) {
        if (strncasecmp(index->ids[i].uuid, prefix, strlen(prefix)) != 0)
            continue;
        memcpy(out, index->ids[i].uuid, UUID_TEXT);
        found++;
    }
    if (rc < 0 || found == 1)
        return rc;
    if (found == 0)
        return err_say(e, -ENOENT, "no matches found for \"%s\"", prefix);
    return err_say(e, -ENOTUNIQ, "ambiguous uuid, %zu matches", found);
}

int pod_index_find(const struct rkt *r, struct pod_index *index, const char *prefix,
                   struct pod **ret, struct err *e)
{
    char uuid[UUID_TEXT];

    if (!*prefix)
        return err_say(e, -EINVAL, "UUID cannot be empty");
    if (pod_name_valid(prefix)) {
        struct pod *named;
        int rc = pod_name_find(r, index, prefix, &named, e);
        if (named)
            *ret = named;
        if (rc < 0 || named)
            return rc;
    }
    if (is_uuid(prefix)) {
        memcpy(uuid, prefix, UUID_TEXT);
    } else {
        int rc = resolve(r, index, prefix, uuid, e);
        if (rc < 0)
            return rc;
    }
    struct pod *p;
    const int rc = pod_open(r, PLACE_PREPARE, uuid, &p, e);
    if (rc == -EACCES)
        return err_say(e, rc, "no matches found for \"%s\" among the pods that this user may open",
                       prefix);
    if (rc < 0 && rc != -ENOENT)
        return rc;
    if (p && p->state != POD_GARBAGE && p->state != POD_DELETING) {
        *ret = p;
        return 0;
    }
    pod_close(p);
    return err_say(e, -ENOENT, "no matches found for \"%s\"", prefix);
}

int pod_find(const struct rkt *r, const char *prefix, struct pod **ret, struct err *e)
{
    cleanup_pod_index struct pod_index index = {0};

    return pod_index_find(r, &index, prefix, ret, e);
}

bool pod_runs_image(const struct rkt *r, const struct pod_id *id, const char *key)
{
    cleanup_pod struct pod *p = NULL;
    const int opened = pod_open(r, id->place, id->uuid, &p, NULL);
    struct pod_manifest m;
    struct arena a;

    if (!p || p->state != POD_RUNNING)
        return opened < 0 && opened != -ENOENT;
    arena_init(&a, MANIFEST_ARENA_MAX);
    bool found = pod_read_manifest(p, &a, &m, NULL) < 0;
    for (size_t i = 0; !found && i < m.napps; i++)
        found = m.apps[i].image_id && strcmp(m.apps[i].image_id, key) == 0;
    arena_deinit(&a);
    return found;
}
