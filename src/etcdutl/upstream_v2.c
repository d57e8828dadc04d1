#include "etcdutl/upstream_v2.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "etcd/apply/apply_v2.h"
#include "etcd/bbolt/log.h"
#include "etcd/v2/dump.h"

/* --- the members, out of the values below /0 --- */

static bool id_in(const char *path, const char *dir, const char *behind, uint64_t *ret)
{
    char *end;

    if (strncmp(path, dir, strlen(dir)) != 0)
        return false;
    *ret = strtoull(path + strlen(dir), &end, 16);
    return *ret && strcmp(end, behind) == 0;
}

/* attributes: what a change of members says of one, but for its id. */
static void add_member(struct cluster *c, uint64_t id, struct slice attributes)
{
    cleanup_free char *text = xasprintf("{\"id\":%" PRIu64 ",%.*s", id, (int)attributes.n - 1,
                                        (const char *)attributes.p + 1);
    struct raft_change step = {
        .steps = {{.type = RAFT_ADD_VOTER, .id = id}}, .nsteps = 1, .context = slice_str(text)};
    struct member_change x;

    if (member_change_read(&step, &x) < 0)
        return;
    x.type = strstr(text, "\"isLearner\":true") ? RAFT_ADD_LEARNER : RAFT_ADD_VOTER;
    x.member.is_learner = x.type == RAFT_ADD_LEARNER;
    if (c->n < RAFT_MEMBERS_MAX && !cluster_member(c, id))
        cluster_apply(c, &x);
    member_change_deinit(&x);
}

static void note_cluster(void *ctx, struct slice key, struct slice value)
{
    cleanup_free char *path = xasprintf("%.*s", (int)MIN(key.n, (size_t)256), (const char *)key.p);
    struct cluster *c = ctx;
    uint64_t id;

    if (value.n > CLUSTER_JSON_MAX)
        return;
    if (value.n && id_in(path, "/0/members/", "/raftAttributes", &id)) {
        add_member(c, id, value);
    } else if (id_in(path, "/0/removed_members/", "", &id)) {
        c->removed = xrealloc(c->removed, (c->nremoved + 1) * sizeof *c->removed);
        c->removed[c->nremoved++] = id;
    } else if (value.n && !c->version && strcmp(path, "/0/version") == 0) {
        c->version = xasprintf("%.*s", (int)value.n, (const char *)value.p);
    }
}

/* --- the file --- */

static int load_file(const char *path, struct db *db, struct mvcc *m, struct upstream_v2 *ret,
                     struct err *e)
{
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct log_entry snap;
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(e, -errno, "open '%s'", path);
    size_t n = (size_t)st.st_size;
    void *map = n ? mmap(NULL, n, PROT_READ, MAP_SHARED, fd, 0) : NULL;
    if (map == MAP_FAILED)
        return err_set(e, -errno, "map '%s'", path);
    int r = log_read_snap(slice_of(map, n), &snap, e);
    if (r == 0) {
        ret->index = snap.index;
        ret->term = snap.term;
        r = v2_dump_read(snap.data, db, m, note_cluster, &ret->cluster, e);
    }
    if (map)
        munmap(map, n);
    return r < 0 ? err_wrap(e, r, "'%s'", path) : 0;
}

static int is_snap(const struct dirent *d)
{
    size_t n = strlen(d->d_name);

    return n > 5 && strcmp(d->d_name + n - 5, ".snap") == 0;
}

int upstream_v2_load(const char *snap_dir, struct db *db, struct mvcc *m, struct upstream_v2 *ret,
                     struct err *e)
{
    struct dirent **names = NULL;
    int n = scandir(snap_dir, &names, is_snap, alphasort);
    cleanup_free char *path = n > 0 ? xasprintf("%s/%s", snap_dir, names[n - 1]->d_name) : NULL;
    int r = n < 0 ? -errno : apply_v2_agree(m);

    *ret = (struct upstream_v2){0};
    for (int i = 0; i < n; i++)
        free(names[i]);
    free(names);
    if (r < 0)
        return err_set(e, r, "read '%s'", snap_dir);
    return path ? load_file(path, db, m, ret, e) : 0;
}
